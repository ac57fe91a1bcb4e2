// An ideal group that connects Members without daemons, and a program whose state is the text of
// all messages that it has received.
#pragma once

#include <algorithm>
#include <array>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "liblock/group/member.h"

namespace liblock::group::test {

using namespace std::chrono_literals;

constexpr base::Duration kTimeout = 10s;
constexpr std::size_t kWindowBytes = 64;
constexpr std::size_t kUnreadBytesMax = 20000;

inline MemberConfig small_config() {
  return {true, false, true, kTimeout, 16, kWindowBytes, 10000, kUnreadBytesMax};
}

struct Program {
  explicit Program(const MemberConfig& config) : member(config) {}

  // Returns whether anything happened.
  bool step(base::Duration now) {
    if (is_busy) return false;
    if (saving) return save(now);
    if (loading) return load(now);
    if (!member.has_event()) return false;
    std::optional<Event> event = member.poll_event(now);
    if (!event) return true;
    if (const auto* message = std::get_if<Message>(&*event);
        message != nullptr && !message->direct) {
      state += base::text_of(message->payload);
    } else if (const auto* to_save = std::get_if<Save>(&*event)) {
      saving = to_save->task;
      saved = 0;
    } else if (const auto* to_load = std::get_if<Load>(&*event)) {
      loading = to_load->task;
      state.clear();
    } else if (const auto* to_rank = std::get_if<Rank>(&*event); to_rank != nullptr && rank) {
      member.set_rank(now, to_rank->task, *rank);
    }
    events.push_back(std::move(*event));
    return true;
  }

  bool save(base::Duration now) {
    if (saved >= hangs_at) return false;
    const auto written = member.write_state(now, *saving, base::bytes_of(state).subspan(saved));
    if (!written && written.error() == Error::try_again) return false;
    saved += written.value_or(0);
    if (!written || saved == state.size() || fails) {
      member.finish_save(now, *std::exchange(saving, std::nullopt), written && !fails);
    }
    return true;
  }

  bool load(base::Duration now) {
    if (state.size() >= hangs_at) return false;
    std::array<std::byte, 10> buffer{};
    const auto read = member.read_state(now, *loading, buffer);
    if (!read && read.error() == Error::try_again) return false;
    state += base::text_of(base::Bytes(buffer).first(read.value_or(0)));
    if (read.value_or(0) == 0 || fails) {
      member.finish_load(now, *std::exchange(loading, std::nullopt), read && !fails);
    }
    return true;
  }

  template <typename Kind>
  std::vector<Kind> all() const {
    std::vector<Kind> found;
    for (const Event& event : events) {
      if (const auto* one = std::get_if<Kind>(&event)) found.push_back(*one);
    }
    return found;
  }

  std::uint64_t send(const std::string& text, std::optional<MemberId> to = std::nullopt) {
    return member.send(base::bytes_of(text), true, to).value();
  }

  Member member;
  Peer peer;
  ViewPtr view;  // This is the daemon's last view, or null outside the group.
  std::string state;
  std::vector<Event> events;
  std::optional<TaskId> saving;
  std::optional<TaskId> loading;
  std::size_t saved = 0;

  bool fails = false;
  std::size_t hangs_at = SIZE_MAX;
  bool is_stopped = false;
  bool is_busy = false;  // The library goes on working.
  std::optional<std::uint64_t> rank;
};

class IdealGroup {
 public:
  using Programs = std::vector<Program*>;

  virtual ~IdealGroup() = default;

  // The program enters beside `other`, or alone. Nothing else happens before run().
  Program& add(const Program* other, const MemberConfig& config = small_config()) {
    enter(programs_.emplace_back(config), other);
    return programs_.back();
  }

  void enter(Program& program, const Program* other, bool is_quorate_alone = true) {
    program.member.poll_connect(now_);
    program.peer = {{{base::NodeId{1}, {}}, ++last_number_}, 1, "", program.member.role()};
    Programs members = other == nullptr ? Programs() : with(*other);
    members.push_back(&program);
    on_entry(program);
    const std::uint64_t alone = is_quorate_alone ? ++epoch_ << 32 : 0;
    install(members, ViewCause::entered, other == nullptr ? alone : other->view->epoch);
  }

  void disconnect(Program& program) {
    Programs members = with(program);
    std::erase(members, &program);
    install(members, ViewCause::ended, std::exchange(program.view, nullptr)->epoch);
    program.member.handle_disconnected(now_);
  }

  void form_ring(const Programs& members, bool quorate) {
    install(members, ViewCause::ring, quorate ? ++epoch_ << 32 : 0);
  }

  base::Duration now() const { return now_; }

  // All daemons have crashed before recording the last rings.
  void forget_epochs() { epoch_ = 0; }

  void run(base::Duration time = 1s) {
    for (const base::Duration end = now_ + time; now_ < end; now_ += 50ms) {
      for (bool is_active = true; std::exchange(is_active, false);) {
        for (Program& program : programs_) is_active |= !program.is_stopped && step(program);
      }
    }
  }

 protected:
  // The subclass has the table. serve() returns whether anything happened.
  virtual bool uses_grants() const = 0;
  virtual void on_entry(Program&) = 0;
  virtual bool serve(Program&) = 0;

  Programs with(const Program& one) {
    Programs found;
    for (Program& other : programs_) {
      if (other.view && other.view->id == one.view->id) found.push_back(&other);
    }
    return found;
  }

 private:
  void install(Programs members, ViewCause cause, std::uint64_t epoch) {
    std::ranges::sort(members, {}, [](const Program* one) { return one->peer.id; });
    View shared{
        {{1, base::NodeId{1}, 0}, ++last_number_}, cause, epoch != 0, epoch, false, {}, {}, {}, {}};
    if (cause == ViewCause::ring) ++ring_;
    shared.id.configuration.sequence = ring_;
    shared.uses_grants = uses_grants();
    std::map<ViewId, std::uint32_t> sides;
    for (Program* one : members) {
      const auto next = static_cast<std::uint32_t>(sides.size());
      one->peer.side = sides.emplace(one->view ? one->view->id : ViewId(), next).first->second;
      shared.members.push_back(one->peer);
    }
    for (Program* one : members) {
      View view = shared;
      view.self = one->peer.id;
      if (one->view) view.left = one->view->members;
      for (const Peer& peer : shared.members) {
        if (peer.side != one->peer.side) view.joined.push_back(peer);
        std::erase_if(view.left, [&](const Peer& old) {
          return old.id == peer.id && peer.side == one->peer.side;
        });
      }
      if (cause == ViewCause::entered) view.joined = {shared.members.back()};
      one->view = std::make_shared<const View>(view);
      one->member.handle(now_, one->view);
    }
  }

  bool step(Program& program) {
    if (const auto due = program.member.next_timeout(); due && *due <= now_) {
      program.member.handle_timeout(now_);
    }
    if (program.view && program.member.end()) disconnect(program);
    if (program.view && serve(program)) return true;
    if (program.member.next_outgoing() == nullptr) return program.step(now_);
    const Outgoing sent = *program.member.next_outgoing();
    program.member.pop_outgoing();
    const Message message{program.peer.id,  sent.safe,    false,
                          !sent.to.empty(), sent.control, sent.payload};
    bool delivered = false;
    for (Program* other : with(program)) {
      if (message.direct && std::ranges::count(sent.to, other->peer.id) == 0) continue;
      other->member.handle(now_, message);
      delivered = true;
    }
    if (message.direct && !sent.control) program.member.handle(now_, Receipt{delivered});
    return true;
  }

  std::list<Program> programs_;
  base::Duration now_{};
  std::uint64_t last_number_ = 0;
  std::uint64_t epoch_ = 0;
  std::uint64_t ring_ = 1;
};

}  // namespace liblock::group::test
