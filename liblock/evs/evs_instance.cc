#include "liblock/evs/evs_instance.h"

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "liblock/api/clocks.h"
#include "liblock/api/error.h"

namespace liblock {
namespace {

std::vector<lock_evs_processor> processors_of(const std::vector<base::Processor>& from) {
  std::vector<lock_evs_processor> all;
  for (const base::Processor& one : from) {
    all.push_back({base::value(one.node), base::value(one.incarnation)});
  }
  return all;
}

lock_evs_ring ring_of(const base::RingId& from) {
  return {from.sequence, base::value(from.representative), from.nonce};
}

int error_of_denial(protocol::EvsDenial denial) {
  switch (denial) {
    case protocol::EvsDenial::there_already:
    case protocol::EvsDenial::leaving:
    case protocol::EvsDenial::pid_in_use:
      return LOCK_ERROR_IN_USE;
    case protocol::EvsDenial::not_there:
      return LOCK_ERROR_NOT_JOINED;
    case protocol::EvsDenial::too_many:
      return LOCK_ERROR_LIMIT;
    case protocol::EvsDenial::too_old:
      break;
  }
  return LOCK_ERROR_VERSION;
}

const char* advice_of_denial(protocol::EvsDenial denial) {
  switch (denial) {
    case protocol::EvsDenial::there_already:
      return "this instance is already in the group; open another instance for a second member";
    case protocol::EvsDenial::leaving:
      return "this instance is still leaving the group; wait for its final view";
    case protocol::EvsDenial::pid_in_use:
      return "a libcpg program on this node is in the group with the same process id; use another "
             "process or group";
    case protocol::EvsDenial::not_there:
      return "this instance is not in the group; enter it first";
    case protocol::EvsDenial::too_many:
      return "the group, this node or this user has reached its limit of members; close some";
    case protocol::EvsDenial::too_old:
      break;
  }
  return kNoGroupsYet;
}

}  // namespace

EvsInstance::Told::Told(protocol::EvsConfiguration configuration)
    : from(std::move(configuration)),
      members(processors_of(from.members)),
      left(processors_of(from.left)),
      joined(processors_of(from.joined)) {}

lock_evs_configuration EvsInstance::Told::view() const {
  lock_evs_configuration view{};
  view.transitional = from.kind == protocol::EvsKind::transitional;
  view.ring = ring_of(from.ring);
  view.members = members.data();
  view.members_len = members.size();
  view.left = left.data();
  view.left_len = left.size();
  view.joined = joined.data();
  view.joined_len = joined.size();
  return view;
}

EvsInstance::EvsInstance(lock_evs* handle, EvsOptions options, const protocol::Instance& instance)
    : handle_(handle), options_(std::move(options)), machine_(instance, options_.command) {}

bool EvsInstance::forked() const {
  return !owner_.asks();
}

// ---- Turning the machine ----

template <typename Done>
bool EvsInstance::wait(Lock& lock, std::optional<base::Duration> until, Done done) {
  transmit();  // What we are to wait for has to be asked, and what is left of it be waited for.
  polling_.wake(link_);
  const auto turn = [this] {
    transmit();
    read_all();
  };
  const auto due = [this] { return machine_.next_timeout(); };
  return polling_.wait(lock, link_, until, turn, due, done);
}

void EvsInstance::read_all() {
  for (int i = 0; i < Link::kReadsMax && link_.connected() && !machine_.end(); ++i) {
    const std::optional<base::Bytes> bytes = link_.read();
    if (auto memory = link_.take_memory(sizeof(protocol::Trays))) {
      machine_.attach(protocol::trays_in(std::move(memory)));
    }
    if (!bytes) {
      machine_.handle_disconnected();
    } else if (!bytes->empty()) {
      machine_.handle_bytes(*bytes);
    }
    if (!bytes || bytes->size() < Link::kReadBytes) break;
  }
  check_daemon(true);
  if (machine_.end()) link_.disconnect();
  link_.notify(machine_.has_event() || machine_.end().has_value());
  polling_.wake_all(link_);
}

bool EvsInstance::create_timer() {
  Descriptor timer(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
  epoll_event readable{};
  readable.events = EPOLLIN;
  if (!timer || epoll_ctl(poll_fd(), EPOLL_CTL_ADD, timer.get(), &readable) != 0) return false;
  timer_ = std::move(timer);
  return true;
}

void EvsInstance::check_daemon(bool is_reading) {
  if (!machine_.next_timeout()) return;
  machine_.handle_timeout(base::read_clock(CLOCK_BOOTTIME), is_reading);
  const std::optional<base::Duration> next = machine_.next_timeout();
  if (!next || std::exchange(timer_at_, next) == next) return;
  transmit();
  // Setting the timer also clears its last expiry.
  itimerspec setting{};
  setting.it_value.tv_sec = static_cast<time_t>(*next / std::chrono::seconds(1));
  setting.it_value.tv_nsec = static_cast<long>((*next % std::chrono::seconds(1)).count());
  timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &setting, nullptr);
}

void EvsInstance::transmit() {
  link_.write(machine_.poll_transmit());
}

int EvsInstance::error_of(EvsError error) const {
  switch (error) {
    case EvsError::invalid:
      return LOCK_ERROR_INVALID;
    case EvsError::limit:
      return LOCK_ERROR_LIMIT;
    case EvsError::not_joined:
      return LOCK_ERROR_NOT_JOINED;
    case EvsError::try_again:
      return LOCK_ERROR_TRY_AGAIN;
    case EvsError::ended:
      break;
  }
  return error_of_end();
}

int EvsInstance::error_of_end() const {
  if (!machine_.end()) return 0;
  switch (machine_.end()->why) {
    case EvsEnd::Why::disconnected:
      return LOCK_ERROR_DAEMON_GONE;
    case EvsEnd::Why::refused:
      return error_of_refusal(machine_.end()->refusal);
    case EvsEnd::Why::not_dispatched:
      return LOCK_ERROR_TOO_SLOW;
    case EvsEnd::Why::not_understood:
      break;
  }
  return LOCK_ERROR_PROTOCOL;
}

// ---- Calls ----

int EvsInstance::open() {
  Lock lock(mutex_);
  if (!link_.create()) return LOCK_ERROR_SYSTEM;
  const base::Duration until = read_clocks().boot + options_.answer_timeout;
  auto connected = link_.connect(options_.socket_paths);
  // A full backlog is a busy daemon, not an absent one.
  while (!connected && connected.error() == EAGAIN && read_clocks().boot < until) {
    Link::wait(link_.awaited(), std::chrono::milliseconds(10));
    connected = link_.connect(options_.socket_paths);
  }
  if (!connected) return error_of_connect(connected.error());
  machine_.handle_connected(read_clocks());
  const bool answered =
      wait(lock, until, [this] { return machine_.open() || machine_.end().has_value(); });
  if (!answered) return LOCK_ERROR_DAEMON_GONE;
  if (!machine_.open()) return error_of_end();
  told_ = Told(std::get<protocol::EvsConfiguration>(machine_.next_event()));
  return options_.quorum == nullptr ? 0 : ask(lock, machine_.follow());
}

void EvsInstance::close() {
  if (!forked()) {
    Lock lock(mutex_);
    transmit();
  }
  link_ = Link();
}

int EvsInstance::dispatch(unsigned max) {
  Lock lock(mutex_);
  // Of another thread, or of the callback that called us.
  if (dispatching_) return 0;
  if (link_.connected()) {
    transmit();
    machine_.wants_bytes() ? read_all() : check_daemon(false);
  }
  struct Dispatching {
    Dispatching(EvsInstance& of, Lock& lock) : instance(of), held(lock) {
      instance.dispatching_ = true;
    }
    ~Dispatching() {
      if (!held.owns_lock()) held.lock();
      instance.dispatching_ = false;
      const bool more = instance.machine_.has_event() || instance.machine_.end().has_value();
      instance.link_.notify(more);
    }
    EvsInstance& instance;
    Lock& held;
  } dispatching(*this, lock);
  // What callbacks make come waits for the next time, or one might never return.
  const std::size_t there = machine_.events();
  const std::size_t wanted = max == 0 ? there : std::min<std::size_t>(there, max);
  int count = 0;
  while (machine_.has_event() && static_cast<std::size_t>(count) < wanted) {
    call(lock, machine_.take_event());
    ++count;
  }
  return count > 0 || machine_.has_event() ? count : error_of_end();
}

void EvsInstance::call(const protocol::EvsView& view) {
  if (options_.view == nullptr) return;
  const auto told = [](const std::vector<protocol::EvsProcess>& processes) {
    std::vector<lock_evs_process> all;
    for (const protocol::EvsProcess& one : processes) {
      all.push_back({{base::value(one.node.node), base::value(one.node.incarnation)},
                     one.pid,
                     one.name.c_str()});
    }
    return all;
  };
  const std::vector<lock_evs_process> members = told(view.members);
  const std::vector<lock_evs_process> left = told(view.left);
  const std::vector<lock_evs_process> joined = told(view.joined);
  lock_evs_view as_told{};
  std::memcpy(as_told.group.key, view.group.bytes.data(), sizeof as_told.group.key);
  as_told.ring = ring_of(view.ring);
  as_told.cause = static_cast<lock_evs_cause>(view.cause);
  as_told.members = members.data();
  as_told.members_len = members.size();
  as_told.left = left.data();
  as_told.left_len = left.size();
  as_told.joined = joined.data();
  as_told.joined_len = joined.size();
  std::vector<std::uint64_t> numbers;
  numbers.reserve(members.size() + left.size() + joined.size());
  for (const auto* list : {&view.members, &view.left, &view.joined}) {
    for (const protocol::EvsProcess& process : *list) numbers.push_back(process.number);
  }
  as_told.member_numbers = numbers.data();
  as_told.left_numbers = as_told.member_numbers + members.size();
  as_told.joined_numbers = as_told.left_numbers + left.size();
  for (std::size_t i = 0; i < left.size(); ++i) {
    if (view.left[i].is_self) as_told.self = &left[i];
  }
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (view.members[i].is_self) as_told.self = &members[i];
  }
  options_.view(handle_, &as_told, options_.arg);
}

// Without holding anything, so that a callback may call what it likes.
void EvsInstance::call(Lock& lock, EvsEvent&& event) {
  if (auto* configuration = std::get_if<protocol::EvsConfiguration>(&event)) {
    told_ = Told(std::move(*configuration));
    const lock_evs_configuration view = told_.view();
    lock.unlock();
    if (options_.configuration != nullptr) options_.configuration(handle_, &view, options_.arg);
  } else if (const auto* kept = std::get_if<KeptDelivery>(&event)) {
    const protocol::EvsDeliveryView* const delivery = &kept->view();
    // The daemon may also hold a message over from a ring that never settled.
    const bool is_transitional =
        told_.from.kind == protocol::EvsKind::transitional || delivery->ring != told_.from.ring;
    lock.unlock();
    static_assert(sizeof(lock_evs_group) == sizeof(base::GroupKey));
    lock_evs_delivery view{};
    view.sender = {base::value(delivery->sender.node), base::value(delivery->sender.incarnation)};
    view.ring = ring_of(delivery->ring);
    view.sequence = delivery->sequence;
    view.index = delivery->index;
    view.guarantee = static_cast<lock_evs_guarantee>(delivery->guarantee);
    view.groups = reinterpret_cast<const lock_evs_group*>(delivery->groups.data());
    view.groups_len = delivery->groups.size();
    view.message = delivery->payload.data();
    view.message_len = delivery->payload.size();
    view.transitional = is_transitional;
    if (options_.deliver != nullptr) options_.deliver(handle_, &view, options_.arg);
  } else if (const auto* view = std::get_if<protocol::EvsView>(&event)) {
    lock.unlock();
    call(*view);
  } else if (const auto* quorum = std::get_if<protocol::EvsQuorum>(&event)) {
    const lock_evs_ring ring = ring_of(quorum->ring);
    lock.unlock();
    if (options_.quorum != nullptr) {
      options_.quorum(handle_, &ring, quorum->quorate ? 1 : 0, options_.arg);
    }
  } else if (std::holds_alternative<EvsWritable>(event)) {
    lock.unlock();
    if (options_.writable != nullptr) options_.writable(handle_, options_.arg);
  } else {
    return;  // That the views of a ring are complete is not told here.
  }
  lock.lock();
}

int EvsInstance::ask(Lock& lock, const base::Result<std::uint32_t, EvsError>& query) {
  denial_advice_ = "";
  if (!query) return error_of(query.error());
  const base::Duration until = read_clocks().boot + options_.answer_timeout;
  const bool done =
      wait(lock, until, [&] { return machine_.answered(*query) || machine_.end().has_value(); });
  if (const auto denial = machine_.denial(*query)) {
    denial_advice_ = advice_of_denial(*denial);
    return error_of_denial(*denial);
  }
  if (machine_.answered(*query)) return 0;
  return done ? error_of_end() : LOCK_ERROR_DAEMON_GONE;
}

int EvsInstance::join(std::span<const base::GroupKey> groups) {
  Lock lock(mutex_);
  return ask(lock, machine_.join(groups));
}

int EvsInstance::leave(std::span<const base::GroupKey> groups) {
  Lock lock(mutex_);
  return ask(lock, machine_.leave(groups));
}

int EvsInstance::enter(const base::GroupKey& group, std::string name) {
  Lock lock(mutex_);
  if (!timer_ && !create_timer()) return LOCK_ERROR_SYSTEM;
  const auto pid = static_cast<std::uint32_t>(getpid());
  const int error = ask(lock, machine_.enter_as_instance({0, group, pid, std::move(name), ""}));
  // An entry without a reply may still take effect.
  if (!timer_at_ && (error == 0 || error == LOCK_ERROR_DAEMON_GONE)) {
    machine_.watch_daemon(read_clocks().boot, options_.answer_timeout);
    check_daemon(false);
    polling_.wake(link_);
  }
  return error;
}

int EvsInstance::exit(const base::GroupKey& group) {
  Lock lock(mutex_);
  return ask(lock, machine_.exit(group));
}

// `give` hands a message to the machine.
template <typename Give>
int EvsInstance::send(Give give) {
  Lock lock(mutex_);
  base::Result<void, EvsError> result = give();
  // The credit may have come already, behind events that are not too many.
  if (!result && result.error() == EvsError::try_again && machine_.wants_bytes()) {
    read_all();
    result = give();
  }
  if (!result) return error_of(result.error());
  transmit();
  polling_.wake(link_);
  return 0;
}

int EvsInstance::multicast(protocol::Guarantee guarantee, std::span<const base::GroupKey> groups,
                           base::Bytes payload) {
  return send([&] { return machine_.multicast(guarantee, groups, payload); });
}

int EvsInstance::multicast_joined(protocol::Guarantee guarantee, base::Bytes payload) {
  return send([&] { return machine_.multicast_joined(guarantee, payload); });
}

int EvsInstance::flush(std::optional<base::Duration> timeout) {
  Lock lock(mutex_);
  std::optional<base::Duration> until;
  if (timeout) until = read_clocks().boot + *timeout;
  const bool done = wait(lock, until, [this] {
    return machine_.all_taken() || machine_.end().has_value() || !machine_.wants_bytes();
  });
  if (machine_.all_taken()) return 0;
  if (machine_.end()) return error_of_end();
  return done ? LOCK_ERROR_TRY_AGAIN : LOCK_ERROR_TIMEOUT;
}

base::Processor EvsInstance::self() {
  Lock lock(mutex_);
  return machine_.self();
}

lock_evs_configuration EvsInstance::configuration() {
  Lock lock(mutex_);
  return told_.view();
}

std::string EvsInstance::advice() {
  Lock lock(mutex_);
  const std::optional<EvsEnd>& end = machine_.end();
  if (!end) return denial_advice_;
  if (end->why != EvsEnd::Why::disconnected || !end->advice.empty()) return end->advice;
  return "the connection was closed because lockd has stopped or, behind an agent, because the "
         "agent has stopped or left its node; connect again";
}

}  // namespace liblock
