#include "liblock/evs/member_driver.h"

#include <liblock/lock.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <climits>
#include <condition_variable>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>

#include "base/os/note_file.h"
#include "liblock/api/clocks.h"
#include "liblock/api/default_label.h"
#include "liblock/api/defaults.h"
#include "liblock/api/owner.h"
#include "liblock/api/quiet_thread.h"
#include "liblock/evs/member_errors.h"
#include "liblock/evs/member_socket.h"

namespace liblock {
namespace {

// The notes whose locks show a restarted daemon that this copy still exists (group-grants.md).
class CopyNotes {
 public:
  // A note for which there is no room stays unreceived, and then proves nothing.
  void take(Descriptor file, std::uint64_t copy) {
    const auto note = base::read_note(file.get());
    struct stat given {};
    if (!note || base::value(note->name.session) != copy || fstat(file.get(), &given) != 0) return;
    Descriptor* place = nullptr;
    for (Descriptor& held : files_) {
      struct stat status {};
      if (!held || fstat(held.get(), &status) != 0 || status.st_nlink == 0) {
        place = &held;
      } else if (status.st_dev == given.st_dev && status.st_ino == given.st_ino) {
        base::write_note_state(held.get(), base::NoteState::received);
        return;
      }
    }
    if (place == nullptr) return;
    *place = std::move(file);
    base::write_note_state(place->get(), base::NoteState::received);
  }

  void stop() {
    for (Descriptor& held : files_) {
      const Descriptor file = std::move(held);
      if (file) base::write_note_state(file.get(), base::NoteState::stopped);
    }
  }

  void close_in_child() {
    for (Descriptor& held : files_) held.close();
  }

 private:
  // There is a place for each socket path. The size is fixed, because a forked child reads this.
  std::vector<Descriptor> files_ = std::vector<Descriptor>(8);
};

std::optional<std::uint64_t> draw_copy_number() {
  std::uint64_t number = 0;
  while (number == 0) {
    const auto random = draw_instance();
    if (!random) return std::nullopt;
    static_assert(sizeof *random >= sizeof number);
    std::memcpy(&number, &*random, sizeof number);
  }
  return number;
}

// Returns false if the variable is invalid.
bool read_give_up_variable(group::MemberConfig& config) {
  const char* variable = std::getenv("LIBLOCK_GIVE_UP_AFTER_MS");
  const std::string_view text = variable == nullptr ? "" : variable;
  if (text.empty()) return true;
  int milliseconds = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), milliseconds);
  if (error != std::errc() || end != text.data() + text.size() || milliseconds < 0) return false;
  if (milliseconds > 0) config.give_up_after = std::chrono::milliseconds(milliseconds);
  return true;
}

}  // namespace

// Only the background thread connects, reads and disconnects. The program's threads write to the
// socket themselves, so an ordinary send or poll wakes no other thread.
class MemberDriver::Impl {
 public:
  using Lock = std::unique_lock<std::mutex>;

  // What the background thread waits for.
  struct Interest {
    short events = 0;
    base::Duration until = base::Duration::max();
  };

  Impl(MemberOptions options, group::ConnectionConfig entry, std::vector<std::string> paths)
      : on_change(std::move(options.on_change)),
        config(std::move(entry)),
        socket(std::move(paths)),
        member(options.config) {}

  static base::Duration now() { return base::read_clock(CLOCK_BOOTTIME); }

  void run();
  void turn();
  void connect(base::Duration time);
  void await_input(Lock& lock);
  void publish(Lock& lock);

  void pump(base::Duration time);
  void after_call(base::Duration time);
  void wake_thread();
  void update_descriptor();
  void end_with(MemberError error);
  Interest interest() const;
  MemberEvent annotate(group::Event event);

  bool has_ended() const { return stopped || member.end(); }
  bool reports_room() const { return wants_room && !has_ended() && member.is_writable(); }
  bool is_ready() const { return member.has_event() || reports_room() || has_ended(); }
  MemberError end_error() const {
    if (stopped) return *stopped;
    if (member.end() == group::Error::disconnected) return failure;
    MemberError error = member_error(*member.end());
    if (member.end() == group::Error::no_grant && !member.refusal().empty())
      error.advice += "; " + member.refusal();
    return error;
  }

  template <typename Done>
  static bool await(std::condition_variable& changed, Lock& lock, Wait wait, Done done) {
    if (wait == kNoWait) return done();
    if (wait) return changed.wait_for(lock, *wait, done);
    changed.wait(lock, done);
    return true;
  }

  // Returns the error of a call that the program will repeat after on_change.
  auto postpone(MemberError error) {
    has_postponed = true;
    return base::error(std::move(error));
  }

  template <typename Copy>
  MemberResult<std::size_t> copy_state(Wait wait, Copy copy) {
    Lock lock(mutex);
    base::Result<std::size_t, group::Error> copied;
    base::Duration time{};
    const bool is_done = await(progressed, lock, wait, [&] {
      time = now();
      copied = stopped ? base::error(group::Error::transfer_ended) : copy(time);
      return copied || copied.error() != group::Error::try_again;
    });
    if (!is_done) return postpone(member_error(group::Error::try_again));
    if (!copied) return base::error(member_error(copied.error()));
    after_call(time);
    return *copied;
  }

  // Applies a rare input, which may concern any waiting call.
  template <typename Change>
  void apply(Change change) {
    const Lock lock(mutex);
    if (stopped) return;
    change();
    after_call(now());
    wake_thread();
    progressed.notify_all();
  }

  const Owner owner;
  const std::function<void()> on_change;
  Descriptor wake_fd{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::thread thread;
  std::mutex join_mutex;
  std::atomic<bool> is_leaving = false;

  std::mutex mutex;                      // It guards everything below.
  std::condition_variable became_ready;  // poll_event() waits for this.
  std::condition_variable progressed;    // All other calls wait for this.
  group::ConnectionConfig config;
  MemberSocket socket;
  CopyNotes notes;
  group::Member member;
  std::optional<group::Connection> connection;
  std::optional<base::Duration> reconnect_at;  // The daemon's backlog was full.
  const base::Duration enter_by = now() + config.answer_timeout;

  std::optional<Interest> awaited;  // This is empty if the thread will take another turn anyway.
  Descriptor ready_fd;
  bool is_signalled = false;
  bool has_postponed = true;
  bool wants_room = false;

  std::optional<group::MemberId> self;
  bool is_quorate = false;  // This describes the last view that was polled.

  // These explain the last failed connection, and the last one with which the member had entered.
  MemberError failure = member_error(group::Error::disconnected);
  MemberError loss = failure;
  std::optional<MemberError> stopped;  // Once this is set, the member receives no more input.
};

// ---- The background thread ----

void MemberDriver::Impl::run() {
  Lock lock(mutex);
  try {
    while (!stopped) {
      turn();
      if (has_ended()) break;
      await_input(lock);
    }
  } catch (const std::exception&) {
    if (!lock.owns_lock()) lock.lock();
    connection.reset();
    stopped = resource_error();
  }
  connection.reset();
  notes.stop();
  socket.disconnect();
  publish(lock);
}

void MemberDriver::Impl::turn() {
  const base::Duration time = now();
  socket.flush();
  pump(time);
  if (connection && connection->end()) {
    // Without the final Close, the daemon would take the end of file for the end of this copy.
    socket.write(connection->poll_transmit());
    connection.reset();
    socket.abandon();
  }
  if (!self && time >= enter_by) {
    end_with({LOCK_ERROR_DAEMON_GONE,
              "the daemon did not admit this member in time; check \"lockctl status\", and enter "
              "the group again"});
  }
  if (has_ended()) return;
  member.handle_timeout(time);
  if (reconnect_at || member.poll_connect(time)) connect(time);
  pump(time);
}

void MemberDriver::Impl::connect(base::Duration time) {
  reconnect_at.reset();
  const auto instance = draw_instance();
  if (!instance) return end_with(resource_error());
  if (const auto connected = socket.connect()) {
    config.instance = *instance;
    config.role = member.role();
    ++config.copy.connection;
    connection.emplace(read_clocks(), config);
  } else if (connected.error() == EAGAIN) {
    reconnect_at = time + std::chrono::milliseconds(20);
  } else {
    failure = connect_error(connected.error(), socket.last_path());
    member.handle_disconnected(time);
  }
}

void MemberDriver::Impl::await_input(Lock& lock) {
  const Interest wanted = interest();
  awaited = wanted;
  publish(lock);
  // A closed socket would be reported even without any requested events.
  std::array<pollfd, 2 + MemberSocket::kAbandonedMax> fds{
      {{wake_fd.get(), POLLIN, 0}, {wanted.events == 0 ? -1 : socket.fd(), wanted.events, 0}}};
  nfds_t used = 2;
  for (const int fd : socket.abandoned_fds()) fds[used++] = {fd, POLLOUT, 0};
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(wanted.until - now());
  ::poll(fds.data(), used, static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, INT_MAX)));
  eventfd_t count = 0;
  if (fds[0].revents != 0) eventfd_read(wake_fd.get(), &count);
  MemberSocket::Input input;
  if ((wanted.events & POLLIN) != 0 && (fds[1].revents & ~POLLOUT) != 0) input = socket.read();
  lock.lock();
  awaited.reset();
  if (input.trays) connection->attach(std::move(input.trays));
  if (input.note) notes.take(std::move(input.note), config.copy.number);
  if (!input.bytes.empty()) connection->handle_bytes(input.bytes);
  if (input.has_ended) connection->handle_disconnected();
}

// Releases the mutex, and then wakes the program's threads.
void MemberDriver::Impl::publish(Lock& lock) {
  update_descriptor();
  const bool has_result = is_ready();
  const bool has_news = std::exchange(has_postponed, false) || has_result;
  lock.unlock();
  if (has_result) became_ready.notify_all();
  progressed.notify_all();
  if (has_news && on_change) on_change();
}

// ---- Any thread, with the mutex held ----

void MemberDriver::Impl::pump(base::Duration time) {
  if (!connection || has_ended()) return;
  // A joiner's program receives the first view only after the state.
  while (auto event = self || has_ended() ? std::nullopt : connection->poll_event()) {
    if (const auto* view = std::get_if<group::ViewPtr>(&*event)) {
      self = (*view)->self;
      has_postponed = true;
    }
    member.handle(time, std::move(*event));
  }
  connection->pump(time, member);
  socket.write(connection->poll_transmit());
  if (!connection->end()) return;
  failure = member_error(*connection->end());
  if (connection->has_entered()) loss = failure;
}

void MemberDriver::Impl::after_call(base::Duration time) {
  const bool was_ready = is_ready();
  // The connection may hold events that a blocked reader or writer is waiting for.
  if (connection && awaited && (awaited->events & POLLIN) == 0 && member.wants_stream())
    wake_thread();
  pump(time);
  update_descriptor();
  if (is_ready()) became_ready.notify_all();
  if (!awaited) return;
  const Interest wanted = interest();
  const bool needs_more = (wanted.events & ~awaited->events) != 0 || wanted.until < awaited->until;
  if (needs_more || (is_ready() && !was_ready)) wake_thread();
}

void MemberDriver::Impl::wake_thread() {
  if (std::exchange(awaited, std::nullopt)) eventfd_write(wake_fd.get(), 1);
}

void MemberDriver::Impl::update_descriptor() {
  if (!ready_fd || is_signalled == is_ready()) return;
  is_signalled = !is_signalled;
  eventfd_t count = 0;
  is_signalled ? eventfd_write(ready_fd.get(), 1) : eventfd_read(ready_fd.get(), &count);
}

// The program can still poll the remaining events, including the unknown outcomes.
void MemberDriver::Impl::end_with(MemberError error) {
  if (has_ended()) return;
  failure = std::move(error);
  member.handle_disconnected(now(), false);
}

MemberDriver::Impl::Interest MemberDriver::Impl::interest() const {
  if (has_ended() || (connection && connection->end())) return {0, base::Duration::zero()};
  Interest wanted;
  if (connection && member.wants_stream()) wanted.events |= POLLIN;
  if (socket.unwritten_bytes() > 0) wanted.events |= POLLOUT;
  if (!self) wanted.until = enter_by;
  for (const auto& time :
       {member.next_timeout(), connection ? connection->next_timeout() : reconnect_at}) {
    if (time) wanted.until = std::min(wanted.until, *time);
  }
  return wanted;
}

MemberEvent MemberDriver::Impl::annotate(group::Event event) {
  MemberEvent result;
  if (const auto* message = std::get_if<group::Message>(&event)) {
    result.confirmed = message->safe && !message->transitional && !message->direct && is_quorate &&
                       (config.copy.number != 0 || message->may_confirm);
  } else if (const auto* view = std::get_if<group::ViewPtr>(&event)) {
    self = (*view)->self;
    is_quorate = (*view)->quorate;
  } else if (const auto* failed = std::get_if<group::SaveFailed>(&event)) {
    result.problem = member_error(failed->why);
  } else if (std::holds_alternative<group::Disconnected>(event)) {
    result.problem = loss;
  }
  result.event = std::move(event);
  return result;
}

// ---- The program ----

MemberResult<std::shared_ptr<MemberDriver>> MemberDriver::start(MemberOptions options) {
  const auto invalid = [](const char* advice) {
    return base::error(MemberError{LOCK_ERROR_INVALID, advice});
  };
  group::ConnectionConfig config;
  const std::size_t group_bytes = options.group == nullptr ? 0 : std::strlen(options.group);
  if (group_bytes == 0 || group_bytes > config.group.bytes.size())
    return invalid("the name of a group must have 1 to 32 bytes");
  if (options.name != nullptr && std::strlen(options.name) > protocol::kProcessNameBytesMax)
    return invalid("the name of a member can have at most 64 bytes");
  if (std::min(options.answer_timeout, options.config.timeout) <= base::Duration::zero())
    return invalid("a member's time-outs must be positive");
  if (options.config.has_rank && !options.config.has_state)
    return invalid("a member with a rank function also needs save and load functions");
  if (options.config.is_stored && !options.config.has_rank)
    return invalid("a member with a stored state needs save, load and rank functions");
  if (const auto patience = options.config.give_up_after) {
    if (*patience <= base::Duration::zero())
      return invalid("the time after which a member gives up absent copies must be positive");
    if (!options.config.has_state)
      return invalid("a member that gives up absent copies needs save and load functions");
  } else if (options.config.has_state && !read_give_up_variable(options.config)) {
    return invalid(
        "LIBLOCK_GIVE_UP_AFTER_MS must be a number of milliseconds from 0 to 2147483647");
  }
  auto paths = socket_paths(options.socket_path);
  if (!paths || paths->empty())
    return invalid("specify 1 to 8 socket paths of at most 107 bytes each");
  std::memcpy(config.group.bytes.data(), options.group, group_bytes);
  config.command = options.command != nullptr ? options.command : default_label();
  config.name = options.name != nullptr ? options.name : program_invocation_short_name;
  config.pid = static_cast<std::uint32_t>(getpid());
  config.answer_timeout = options.answer_timeout;
  const auto copy = options.config.has_state ? draw_copy_number() : std::uint64_t{0};
  if (!copy) return base::error(resource_error());
  config.copy = base::CopyId{*copy, 0, options.config.rejoins};
  try {
    std::shared_ptr<MemberDriver> driver(new MemberDriver(
        std::make_unique<Impl>(std::move(options), std::move(config), std::move(*paths))));
    Impl& impl = *driver->impl_;
    if (!impl.wake_fd) return base::error(resource_error());
    impl.thread = quiet_thread([&impl] { impl.run(); });
    return driver;
  } catch (const std::exception&) {
    return base::error(resource_error());
  }
}

MemberDriver::MemberDriver(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

MemberDriver::~MemberDriver() {
  close();
  // A child has no background thread, and its copy of the state may be in the middle of a change.
  if (forked()) std::ignore = impl_.release();
}

MemberResult<group::MemberId> MemberDriver::self(Wait wait) {
  Impl::Lock lock(impl_->mutex);
  if (!Impl::await(impl_->progressed, lock, wait,
                   [&] { return impl_->self || impl_->has_ended(); }))
    return impl_->postpone({LOCK_ERROR_TRY_AGAIN, "the member is still entering; try again"});
  if (!impl_->self) return base::error(impl_->end_error());
  return *impl_->self;
}

MemberResult<MemberEvent> MemberDriver::poll_event(Wait wait) {
  Impl& impl = *impl_;
  Impl::Lock lock(impl.mutex);
  const base::Duration began = wait && wait != kNoWait ? Impl::now() : base::Duration::zero();
  Wait left = wait;
  while (Impl::await(impl.became_ready, lock, left, [&] { return impl.is_ready(); })) {
    if (impl.reports_room()) {
      impl.wants_room = false;
      impl.update_descriptor();
      return MemberEvent{};
    }
    if (impl.stopped || !impl.member.has_event()) return base::error(impl.end_error());
    const base::Duration time = Impl::now();
    if (auto polled = impl.member.poll_event(time)) {
      MemberEvent event = impl.annotate(std::move(*polled));
      impl.after_call(time);
      return event;
    }
    impl.after_call(time);
    if (wait) left = std::max(*wait - (time - began), base::Duration::zero());
  }
  return base::error(MemberError{LOCK_ERROR_TRY_AGAIN, "no event yet"});
}

MemberResult<int> MemberDriver::poll_fd() {
  const Impl::Lock lock(impl_->mutex);
  if (!impl_->ready_fd) impl_->ready_fd = Descriptor(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!impl_->ready_fd) return base::error(resource_error());
  impl_->update_descriptor();
  return impl_->ready_fd.get();
}

MemberResult<std::uint64_t> MemberDriver::send(base::Bytes payload, bool safe,
                                               std::optional<group::MemberId> to) {
  const Impl::Lock lock(impl_->mutex);
  if (impl_->has_ended()) return base::error(impl_->end_error());
  const auto number = impl_->member.send(payload, safe, to);
  if (number) {
    impl_->after_call(Impl::now());
    return *number;
  }
  if (number.error() != group::Error::try_again) return base::error(member_error(number.error()));
  impl_->wants_room = true;
  return impl_->postpone(member_error(number.error()));
}

MemberResult<std::size_t> MemberDriver::write_state(group::TaskId task, base::Bytes bytes,
                                                    Wait wait) {
  return impl_->copy_state(
      wait, [&](base::Duration time) { return impl_->member.write_state(time, task, bytes); });
}

MemberResult<std::size_t> MemberDriver::read_state(group::TaskId task, std::span<std::byte> buffer,
                                                   Wait wait) {
  return impl_->copy_state(
      wait, [&](base::Duration time) { return impl_->member.read_state(time, task, buffer); });
}

void MemberDriver::finish_save(group::TaskId task, bool ok) {
  impl_->apply([&] { impl_->member.finish_save(Impl::now(), task, ok); });
}

void MemberDriver::finish_load(group::TaskId task, bool ok) {
  impl_->apply([&] { impl_->member.finish_load(Impl::now(), task, ok); });
}

void MemberDriver::finish_rank(group::TaskId task, std::optional<std::uint64_t> rank) {
  impl_->apply([&] {
    if (rank) return impl_->member.set_rank(Impl::now(), task, *rank);
    impl_->end_with({LOCK_ERROR_TRANSFER,
                     "the rank function has failed; correct it, and enter the group again"});
  });
}

MemberResult<void> MemberDriver::leave(Wait wait) {
  Impl& impl = *impl_;
  // A repeated call must not wake the thread, because on_change would then cause the next one.
  if (!impl.is_leaving.exchange(true)) {
    impl.apply([&] {
      impl.wants_room = false;
      impl.member.leave();
    });
  }
  Impl::Lock lock(impl.mutex);
  if (!Impl::await(impl.progressed, lock, wait, [&] { return impl.has_ended(); })) {
    return base::error(MemberError{
        LOCK_ERROR_TIMEOUT, impl.member.is_donating()
                                ? "the member has not left yet, because it is still passing its "
                                  "state to another; wait longer"
                                : "the member has not left yet, so its last messages may not have "
                                  "been ordered; wait longer, or treat their outcome as unknown"});
  }
  if (impl.member.end() != group::Error::left) return base::error(impl.end_error());
  return {};
}

bool MemberDriver::is_donating() {
  const Impl::Lock lock(impl_->mutex);
  return !impl_->has_ended() && impl_->member.is_donating();
}

void MemberDriver::close() {
  Impl& impl = *impl_;
  if (forked()) {
    impl.socket.close_in_child();
    impl.notes.close_in_child();
    impl.wake_fd.close();
    impl.ready_fd.close();
    return;
  }
  impl.apply([&] {
    impl.stopped = {LOCK_ERROR_NOT_JOINED, "this member has been closed; enter the group again"};
  });
  const Impl::Lock lock(impl.join_mutex);
  if (impl.thread.joinable()) impl.thread.join();
}

std::size_t MemberDriver::buffered_bytes() {
  const Impl::Lock lock(impl_->mutex);
  return impl_->member.buffered_bytes() + impl_->socket.unwritten_bytes();
}

bool MemberDriver::forked() const {
  return !impl_->owner.asks();
}

}  // namespace liblock
