#include "liblock/api/default_label.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

TEST_CASE("a default label names a program and its script, and nothing else") {
  // The words that name a file in /etc are the only ones that exist.
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{}, ""},
      {{"/usr/bin/dump", "--password=secret"}, "dump"},
      {{"dump", "passwd"}, "dump"},
      {{"server --password=/a/secret"}, "server"},
      {{"awk", "/secret/"}, "awk"},
      {{"/bin/sh", "bin/job.sh", "secret"}, "sh job.sh"},
      {{"bash", "-eu", "passwd", "secret"}, "bash passwd"},
      {{"bash", "-ec", "passwd"}, "bash"},
      {{"bash", "-o", "pipefail", "-c", "secret"}, "bash"},
      {{"sh", "-s", "passwd"}, "sh"},
      {{"python3.15", "-u", "/etc/passwd", "secret"}, "python3.15 passwd"},
      {{"python3", "-m", "celery", "secret"}, "python3 celery"},
      {{"python3", "-X", "secret", "job.py"}, "python3"},
      {{"python3", "-Bc", "passwd"}, "python3"},
      {{"python3", "-cprint(1)", "passwd"}, "python3"},
      {{"python3", "-", "passwd"}, "python3"},
      {{"perl", "-ne", "secret", "passwd"}, "perl"},
      {{"ruby", "-eputs 1", "passwd"}, "ruby"},
      {{"php", "-r", "secret"}, "php"},
      {{"node", "--eval=secret", "passwd"}, "node"},
      {{"node", "-p", "secret"}, "node"},
      {{"java", "-Dkey=secret", "-jar", "lib/app.jar", "secret"}, "java app.jar"}};
  for (const auto& [command, label] : cases)
    CHECK(liblock::default_label(command, "/etc") == label);
}
