#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>
#include <string>

#include "lockd/shell/ring/name_resolver.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/has.h"

namespace lockd {
namespace {

TEST_CASE_FIXTURE(Loop, "a name has its number after a moment, and a number at once") {
  const Log log(STDERR_FILENO, LogLevel::error, LogFormat::text);
  NameResolver names(loop, log);
  CHECK(names.find("192.0.2.1:5500").number == "192.0.2.1:5500");
  CHECK(names.find("[2001:db8::1]:5500").number == "[2001:db8::1]:5500");
  CHECK(names.find("localhost:5500").number.empty());
  CHECK(names.find("localhost:5500").wrong.empty());
  REQUIRE(run_until([&] { return names.changes() == 1; }));
  CHECK(names.find("localhost:5500").number == "127.0.0.1:5500");
  names.refresh();
  CHECK(names.find("localhost:5500").number == "127.0.0.1:5500");
  CHECK(names.find("no address").wrong.find("expected an IP address or a host name") !=
        std::string::npos);
  const auto now = NameResolver::look_up(base::Address{"localhost", 7});
  REQUIRE(now.has_value());
  CHECK(*now == "127.0.0.1:7");
}

}  // namespace
}  // namespace lockd
