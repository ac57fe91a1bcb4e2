#include "tools/lockctl/evs.h"

#include <liblock/evs.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <format>
#include <iostream>
#include <memory>
#include <utility>

#include "liblock/reports/failure.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/ask/evs_text.h"

namespace tools::lockctl {
namespace {

struct CloseEvs {
  void operator()(lock_evs* evs) const { lock_evs_close(evs); }
};
using Evs = std::unique_ptr<lock_evs, CloseEvs>;

lock_evs_guarantee guarantee_of(const std::string& word) {
  int number = 0;
  while (number < LOCK_EVS_SAFE && word != kGuarantees[number]) ++number;
  return static_cast<lock_evs_guarantee>(number);
}

std::vector<lock_evs_group> groups_of(const std::vector<std::string>& names) {
  std::vector<lock_evs_group> groups(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) lock_evs_group_of(names[i].c_str(), &groups[i]);
  return groups;
}

// What a joining instance's callbacks have.
struct Printing {
  EvsPrinters printers;
  std::uint64_t left = 0;  // Messages to come; meaningful if there is a count.
  bool counts = false;
};

void print_message(lock_evs*, const lock_evs_delivery* what, void* arg) {
  auto& printing = *static_cast<Printing*>(arg);
  if (printing.counts && printing.left == 0) return;
  printing.printers.message(*what);
  if (printing.counts) --printing.left;
}

void print_configuration(lock_evs*, const lock_evs_configuration* what, void* arg) {
  auto& printing = *static_cast<Printing*>(arg);
  if (!printing.counts || printing.left > 0) {
    printing.printers.configuration(*what);
  }
}

void print_view(lock_evs*, const lock_evs_view* what, void* arg) {
  auto& printing = *static_cast<Printing*>(arg);
  if (!printing.counts || printing.left > 0) printing.printers.view(*what);
}

base::Result<Evs, Failure> open(const std::string& socket, Printing* printing) {
  lock_evs_options options{};
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  if (printing != nullptr) {
    options.deliver = &print_message;
    options.configuration = &print_configuration;
    options.view = &print_view;
    options.arg = printing;
  }
  lock_evs* evs = nullptr;
  const int error = lock_evs_open(&options, &evs);
  if (error != 0) return base::error(failure_of_evs(error, nullptr, socket));
  return Evs(evs);
}

// Waits for events and dispatches them; the error if the instance has ended.
int turn(lock_evs* evs) {
  pollfd ready{lock_evs_fd(evs), POLLIN, 0};
  poll(&ready, 1, -1);
  return std::min(lock_evs_dispatch(evs, 0), 0);
}

int send_one(lock_evs* evs, lock_evs_guarantee guarantee, const std::vector<lock_evs_group>& groups,
             const std::string& message) {
  for (;;) {
    const int error = lock_evs_multicast(evs, guarantee, groups.data(), groups.size(),
                                         message.data(), message.size());
    if (error != LOCK_ERROR_TRY_AGAIN) return error;
    if (const int ended = turn(evs)) return ended;
  }
}

}  // namespace

base::Result<void, Failure> evs_join(const EvsJoinOptions& options, const std::string& socket,
                                     EvsPrinters printers) {
  Printing printing{std::move(printers), options.count, options.count > 0};
  auto opened = open(socket, &printing);
  if (!opened) return base::error(opened.error());
  lock_evs* evs = opened->get();
  const auto groups = groups_of(options.groups);
  int error = 0;
  if (!options.views) error = lock_evs_join(evs, groups.data(), groups.size());
  for (std::size_t i = 0; options.views && error == 0 && i < groups.size(); ++i) {
    error = lock_evs_enter(evs, &groups[i], nullptr);
  }
  while (error == 0 && (!printing.counts || printing.left > 0)) error = turn(evs);
  if (error != 0) return base::error(failure_of_evs(error, evs, socket));
  return {};
}

base::Result<void, Failure> evs_send(const EvsSendOptions& options, const std::string& socket) {
  auto opened = open(socket, nullptr);
  if (!opened) return base::error(opened.error());
  lock_evs* evs = opened->get();
  const auto groups = groups_of(options.groups);
  const auto guarantee = guarantee_of(options.guarantee);
  int error = 0;
  const auto send = [&](const std::string& message) {
    if (message.size() > LOCK_EVS_MESSAGE_BYTES_MAX) {
      return base::Result<void, Failure>(
          base::error(Failure{kUsage, "a message can have at most 1048576 bytes"}));
    }
    error = send_one(evs, guarantee, groups, message);
    return base::Result<void, Failure>{};
  };
  for (const std::string& message : options.messages) {
    if (error != 0) break;
    if (const auto sent = send(message); !sent) return sent;
  }
  // There is room for one byte too many and a null byte, so send() refuses a line that is cut.
  std::string line(options.messages.empty() ? LOCK_EVS_MESSAGE_BYTES_MAX + 2 : 0, '\0');
  while (options.messages.empty() && error == 0 && std::cin.peek() != EOF) {
    std::cin.getline(line.data(), std::ssize(line));
    const auto bytes = static_cast<std::size_t>(std::cin.gcount()) - (std::cin.good() ? 1 : 0);
    if (std::ferror(stdin) != 0) break;
    if (const auto sent = send(line.substr(0, bytes)); !sent) return sent;
  }
  if (std::ferror(stdin) != 0)
    return base::error(
        Failure{kInternal, std::format("cannot read standard input: {}", std::strerror(errno))});
  while (error == 0) {
    error = lock_evs_flush(evs, -1);
    if (error != LOCK_ERROR_TRY_AGAIN) break;
    error = turn(evs);
  }
  if (error != 0) return base::error(failure_of_evs(error, evs, socket));
  return {};
}

base::Result<std::string, Failure> evs_members(const std::string& socket, bool json) {
  const auto opened = open(socket, nullptr);
  if (!opened) return base::error(opened.error());
  lock_evs_processor self{};
  lock_evs_configuration current{};
  int error = lock_evs_self(opened->get(), &self);
  if (error == 0) error = lock_evs_current(opened->get(), &current);
  if (error != 0) return base::error(failure_of_evs(error, opened->get(), socket));
  if (json) return members_json(self, current);
  const auto query = Query::connect(socket);
  if (!query) return members_text(self, current);
  return members_text(self, current, query->node_names(), query->uses_agent());
}

}  // namespace tools::lockctl
