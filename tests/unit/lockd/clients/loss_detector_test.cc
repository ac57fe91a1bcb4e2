// When the daemon assumes that a client has lost its locks.
#include "lockd/clients/sessions/loss_detector.h"

#include <doctest/doctest.h>

#include <chrono>

namespace lockd::detector_test {
namespace {

namespace protocol = liblock::protocol;
using namespace std::chrono_literals;
using base::Duration;
using base::RequestId;

// A connection with a lease of 1.6 s. The clocks of its two ends differ by an hour.
struct Conversation {
  static constexpr Duration kValid = 1600ms;

  explicit Conversation(bool resumed = false) {
    protocol::Welcome welcome;
    welcome.resumed = resumed;
    welcome.lease = kValid;
    welcome.note = note();
    detector = LossDetector(now(), welcome);
    if (resumed) return;
    detector.on_capabilities();
    detector.on_grant();
  }

  base::Instant now() const { return {time, time}; }
  base::Instant stamp() const { return now() + (1h - delay); }
  protocol::LeaseNote note(Duration remaining = kValid) const {
    protocol::LeaseNote made;
    made.echo = stamp();
    made.remaining = remaining;
    return made;
  }

  void keep_alive(Duration after = 400ms, Duration remaining = kValid) {
    time += after;
    detector.on_message(now(), {stamp(), {}, true, true});
    detector.on_note(note(remaining));
  }
  void idle(int keepalives) {
    for (int i = 0; i < keepalives; ++i) keep_alive();
  }
  void request(bool has_locks = true) {
    time += 1ms;
    const RequestId id{++last};
    detector.on_message(now(), {stamp(), RequestId{last - 1}, false, true, has_locks});
    detector.on_note(note());
    detector.on_reply(id);
  }

  bool exit_is_lost(Duration after = 0s) const { return detector.lost_at_exit(now() + after); }
  bool close_is_lost() const { return detector.lost_at_close({}); }

  Duration time = 10s;
  Duration delay = 0s;
  std::uint64_t last = 1000;
  LossDetector detector;
};

TEST_CASE("loss: a client that renews in time is never suspected, even if its clock is slow") {
  Conversation client;
  for (int i = 0; i < 2000; ++i) {
    client.delay += 1ms;
    client.keep_alive();
    REQUIRE_FALSE((client.exit_is_lost(400ms) || client.close_is_lost()));
  }
}

TEST_CASE("loss: an exit is judged by the deadline that the client has certainly read") {
  Conversation client;
  CHECK_FALSE(client.exit_is_lost(1100ms));
  CHECK(client.exit_is_lost(1300ms));
  client.keep_alive(1s);
  CHECK(client.exit_is_lost(600ms));
  client.keep_alive();
  CHECK_FALSE(client.exit_is_lost(200ms));
}

TEST_CASE("loss: a keep-alive that arrives late does not make the following exit look early") {
  Conversation client;
  client.delay = 1200ms;
  client.keep_alive(1600ms);
  CHECK(client.exit_is_lost());
}

TEST_CASE("loss: either clock can end a long lease, and the client's may be faster than ours") {
  Conversation client;
  for (int i = 0; i < 2; ++i) client.keep_alive(400ms, 10min);
  CHECK_FALSE(client.exit_is_lost(5min));
  CHECK(client.exit_is_lost(9min));
  CHECK(client.detector.lost_at_exit({client.time + 5min, client.time + 10min}));
  CHECK(client.detector.lost_at_exit({client.time + 10min, client.time + 5min}));
}

TEST_CASE("loss: a reported loss counts until the library withdraws it") {
  Conversation client;
  CHECK(client.detector.lost_at_close({true}));
  client.detector.on_loss_report(2);
  client.idle(10);
  CHECK(client.exit_is_lost());
  CHECK(client.close_is_lost());
  client.detector.on_loss_report(0);
  CHECK_FALSE(client.exit_is_lost());
  CHECK_FALSE(client.close_is_lost());
}

TEST_CASE("loss: a resumed client is suspected until it shows that it has lost nothing") {
  CHECK(LossDetector().lost_at_exit({}));
  Conversation client(true);
  CHECK(client.exit_is_lost());
  client.detector.on_capabilities();
  CHECK_FALSE(client.exit_is_lost());
}

TEST_CASE("loss: a deadline that passes while the client has no locks means nothing") {
  Conversation client;
  client.time += 1min;
  client.request(false);
  CHECK_FALSE(client.detector.lost_at_expiry());
  client.detector.on_grant();
  CHECK_FALSE(client.exit_is_lost());
  client.request();
  CHECK_FALSE(client.close_is_lost());
  CHECK(client.detector.lost_at_expiry());
}

}  // namespace
}  // namespace lockd::detector_test
