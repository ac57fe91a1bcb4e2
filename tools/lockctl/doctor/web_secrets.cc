#include "tools/lockctl/doctor/web_secrets.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>

#include "base/os/secret_file.h"

namespace tools::lockctl {
namespace {

// The command lines of running servers are not used, because any user could start one, and so
// choose a file whose permissions root is advised to change.
std::set<std::string> secrets_in_service_options() {
  std::set<std::string> paths;
  std::ifstream file("/etc/default/lockd-web");
  std::string previous;
  for (std::string line; std::getline(file, line);) {
    std::ranges::replace_if(
        line, [](char c) { return c == '=' || c == '"' || c == '\'' || c == '\\'; }, ' ');
    std::istringstream words(line);
    for (std::string word; words >> word && !word.starts_with('#'); previous = word) {
      if (previous == "--token-file" || previous == "--key" || previous == "--callers")
        paths.insert(word);
    }
  }
  return paths;
}

}  // namespace

std::vector<std::string> find_exposed_web_secrets(const std::string& socket,
                                                  const std::string& folder) {
  if (base::accepts_mounted_secrets()) return {};
  std::set<std::string> paths = secrets_in_service_options();
  for (const char* name : {"/web-token", "/callers"})
    paths.insert((folder.empty() ? "/etc/lockd" : folder) + name);

  struct stat of_socket {};
  const bool has_socket = stat(socket.c_str(), &of_socket) == 0;
  std::vector<std::string> exposed;
  for (const std::string& path : paths) {
    struct stat file {};
    if (!path.starts_with('/') || stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode))
      continue;
    const bool has_group_of_socket = has_socket && file.st_gid == of_socket.st_gid;
    if ((file.st_mode & (has_group_of_socket ? S_IRGRP | S_IROTH : S_IROTH)) != 0)
      exposed.push_back(path);
  }
  return exposed;
}

}  // namespace tools::lockctl
