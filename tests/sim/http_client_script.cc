// What the program behind a simulated HTTP client does, and what happens to it.
#include <algorithm>
#include <chrono>
#include <string>

#include "tests/sim/http_client.h"

namespace sim {

namespace {

using std::chrono::milliseconds;

constexpr std::size_t kHttpRequestsMax = 3;

dlm::Mode mode_of_lock(const HttpOperation& lock) {
  return lock.shared ? dlm::Mode::pr : dlm::Mode::ex;
}

}  // namespace

void HttpClient::schedule_step() {
  if (winding_down_ && !session_ && !is_opening_) return;
  host.run_at(host.now() + random_.between(milliseconds(2), milliseconds(40)), [this] {
    when_running([this] {
      step();
      send_due();
      schedule_step();
    });
  });
}

void HttpClient::schedule_fault() {
  const Duration at =
      host.now() + random_.between(Duration(0), 2 * options.http.client_fault_every);
  if (at >= options.faulty_time) return;
  host.run_at(at, [=, this] {
    schedule_fault();
    if (!session_ || at < paused_until_) return;
    if (random_.chance(1, 3)) {
      coverage.add("http.client_death");
      return drop_session();
    }
    // The hardest pause ends so close to the deadline that the renewal races with the expiry.
    coverage.add("http.client_pause");
    const Duration until = random_.chance(1, 2)
                               ? session_->deadline - random_.between(Duration(0), milliseconds(10))
                               : at + random_.between(Duration(0), 2 * session_->lease);
    paused_until_ = std::min(until, options.faulty_time);
  });
}

void HttpClient::step() {
  if (!session_) {
    if (!is_opening_ && !winding_down_) open();
    return;
  }
  if (winding_down_ ? session_->requests.empty() : random_.chance(1, 300)) return close();
  for (auto& [number, request] : session_->requests) {
    if (request.releasing) continue;
    if (request.token) use(request);
    // Such a holder blocks its waiters for ever if it misses the notification.
    const bool keeps = request.token && request.asked.notify && !request.wanted && !letting_go_ &&
                       (winding_down_ || !random_.chance(1, 30));
    if (host.now() >= request.release_at && !keeps) release(request);
  }
  if (winding_down_) return;
  while (session_->requests.size() < kHttpRequestsMax && random_.chance(1, 4)) ask();
  if (random_.chance(1, 50)) make_mistake();
}

bool HttpClient::waits() const {
  const auto is_waiting = [](const auto& one) { return !one.second.token; };
  return session_ && std::ranges::any_of(session_->requests, is_waiting);
}

// Native clients use all these names except "job", and their nodes cache those with "of".
HttpOperation HttpClient::draw_lock() {
  using Wait = HttpOperation::Wait;
  constexpr const char* kNames[] = {"a", "b", "c", "job"};
  HttpOperation lock{.lock = base::RequestId{++session_->last_number},
                     .lockspace = "default",
                     .resource = kNames[random_.below(std::size(kNames))]};
  if (random_.chance(1, 5)) lock.wait = Wait::only_try;
  if (options.traffic.slots && random_.chance(1, 4)) {
    lock.resource = "slots";
    lock.slots = static_cast<std::uint16_t>(2 + random_.below(2));
    return lock;
  }
  if (options.traffic.own && random_.chance(1, 4)) {
    lock.resource = "of " + std::to_string(random_.below(options.nodes));
    if (options.traffic.alone) lock.resource += "." + std::to_string(random_.below(2));
  } else if (options.traffic.lockspaces && random_.chance(1, 6)) {
    lock.lockspace = "team";
    lock.resource = "t";
  }
  if (random_.chance(1, 4)) lock.wait = Wait::once;
  lock.shared = lock.wait != Wait::once && random_.chance(1, 3);
  lock.notify = random_.chance(1, 3);
  // A campaign is an exclusive lock with a value.
  if (uses_batches_ && !lock.shared && lock.wait != Wait::once && session_->last_number % 3 == 0) {
    lock.kind = HttpOperation::Kind::campaign;
    lock.value = caller_;
    coverage.add("http.campaigns");
  }
  return lock;
}

void HttpClient::ask() {
  const HttpOperation lock = draw_lock();
  const Duration patience = milliseconds(random_.chance(1, 2) ? 30 : 800);
  // The request has no owner, so a deadlock of transactions that passes through it is not detected.
  const bool is_patient = random_.chance(1, 2) && !options.traffic.transactions;
  const Duration release_at =
      is_patient ? Duration::max() : host.now() + random_.between(Duration(0), patience);
  const Request& request = session_->requests[lock.lock] = {lock, lock, release_at};
  dlm::LockFlags flags = lock.notify ? base::lock_flag::notify : 0;
  if (lock.wait != HttpOperation::Wait::queue) flags |= base::lock_flag::no_queue;
  checker.client_asks(session_->key.session, lock);
  locks.client_asks(
      host.now(), name_of(request),
      {lock.resource, mode_of_lock(lock), flags, {}, lock.lock, 1, lock.slots, lock.lockspace});
}

// The table refuses a minimum hold unless the lock is exclusive.
void HttpClient::begin_work(Request& request) {
  use(request);
  request.release_at = host.now();
  if (winding_down_) return;
  const Duration longest = random_.chance(1, 10) ? 2 * options.lease : milliseconds(100);
  request.release_at += random_.between(Duration(0), longest);
  if (!options.traffic.holds || request.unanswered || !random_.chance(1, 4)) return;
  const auto length = static_cast<std::uint32_t>(1 + random_.below(300));
  request.unanswered = {
      .kind = HttpOperation::Kind::keep, .lock = request.asked.lock, .at_least_ms = length};
  // Good clocks drift by less than one percent.
  const Duration least =
      options.traffic.good_clocks ? Duration(milliseconds(length)) * 99 / 100 : Duration(0);
  locks.client_keeps(name_of(request), request.asked.lock, host.now() + least);
}

// Tokens cannot tell which holders of a semaphore may use a resource.
void HttpClient::use(const Request& request) {
  const HttpOperation& lock = request.asked;
  if (lock.slots != 0) return;
  const bool accepted = resources_.access(lock.resource, !lock.shared, *request.token);
  locks.access(host.now(), lock.resource, name_of(request), mode_of_lock(lock), *request.token,
               accepted);
}

void HttpClient::release(Request& request) {
  request.releasing = true;
  request.unanswered = {HttpOperation::Kind::release, request.asked.lock};
  checker.client_releases(name_of(request));
  locks.client_releases(host.now(), name_of(request));
}

// If the request is lost, the session expires.
void HttpClient::close() {
  locks.client_closed(host.now(), session_->key.session);
  send_and_forget({caller_, gateway::CloseSession{session_->key}});
  drop_session();
}

// A number is reused for another lock, or a call has a wrong secret or another caller.
void HttpClient::make_mistake() {
  if (session_->requests.empty()) return;
  const Request& request = session_->requests.begin()->second;
  gateway::Operate batch = new_batch();
  if (request.has_result && !request.releasing && random_.chance(1, 2)) {
    HttpOperation other = request.asked;
    other.resource = "another";
    batch.operations = {other};
    return send_and_forget({caller_, batch});
  }
  const bool has_secret = random_.chance(1, 2);
  if (!has_secret) batch.key.secret[random_.below(batch.key.secret.size())] ^= std::byte{1};
  batch.operations = {HttpOperation{HttpOperation::Kind::release, request.asked.lock}};
  const gateway::SessionCall calls[] = {batch, gateway::RenewSession{batch.key},
                                        gateway::CloseSession{batch.key}};
  send_and_forget({has_secret ? "other" : caller_, calls[random_.below(std::size(calls))], true});
}

}  // namespace sim
