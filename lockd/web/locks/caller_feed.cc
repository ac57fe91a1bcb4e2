#include "lockd/web/locks/caller_feed.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "liblock/api/ask.h"
#include "liblock/reports/query.h"

namespace lockd::web {

namespace protocol = liblock::protocol;

namespace {

constexpr int kFeedPatienceMs = 2000;
constexpr std::chrono::milliseconds kFeedPauseMin{10};
constexpr base::Duration kFeedIntervalMax = std::chrono::milliseconds(500);
constexpr std::chrono::milliseconds kFeedReconnectPause{100};

}  // namespace

CallerFeed::CallerFeed(std::string socket)
    : socket_(std::move(socket)), ready_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  CHECK(ready_.get() >= 0);
}

void CallerFeed::run() {
  for (;;) {
    follow_connection();
    std::this_thread::sleep_for(kFeedReconnectPause);
  }
}

void CallerFeed::follow_connection() {
  const auto connection = liblock::reports::Query::connect(socket_, kFeedPatienceMs);
  if (!connection) return;
  protocol::CallersQuery query = await_turn(base::Duration::zero());
  for (;;) {
    Answer answer{base::read_clocks(), {}};
    const int error =
        liblock::ask<protocol::CallerList>(connection->client(), query, [&](const auto& list) {
          answer.list = list;
          return 0;
        });
    if (error != 0) return;
    const base::Duration interval = std::min(answer.list.lease / 4, kFeedIntervalMax);
    {
      const std::lock_guard lock(mutex_);
      answer_ = std::move(answer);
      eventfd_write(ready_.get(), 1);
    }
    query = await_turn(interval);
  }
}

protocol::CallersQuery CallerFeed::await_turn(base::Duration interval) {
  std::this_thread::sleep_for(kFeedPauseMin);
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !answer_ && query_.server; });
  changed_.wait_for(lock, interval, [this] { return is_new_ || is_urgent_; });
  is_new_ = false;
  return query_;
}

std::optional<CallerFeed::Answer> CallerFeed::take() {
  const std::lock_guard lock(mutex_);
  eventfd_t count = 0;
  eventfd_read(ready_.get(), &count);
  changed_.notify_one();
  return std::exchange(answer_, std::nullopt);
}

void CallerFeed::set_query(const protocol::CallersQuery& query, bool is_urgent) {
  const std::lock_guard lock(mutex_);
  if (query == query_ && is_urgent == is_urgent_) return;
  is_new_ = is_new_ || query != query_;
  query_ = query;
  is_urgent_ = is_urgent;
  changed_.notify_one();
}

}  // namespace lockd::web
