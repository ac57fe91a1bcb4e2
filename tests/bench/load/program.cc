#include "tests/bench/load/program.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <string>

#include "base/os/clocks.h"

namespace tests::load {

double number_of(const std::string& word, double least, double most) {
  char* end = nullptr;
  const double number = std::strtod(word.c_str(), &end);
  if (word.empty() || *end != 0 || !(number >= least && number <= most))
    throw Usage(word + ": not a number from " + std::to_string(least) + " to " +
                std::to_string(most));
  return number;
}

std::size_t count_of(const std::string& word, std::size_t least, std::size_t most) {
  return static_cast<std::size_t>(
      number_of(word, static_cast<double>(least), static_cast<double>(most)));
}

base::Duration time_of(const std::string& word, base::Duration unit, base::Duration most) {
  const auto units = static_cast<double>(unit.count());
  return base::Duration(static_cast<std::int64_t>(
      number_of(word, 0, static_cast<double>(most.count()) / units) * units));
}

int run_program(const char* name, int argc, char** argv,
                void (*run)(const std::vector<std::string>& words)) {
  try {
    run({argv + 1, argv + argc});
  } catch (const Usage& usage) {
    std::fprintf(stderr, "%s: %s\n", name, usage.what());
    return 64;
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "%s: %s\n", name, failure.what());
    return 69;
  }
  return 0;
}

base::Duration quantile(std::vector<base::Duration>& all, double part) {
  const double rank = std::ceil(part * static_cast<double>(all.size()));
  const auto index = static_cast<std::size_t>(std::max(rank, 1.0)) - 1;
  const auto at = all.begin() + static_cast<std::ptrdiff_t>(std::min(index, all.size() - 1));
  std::nth_element(all.begin(), at, all.end());
  return *at;
}

double percent(base::Duration part, base::Duration whole) {
  return 100 * static_cast<double>(part.count()) / static_cast<double>(whole.count());
}

Figures::Figures() {
  out_ << std::fixed;
  out_.precision(1);
}

Figures& Figures::add(const std::string& name, double value) {
  if (out_.tellp() != 0) out_ << " ";
  out_ << name << "=" << value;
  return *this;
}

Figures& Figures::add(const std::string& name, std::vector<base::Duration>& times) {
  using Microseconds = std::chrono::duration<double, std::micro>;
  add(name + "_p50_us", Microseconds(quantile(times, 0.5)).count());
  return add(name + "_p99_us", Microseconds(quantile(times, 0.99)).count());
}

base::Duration now() {
  return base::read_clock(CLOCK_MONOTONIC);
}

Loop::Loop() : epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  if (epoll_ < 0) throw std::runtime_error("no epoll");
}

Loop::~Loop() {
  close(epoll_);
}

void Loop::watch(int fd, Call readable) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = fd;
  if (epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0)
    throw std::runtime_error("can not watch a descriptor");
  readers_[fd] = std::move(readable);
}

void Loop::forget(int fd) {
  epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr);
  readers_.erase(fd);
}

void Loop::call_at(base::Duration when, Call call) {
  calls_.emplace(when, std::move(call));
}

void Loop::ask_timeout(std::function<int()> milliseconds) {
  timeouts_.push_back(std::move(milliseconds));
}

void Loop::turn(base::Duration most) {
  // The poll's unit is a millisecond, which is long for a pause between two tries.
  base::Duration wait = std::max(most, base::Duration(0));
  for (const auto& timeout : timeouts_) {
    const int milliseconds = timeout();
    if (milliseconds >= 0)
      wait = std::min<base::Duration>(wait, std::chrono::milliseconds(milliseconds));
  }
  if (!calls_.empty())
    wait = std::clamp<base::Duration>(calls_.begin()->first - now(), base::Duration(0), wait);
  const timespec patience{wait / std::chrono::seconds(1), (wait % std::chrono::seconds(1)).count()};
  std::array<epoll_event, 256> events{};
  // glibc has a wrapper for this call only since version 2.35.
  long count =
      ::syscall(SYS_epoll_pwait2, epoll_, events.data(), events.size(), &patience, nullptr, 0UL);
  if (count < 0 && errno == ENOSYS) {  // qemu-user lacks the call, and so does Linux before 5.11.
    pollfd ready{epoll_, POLLIN, 0};
    count = ::ppoll(&ready, 1, &patience, nullptr);
    if (count > 0) count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), 0);
  }
  if (count < 0 && errno != EINTR) throw std::runtime_error("can not wait");
  for (long i = 0; i < count; ++i) {
    const auto reader = readers_.find(events.at(static_cast<std::size_t>(i)).data.fd);
    if (reader != readers_.end()) reader->second();
  }
  const base::Duration at = now();
  while (!calls_.empty() && calls_.begin()->first <= at) {
    const Call call = std::move(calls_.begin()->second);
    calls_.erase(calls_.begin());
    call();
  }
}

void Loop::turn_until(const std::function<bool()>& done, base::Duration most, const char* what) {
  const base::Duration end = now() + most;
  while (!done()) {
    if (now() >= end) throw std::runtime_error(std::string(what) + " takes too long");
    turn(end - now());
  }
}

}  // namespace tests::load
