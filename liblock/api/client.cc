#include "liblock/api/client.h"

#include <algorithm>
#include <cerrno>
#include <new>
#include <utility>

#include "base/os/shared_memory.h"
#include "liblock/api/clocks.h"
#include "liblock/api/error.h"

namespace liblock {
namespace {

ClientConfig machine_config(const ClientOptions& options, const protocol::Instance& instance) {
  ClientConfig config;
  config.instance = instance;
  config.command = options.command;
  config.query_only = options.query_only;
  config.under_rights = options.under_rights;
  config.borrows = true;
  config.lease = options.lease;
  config.silence_max = options.silence_max;
  return config;
}

}  // namespace

Client::Client(lock_client* handle, ClientOptions options, protocol::Instance instance)
    : handle_(handle), options_(std::move(options)), machine_(machine_config(options_, instance)) {}

bool Client::forked() const {
  return !owner_.asks();
}

// ---- Calls of the program ----

Client::Call::Call(Client& client) : Lock(client.mutex_), client_(client) {
  client_.machine_.begin_call(read_clocks());
}

Client::Call::~Call() {
  if (!owns_lock()) lock();
  client_.machine_.end_call(read_clocks());
  client_.note_turn();
}

// ---- Turning the machine ----

bool Client::wait(Lock& lock, std::optional<Duration> until, const std::function<bool()>& done) {
  finish_turn();  // What we are to wait for has to be asked.
  const auto turn = [this] {
    work();
    set_signs();
  };
  return polling_.wait(
      lock, link_, until, turn, [this] { return machine_.next_timeout(); }, done);
}

void Client::work() {
  if (link_.connected()) {
    link_.write_rest();
    read_all();
  }
  machine_.handle_timeout(read_clocks());
  connect_if_wanted();
  pass_on();
}

// A program that takes lent locks all the time never waits, and has its lease kept all the same.
void Client::work_if_due(Instant now) {
  const std::optional<Duration> next = machine_.next_timeout();
  if (next && *next <= now.boot && !polling_.active()) work();
}

// A program that was stopped past its deadline may have an unread notice of a revocation. The
// notice can be matched to a lost lock only until that lock is released.
void Client::read_if_lost(const lock_grant& grant) {
  if (machine_.valid_for(read_clocks(), RequestId{grant.id}) == Duration::zero()) work();
}

void Client::read_all() {
  for (int i = 0; i < Link::kReadsMax; ++i) {
    const std::optional<base::Bytes> bytes = link_.read();
    const Instant now = read_clocks();  // After the read, so that late bytes are seen to be late.
    if (!bytes) {
      link_.disconnect();
      machine_.handle_disconnected(now);
      return;
    }
    if (Descriptor passed = link_.take_descriptor()) {
      if (auto page = base::map_shared_memory(passed.get())) {
        machine_.attach(protocol::places_in(std::move(page)));
      } else {
        notes_.take(std::move(passed), machine_);
      }
    }
    if (!bytes->empty()) machine_.handle_bytes(now, *bytes);
    something_read_ = something_read_ || !bytes->empty();
    if (bytes->size() < Link::kReadBytes) return;
  }
}

void Client::connect_if_wanted() {
  if (link_.connected() && !machine_.wants_connection()) {
    link_.disconnect();
    machine_.handle_disconnected(read_clocks());
  }
  if (link_.connected() || !machine_.wants_connection()) return;
  const auto connected = link_.connect(options_.socket_paths);
  connect_errno_ = connected ? 0 : connected.error();
  if (connected) {
    if (share_socket_) share_socket_(link_.socket());
    machine_.handle_connected(read_clocks(), link_.pid_seen_by_peer());
  } else {
    machine_.handle_disconnected(read_clocks());
  }
}

void Client::finish_turn() {
  pass_on();
  set_signs();
}

// What the program's descriptors show.
void Client::set_signs() {
  if (dispatching_ == 0) link_.notify(!due_.empty());
  if (!alarm_.watched()) return;
  const Instant now = read_clocks();
  alarm_.set(now.boot, machine_.held_for(now));
}

// Sends what the machine wants to send, and tells what it has to tell. A thread that polls
// meanwhile is woken if anything happened, or was read: it waits for what was there before, and
// perhaps for just these bytes.
void Client::pass_on() {
  bool happened = std::exchange(something_read_, false);
  notes_.write_updates(machine_);
  while (auto bytes = machine_.poll_transmit()) {
    link_.write(*bytes);
    happened = true;
  }
  while (auto event = machine_.poll_event()) {
    std::visit([this](const auto& what) { on(what); }, *event);
    happened = true;
  }
  if (!happened) return;
  polling_.wake_all(link_);
}

// ---- Calls ----

int Client::connect() {
  Call lock(*this);
  if (!link_.create()) return LOCK_ERROR_SYSTEM;
  bool refused_connection = false;
  const bool done = wait(lock, read_clocks().boot + options_.answer_timeout, [&] {
    // A full backlog is a busy daemon, not an absent one.
    refused_connection = connect_errno_ != 0 && connect_errno_ != EAGAIN;
    const bool no_quorum = options_.quorum_now && machine_.heard() && !machine_.primary();
    return machine_.ready() || refused_ != 0 || refused_connection || no_quorum;
  });
  if (machine_.ready()) return 0;
  if (refused_ != 0) return refused_;
  if (done && refused_connection) return error_of_connect(connect_errno_);
  return unavailable();
}

void Client::close(std::optional<base::NoteState> statement) {
  if (!forked()) {
    Lock lock(mutex_);
    await_releases(lock);
    wake();
    renewal_.stop(lock);
    machine_.close(read_clocks());
    if (statement) machine_.notes().declare(*statement);
    notes_.write_updates(machine_);
    while (auto bytes = machine_.poll_transmit()) link_.write(*bytes);
  }
  link_ = Link();
}

void Client::withhold_exit() {
  const Lock lock(mutex_);
  machine_.notes().withhold_exit();
  notes_.write_updates(machine_);
}

void Client::declare_job_ended() {
  const Lock lock(mutex_);
  machine_.notes().declare(base::NoteState::job_ended);
  notes_.write_updates(machine_);
}

// Only this client can repeat a release that an outage has dropped.
void Client::await_releases(Lock& lock) {
  const auto confirmed = [this] {
    return std::ranges::none_of(waiters_, [](const auto& one) { return one.second.delays_close; });
  };
  if (!confirmed()) wait(lock, after(options_.answer_timeout), confirmed);
}

bool Client::is_release_sent(const lock_grant& grant) {
  const Lock lock(mutex_);
  return may_confirm_later(grant);
}

// The machine sends at most protocol::kInFlightMax requests before it needs an answer.
bool Client::may_confirm_later(const lock_grant& grant) const {
  return machine_.settled() && machine_.primary() && !link_.awaited().writable &&
         !hot_.is_hot(RequestId{grant.id});
}

// For calls that are made very often and never wait: one reading of the clocks serves all of it.
Instant Client::count_short_call() {
  const Instant now = read_clocks();
  machine_.begin_call(now);
  machine_.end_call(now);
  return now;
}

// Asked before each effect, so it does no more than it must.
Duration Client::valid_for(const lock_grant& grant) {
  Lock lock(mutex_);
  Instant now;
  try {
    now = count_short_call();
    if (machine_.has_news()) finish_turn();
  } catch (const std::bad_alloc&) {
    now = read_clocks();  // The result does not depend on the news, which a later turn delivers.
  }
  return machine_.valid_for(now, RequestId{grant.id});
}

lock_health_state Client::health(const lock_grant& grant) {
  Call lock(*this);
  const Instant now = read_clocks();
  if (machine_.valid_for(now, RequestId{grant.id}) == Duration::zero()) return LOCK_HEALTH_LOST;
  return machine_.in_jeopardy(now) ? LOCK_HEALTH_JEOPARDY : LOCK_HEALTH_HELD;
}

std::optional<Duration> Client::timeout() {
  Lock lock(mutex_);
  const Instant now = count_short_call();
  note_turn();
  if (!due_.empty()) return Duration::zero();
  const std::optional<Duration> next = machine_.next_timeout();
  if (!next) return std::nullopt;
  return std::max(*next - now.boot, Duration::zero());
}

lock_client_state Client::state() {
  Call lock(*this);
  if (!machine_.heard()) return LOCK_STATE_CONNECTING;
  return machine_.open() && machine_.primary() ? LOCK_STATE_READY : LOCK_STATE_NOT_QUORATE;
}

bool Client::is_queued(std::uint64_t request) {
  Call lock(*this);
  return machine_.is_queued(read_clocks(), RequestId{request});
}

std::optional<protocol::SessionId> Client::session() {
  Call lock(*this);
  return machine_.session();
}

int Client::share_sockets(std::function<void(int)> share) {
  Call lock(*this);
  share_socket_ = std::move(share);
  return link_.socket();
}

int Client::refuse(int error, std::string advice) {
  Call lock(*this);
  advice_ = std::move(advice);
  return error;
}

std::string Client::advice() {
  Call lock(*this);
  return advice_;
}

DeadlockSteps Client::deadlock(std::uint64_t lock) {
  Call guard(*this);
  const DeadlockSteps* steps = deadlocks_.find(lock);
  return steps == nullptr ? DeadlockSteps{} : *steps;
}

base::Result<protocol::Response, int> Client::query(protocol::Request question, Timeout timeout) {
  Call lock(*this);
  const auto asked = machine_.query(read_clocks(), std::move(question));
  if (!asked) return base::error(error_of(asked.error()));
  const std::uint32_t id = *asked;
  answers_[id];
  wait(lock, read_clocks().boot + timeout.value_or(options_.answer_timeout),
       [&] { return answers_[id].has_value() || disabled_ != 0; });
  const std::optional<protocol::Response> answer = std::move(answers_[id]);
  answers_.erase(id);
  if (answer) return *answer;
  machine_.forget_query(read_clocks(), id);
  finish_turn();
  return base::error(disabled_ != 0 ? disabled_ : LOCK_ERROR_DAEMON_GONE);
}

int Client::error_of(CallError error) const {
  switch (error) {
    case CallError::invalid:
      return LOCK_ERROR_INVALID;
    case CallError::limit:
      return LOCK_ERROR_LIMIT;
    case CallError::not_held:
      return LOCK_ERROR_NOT_HELD;
    case CallError::not_found:
      return LOCK_ERROR_NOT_FOUND;
    case CallError::lost:
      return LOCK_ERROR_LOST;
    case CallError::in_progress:
      return LOCK_ERROR_IN_PROGRESS;
    case CallError::disabled:
      break;
  }
  return disabled_;
}

// What stands in the way of an answer.
int Client::unavailable() const {
  if (disabled_ != 0) return disabled_;
  return machine_.heard() && !machine_.primary() ? LOCK_ERROR_NOT_QUORATE : LOCK_ERROR_DAEMON_GONE;
}

}  // namespace liblock
