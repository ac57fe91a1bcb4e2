// Prints the socket and the other variables of `lockd --dev` once the node grants locks.
#pragma once

#include <unistd.h>
#include <uv.h>

#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "lockd/shell/service.h"

namespace lockd {

class SocketAnnouncement {
 public:
  SocketAnnouncement(uv_loop_t& loop, const Service& service, std::string variables)
      : service_(service), variables_(std::move(variables)) {
    uv_timer_init(&loop, &timer_);
    timer_.data = this;
    uv_timer_start(
        &timer_, [](uv_timer_t* timer) { static_cast<SocketAnnouncement*>(timer->data)->poll(); },
        0, kPollMs);
  }

  void close() { uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr); }

 private:
  static constexpr std::uint64_t kPollMs = 2;

  void poll() {
    if (!service_.grants_locks()) return;
    uv_timer_stop(&timer_);
    std::fputs(variables_.c_str(), stdout);
    std::fflush(stdout);
    if (isatty(STDOUT_FILENO) == 1) {
      std::fputs(
          "Export these variables for your programs. Ctrl-C stops the node and discards its "
          "locks.\n",
          stderr);
    }
  }

  const Service& service_;
  std::string variables_;
  uv_timer_t timer_{};
};

}  // namespace lockd
