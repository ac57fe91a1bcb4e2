// An epoll set whose entries carry a number.
#pragma once

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "liblock/api/descriptor.h"

namespace lockd::web {

class Epoll {
 public:
  int descriptor() const { return epoll_.get(); }

  // An entry ends when its socket is closed.
  bool add(int socket, std::uint32_t events, std::uint64_t number) {
    return control(EPOLL_CTL_ADD, socket, events, number);
  }
  void change(int socket, std::uint32_t events, std::uint64_t number) {
    control(EPOLL_CTL_MOD, socket, events, number);
  }
  void remove(int socket) { control(EPOLL_CTL_DEL, socket, 0, 0); }

  // Does not wait. The result is valid until the next call.
  std::span<const epoll_event> ready() {
    const int count = epoll_wait(epoll_.get(), ready_.data(), static_cast<int>(ready_.size()), 0);
    return {ready_.data(), static_cast<std::size_t>(std::max(count, 0))};
  }

 private:
  bool control(int operation, int socket, std::uint32_t events, std::uint64_t number) {
    epoll_event event{events, {.u64 = number}};
    return epoll_ctl(epoll_.get(), operation, socket, &event) == 0;
  }

  liblock::Descriptor epoll_{epoll_create1(EPOLL_CLOEXEC)};
  std::array<epoll_event, 256> ready_{};
};

}  // namespace lockd::web
