#include "tests/sim/process_play.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>
#include <variant>

namespace sim {

namespace {

using std::chrono::milliseconds;

// Connections of the other clients are numbered from 0.
constexpr std::uint64_t kFirstConnection = std::uint64_t{1} << 48;

base::GroupKey group_of(std::uint64_t number) {
  base::GroupKey key;
  key.bytes[0] = static_cast<std::byte>('a' + number);
  return key;
}

}  // namespace

Duration ProcessPlay::next_act(Duration now) {
  return now + random_.between(milliseconds(1), milliseconds(40));
}

void ProcessPlay::act(Duration now, std::size_t node, Machine& machine) {
  std::vector<std::uint64_t> here;
  for (const auto& [connection, process] : processes_) {
    if (process->node == node) here.push_back(connection);
  }
  if (here.size() < 2 || (here.size() < 5 && random_.chance(1, 8))) {
    return begin(now, node, machine);
  }
  const std::uint64_t connection = here[random_.below(here.size())];
  Process& process = *processes_.at(connection);
  const std::uint64_t what = random_.below(12);
  if (what == 0) {
    checker_.dies(process.pid);
    processes_.erase(connection);
    machine.client_gone(now, lockd::ConnectionId{connection}, lockd::HangUp::closed_by_client);
    return;
  }
  if (!process.group) {
    process.group = group_of(random_.below(2));
    process.leaving = false;
    process.pid = ++last_pid_;
    checker_.enters(process.pid, machine.processor(), *process.group);
    const auto query = process.wire.enter({0, *process.group, process.pid, "", ""});
    say(now, process, machine);
    if (!processes_.contains(connection) || !process.wire.denial(*query)) return;
    checker_.dies(process.pid);  // The node has no member set yet.
    process.group.reset();
    return;
  }
  if (process.leaving) return;
  if (what == 1) {
    process.leaving = true;
    checker_.leaves(process.pid);
    if (!process.wire.exit(*process.group)) return;
  } else {
    const std::uint64_t message = ++last_message_;
    base::Buffer bytes;
    base::ByteWriter out(bytes);
    out.u32(process.pid);
    out.u64(message);
    if (!process.wire.multicast(liblock::protocol::Guarantee::agreed, std::span(&*process.group, 1),
                                bytes)) {
      return;
    }
    checker_.sends(process.pid, message);
  }
  say(now, process, machine);
}

void ProcessPlay::begin(Duration now, std::size_t node, Machine& machine) {
  const std::uint64_t connection = kFirstConnection + ++last_pid_;
  auto process = std::make_unique<Process>(last_pid_, node);
  Process& begun = *process;
  processes_[connection] = std::move(process);
  machine.connect(now, lockd::ConnectionId{connection}, {0, 0, 1});
  begun.wire.handle_connected(machine.clock().at(now));
  say(now, begun, machine);
}

void ProcessPlay::say(Duration now, Process& process, Machine& machine) {
  const base::Buffer bytes = process.wire.poll_transmit();
  for (const auto& [connection, one] : processes_) {
    if (one.get() != &process) continue;
    return machine.client_bytes(now, lockd::ConnectionId{connection}, bytes);
  }
}

bool ProcessPlay::hear(lockd::ConnectionId connection, base::Bytes bytes, bool close) {
  const auto number = static_cast<std::uint64_t>(connection);
  if (number < kFirstConnection) return false;
  const auto found = processes_.find(number);
  if (found == processes_.end()) return true;
  Process& process = *found->second;
  process.wire.handle_bytes(bytes);
  while (process.wire.has_event()) {
    const liblock::EvsEvent event = process.wire.take_event();
    if (const auto* view = std::get_if<liblock::protocol::EvsView>(&event)) {
      checker_.sees(process.pid, *view, process.transition);
      const bool in = std::ranges::any_of(
          view->members, [&](const auto& member) { return member.pid == process.pid; });
      if (!in) process.group.reset();
    } else if (const auto* told = std::get_if<liblock::protocol::EvsConfiguration>(&event)) {
      process.transition.reset();
      if (told->kind == liblock::protocol::EvsKind::transitional) process.transition = told->ring;
    } else if (const auto* delivery = std::get_if<liblock::KeptDelivery>(&event)) {
      base::ByteReader in(delivery->view().payload);
      const Pid sender = in.u32();
      checker_.hears(process.pid, sender, in.u64());
    }
  }
  if (close || process.wire.end()) end(number);
  return true;
}

void ProcessPlay::end(std::uint64_t connection) {
  const auto found = processes_.find(connection);
  checker_.dies(found->second->pid);
  processes_.erase(found);
}

void ProcessPlay::cut(std::size_t node) {
  for (auto at = processes_.begin(); at != processes_.end();) {
    if (at->second->node == node) checker_.dies(at->second->pid);
    at = at->second->node == node ? processes_.erase(at) : std::next(at);
  }
}

}  // namespace sim
