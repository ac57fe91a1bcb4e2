#include "liblock/reports/retention.h"

#include <doctest/doctest.h>

#include "liblock/reports/blocking.h"
#include "liblock/reports/range.h"
#include "lockd/web/metrics.h"
#include "tests/unit/tools/shown_locks.h"
#include "tools/lockctl/ask/settings.h"
#include "tools/lockctl/command_line.h"

namespace liblock::reports {
namespace {

ShownLock on_range(ShownLock lock, base::Range range) {
  lock.range = lock.wanted_range = range;
  return lock;
}

ShownFailure failure_with_id(std::uint64_t id) {
  ShownFailure failure;
  failure.id = protocol::SessionId{id};
  failure.lockspace = "default";
  return failure;
}

TEST_CASE("a range is read as it is printed, and anything else is refused") {
  for (const char* good : {"0:1", "4096:", "1:18446744073709551614"})
    CHECK(format_range(parse_range(good).value()) == good);
  CHECK(parse_range("010:0x10").value() == base::Range{10, 16});
  for (const char* bad : {"", ":", "5", ":5", "5:5", "6:5", "-1:5", "1:-5", "1:2:3",
                          "1k:", "0x:", " 1:2", "0:18446744073709551616", "18446744073709551615:"})
    CHECK_MESSAGE(!parse_range(bad), bad);
}

TEST_CASE("contradictory or incomplete options for ranges and failures are refused") {
  const std::vector<std::vector<const char*>> lines = {
      {"run", "a", "--range", "2:1", "true"},
      {"run", "a", "--range", "", "true"},
      {"run", "a", "--range", "1:2", "--slots", "2", "true"},
      {"run", "a", "--recovery", "-n", "--hold-at-least", "1m", "true"},
      {"lock", "a", "--range", "1:2", "--read-value"},
      {"unlock", "a", "--range", "1:2", "--value", "v"},
      {"lockspace", "retain", "a", "--off", "--repair"},
      {"failures", "confirm", "1x"},
      {"failures", "fenced", "--node", "1"},
      {"failures", "fenced", "--node", "1", "--ticket", ""},
      {"failures", "fenced", "--ticket", "1"},
      {"failures", "fenced", "--ticket", "1", "--agent", "caller:a"},
      {"failures", "fenced", "--ticket", "1", "--agent", "a", "--node", "1"},
      {"failures", "fenced", "--ticket", "1", "--node", "1", "--lockspace", "a"}};
  for (std::size_t i = 0; i < lines.size(); ++i) {
    std::vector<const char*> words = lines[i];
    words.insert(words.begin(), "lockctl");
    const auto parsed = tools::lockctl::parse_options(static_cast<int>(words.size()), words.data());
    REQUIRE_MESSAGE(!parsed, i);
    CHECK(parsed.error().exit_code == kUsage);
  }
}

TEST_CASE("a waiter is traced through overlapping requests to the failure that blocks them") {
  constexpr auto kEx = base::LockMode::ex;
  Showing shown =
      showing({on_range(holder(1, kEx), {0, 10}), on_range(holder(2, kEx), {50, 60}),
               on_range(waiter(3, kEx, 1), {0, 30}), on_range(waiter(4, kEx, 2), {50, 51}),
               on_range(waiter(5, kEx, 3), {20, 30})});
  shown.locks[0].flags = base::lock_flag::retained;
  shown.failures = {failure_with_id(1)};
  const std::vector<Blocking> all = blockings_of(shown);
  REQUIRE(all.size() == 3);
  for (std::size_t i = 0; i < all.size(); ++i) CHECK(all[i].blockers == std::vector{i});
  CHECK(failures_behind(shown, root_blocking_of(shown, 4)).size() == 1);
  CHECK(failures_behind(shown, root_blocking_of(shown, 3)).empty());
  CHECK(narrowed(shown, {50, 51}).failures.empty());
}

TEST_CASE("only a failure that ends by itself has no remedy") {
  ShownFailure failure = failure_with_id(7);
  CHECK(remedy_of(failure) == "lockctl failures confirm 7");
  failure.harmless = true;
  CHECK(remedy_of(failure).empty());
  failure.repair = true;
  CHECK(remedy_of(failure) == "lockctl failures recovered 7");
}

TEST_CASE("an HTTP caller is neither an agent nor a machine to fence") {
  ShownFailure failure = failure_with_id(7);
  failure.agent = "caller:billing";
  const Json json = failures_json({failure}).front();
  CHECK(json["agent"].is_null());
  CHECK(json["caller"].get<std::string>() == "billing");
  CHECK(advice_on(failure).starts_with("Make sure"));
}

TEST_CASE("the metrics name only the oldest failures of each stage") {
  lockd::web::Reading reading;
  reading.status.emplace();
  reading.retention.quorate = true;
  for (std::uint64_t id = 1; id <= 12; ++id)
    reading.retention.failures.push_back(failure_with_id(id));
  reading.retention.failures.back().stage = base::FailureStage::repair;
  const std::string metrics = lockd::web::metrics_of(reading);
  CHECK(metrics.find("ringlock_failures{stage=\"lease\"} 11\n") != std::string::npos);
  CHECK(metrics.find("failure=\"11\"") == std::string::npos);
  CHECK(metrics.find("failure=\"12\"") != std::string::npos);
}

TEST_CASE("an export carries marks with any name, and a damaged mark is refused") {
  tools::lockctl::Settings settings;
  settings.retaining = {{"\xff", true, false}};
  CHECK(tools::lockctl::settings_in(file_of(settings)).value() == settings);
  for (const std::string& name : {std::string(), std::string(65, 'a')}) {
    settings.retaining = {{name}};
    CHECK(!tools::lockctl::settings_in(file_of(settings)));
  }
}

}  // namespace
}  // namespace liblock::reports
