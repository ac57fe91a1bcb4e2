#include <doctest/doctest.h>

#include "lockd/web/access.h"
#include "lockd/web/metrics.h"
#include "tests/unit/has.h"

namespace lockd::web {
namespace {

TEST_CASE("the steps of a histogram add up, and its ends are plain numbers") {
  Exposition out;
  out.histogram("x_seconds", "Help.", {"x", 3'000'000, {500, 25'000}, {1, 2, 4}});
  CHECK(out.text() ==
        "# HELP ringlock_x_seconds Help.\n# TYPE ringlock_x_seconds histogram\n"
        "ringlock_x_seconds_bucket{le=\"0.0005\"} 1\nringlock_x_seconds_bucket{le=\"0.025\"} 3\n"
        "ringlock_x_seconds_bucket{le=\"+Inf\"} 7\nringlock_x_seconds_sum 3\n"
        "ringlock_x_seconds_count 7\n");
}

TEST_CASE("the value of a label can not become another line") {
  Exposition out;
  out.metric("info", MetricType::gauge, "Help.");
  out.sample(1.0, {{"cluster", "a\"b\\\n} 7"}});
  CHECK(has(out.text(), "ringlock_info{cluster=\"a\\\"b\\\\\\n} 7\"} 1\n"));
}

TEST_CASE("a daemon that does not answer is a metric too") {
  CHECK(has(metrics_of({}), "ringlock_up 0\n"));
}

TEST_CASE("what a failed query did not report is not a metric") {
  Reading reading;
  reading.status.emplace();
  for (const char* name : {"lease_limit", "_wait_seconds", "locks_lost", "revocations", "oldest"})
    CHECK_FALSE(has(metrics_of(reading), name));
}

TEST_CASE("an age is 0 if there is no such lock, or if it began in the future") {
  Reading reading;
  reading.status.emplace();
  reading.now = 1000;
  reading.oldest = OldestLocks{400, 0};
  CHECK(has(metrics_of(reading), "\nringlock_oldest_holder_seconds 600\n"));
  CHECK(has(metrics_of(reading), "\nringlock_oldest_waiter_seconds 0\n"));
  reading.oldest->held_since = 1001;
  CHECK(has(metrics_of(reading), "\nringlock_oldest_holder_seconds 0\n"));
}

struct ScanClock : std::chrono::steady_clock {
  static inline time_point current;
  static time_point now() { return current; }
};

// A table of 1,000 parts, with its oldest holder in part 700 and its only waiter in part 3.
struct LargeTable {
  std::optional<OldestLocks> scrape() {
    asked = 0;
    return scan.step([&](std::uint64_t part) -> std::optional<liblock::protocol::Ages> {
      ++asked;
      ScanClock::current += delay;
      if (!answers) return std::nullopt;
      return {{0, part < 999, part + 1, part == 700 ? oldest : 900U, part == 3 ? 800U : 0U}};
    });
  }

  AgeScan<ScanClock> scan;
  std::uint32_t oldest = 100;
  std::chrono::milliseconds delay{0};
  bool answers = true;
  std::size_t asked = 0;
};

TEST_CASE("a large table is scanned over several scrapes, which report the last complete pass") {
  LargeTable table;
  for (int scrape = 0; scrape < 3; ++scrape) {
    CHECK_FALSE(table.scrape().has_value());
    CHECK(table.asked == AgeScan<>::kPartsPerStep);
  }
  const OldestLocks first = table.scrape().value();
  CHECK(first.held_since == 100);
  CHECK(first.waiting_since == 800);

  table.oldest = 0;
  for (int scrape = 0; scrape < 3; ++scrape) CHECK(table.scrape().value().held_since == 100);
  CHECK(table.scrape().value().held_since == 900);

  table.answers = false;
  CHECK_FALSE(table.scrape().has_value());
  CHECK(table.asked == 1);
}

TEST_CASE("a slow daemon does not prolong a scrape") {
  LargeTable table;
  table.delay = AgeScan<>::kStepDuration / 5;
  table.scrape();
  CHECK(table.asked == 5);
}

TEST_CASE("who may ask") {
  const auto verdict = [](const Access& access, const std::string& host, const std::string& token,
                          bool certified = false) {
    return judge(access, {"/", host, token, certified, {}});
  };
  const Access open;
  for (const char* host : {"", "localhost:7080", "127.0.0.1:7080", "[::1]:7080", "192.0.2.1"})
    CHECK(verdict(open, host, "") == Verdict::welcome);
  for (const char* host : {"evil.example", "localhost.evil.example:7080", "[evil"})
    CHECK(verdict(open, host, "") == Verdict::wrong_host);
  CHECK(verdict({"", false, {"node1.example"}}, "node1.example:1", "") == Verdict::welcome);

  const Access token{"secret", false, {}};
  CHECK(verdict(token, "evil.example", "secret") == Verdict::welcome);
  for (const char* wrong : {"", "secre", "secret2", "Secret"})
    CHECK(verdict(token, "localhost", wrong) == Verdict::needs_token);
  const Access certificates{"", true, {}};
  CHECK(verdict(certificates, "localhost", "") == Verdict::needs_certificate);
  CHECK(verdict(certificates, "localhost", "", true) == Verdict::welcome);
  const Access both{"secret", true, {}};
  CHECK(verdict(both, "localhost", "secret") == Verdict::needs_certificate);
  CHECK(verdict(both, "localhost", "", true) == Verdict::needs_token);
  CHECK(verdict(both, "localhost", "secret", true) == Verdict::welcome);
  CHECK(verdict(open, "LOCALHOST:7080", "") == Verdict::welcome);
}

}  // namespace
}  // namespace lockd::web
