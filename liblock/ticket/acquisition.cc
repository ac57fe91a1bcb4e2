#include "liblock/ticket/acquisition.h"

#include <algorithm>
#include <array>
#include <utility>

#include "liblock/api/handle.h"

namespace liblock::ticket {
namespace {

std::string revocation_of(lock_client* client, const lock_grant& grant) {
  std::array<char, 256> text{};
  lock_revocation(client, &grant, text.data(), text.size());
  return text.data();
}

}  // namespace

void Acquisition::start(const std::shared_ptr<Connection>& connection,
                        std::vector<lock_request> requests, std::uint64_t waiter) {
  // A request with this flag cannot be granted from the cache, so it is set only if it can matter.
  std::uint64_t owner = requests.front().owner;
  if (waiter != 0 && waiter != owner && connection->has_owner(waiter)) {
    owner = LOCK_OWNER_NONE;
    for (lock_request& request : requests) {
      request.owner = waiter;
      request.flags |= LOCK_FLAG_NO_DEADLOCK_BLOCK;
    }
  }
  connection->add_owner(owner);
  *claim_ = {connection, std::vector<lock_grant>(requests.size()), owner};
  await_callback(connection);
  connection->handle()->client.call_and_dispatch([&] { request(requests); });
}

void Acquisition::request(const std::vector<lock_request>& requests) {
  lock_client* client = connection()->handle();
  std::uint64_t id = 0;
  const int error =
      requests.size() == 1
          ? lock_acquire_with_async(client, requests.data(), on_outcome, callback_argument(), &id)
          : lock_acquire_all_async(client, requests.data(), requests.size(), on_outcomes,
                                   callback_argument(), &id);
  if (error != 0) return withdraw(error);
  for (lock_grant& grant : claim_->grants) grant.id = id++;
}

void Acquisition::start(const Acquisition& shared) {
  claim_ = shared.claim_;
  if (valid_for_ns() == 0) return finish_level(LOCK_ERROR_LOST);
  ++claim_->tickets;
  finish(0);
}

void Acquisition::on_outcome(lock_client* client, const lock_outcome* outcome, void* argument) {
  on_outcomes(client, outcome, 1, argument);
}

void Acquisition::on_outcomes(lock_client*, const lock_outcome* outcomes, std::size_t count,
                              void* argument) {
  const auto self = registry().find<Acquisition>(argument);
  if (!self || self->ended_) return;
  for (std::size_t i = 0; i < count; ++i) {
    if (outcomes[i].error != 0) return self->withdraw(outcomes[i].error);
    self->claim_->grants[i] = outcomes[i].grant;
  }
  self->finish(0);
}

int Acquisition::status() const {
  return holds_lock() && valid_for_ns() == 0 ? LOCK_ERROR_LOST : Operation::status();
}

std::string Acquisition::advice() const {
  return status() == LOCK_ERROR_LOST ? revocation() : Operation::advice();
}

// The locks were granted together in one session, so a revocation covers all of them.
std::string Acquisition::revocation() const {
  return holds_lock() ? revocation_of(connection()->handle(), first_grant()) : revocation_;
}

std::uint64_t Acquisition::token(std::size_t index) const {
  return index < claim_->grants.size() ? claim_->grants[index].token : 0;
}

std::uint64_t Acquisition::valid_for_ns() const {
  if (!holds_lock()) return 0;
  std::uint64_t least = UINT64_MAX;
  for (const lock_grant& grant : claim_->grants)
    least = std::min(least, lock_valid_for_ns(connection()->handle(), &grant));
  return least;
}

bool Acquisition::is_release_sent() const {
  return ended_ && awaited() && release_error_ == 0 &&
         awaited()->handle()->client.is_release_sent(released_);
}

std::uint64_t Acquisition::queued_request() const {
  return claim_->grants.empty() ? 0 : first_grant().id;
}

void Acquisition::end() {
  if (ended_ || !claim_->connection) return;
  if (!is_granted()) return withdraw(LOCK_ERROR_CANCELLED);
  if (--claim_->tickets == 0) return release();
  finish_level(status());
}

void Acquisition::abort() {
  release_flags_ = LOCK_FLAG_ABORT;
  end();
}

// Ends this ticket, while other tickets keep the claim.
void Acquisition::finish_level(int status) {
  if (status != 0) revocation_ = revocation();
  ended_ = true;
  finish(status);
}

Acquisition::Claim Acquisition::take_claim() {
  ended_ = true;
  claim_->connection->remove_owner(claim_->owner);
  return std::exchange(*claim_, {});
}

// A forced release ends a request whether it still waits or has been granted meanwhile.
void Acquisition::withdraw(int error) {
  const Claim claim = take_claim();
  lock_client* client = claim.connection->handle();
  finish_call(error, client);
  for (const lock_grant& grant : claim.grants)
    lock_release_with_async(client, &grant, LOCK_FLAG_FORCE, nullptr, nullptr, nullptr);
}

void Acquisition::release() {
  released_ = first_grant();
  const Claim claim = take_claim();
  await_callback(claim.connection);
  claim.connection->handle()->client.call_and_dispatch([&] { release(claim); });
}

void Acquisition::release(const Claim& claim) {
  lock_client* client = claim.connection->handle();
  for (const lock_grant& grant : claim.grants) {
    const int error = lock_release_with_async(client, &grant, release_flags_, nullptr, on_released,
                                              callback_argument());
    if (error == 0) {
      ++unconfirmed_releases_;
    } else {
      note_release_error(error == LOCK_ERROR_NOT_HELD ? LOCK_ERROR_LOST : error, client);
    }
  }
  if (unconfirmed_releases_ == 0) finish(release_error_);
}

void Acquisition::note_release_error(int error, lock_client* client) {
  release_error_ = error;
  revocation_ = revocation_of(client, released_);
}

void Acquisition::on_released(lock_client* client, int error, const lock_grant*, void* argument) {
  const auto self = registry().find<Acquisition>(argument);
  if (!self) return;
  if (error != 0) self->note_release_error(error, client);
  if (--self->unconfirmed_releases_ == 0) self->finish(self->release_error_);
}

void Keeping::start(const Acquisition& lock, unsigned duration_ms) {
  lock_client* client = lock.connection()->handle();
  await_callback(lock.connection());
  const int error =
      lock_keep_async(client, &lock.first_grant(), duration_ms, on_done, callback_argument());
  if (error != 0) finish_call(error, client);
}

// Only the advice tells a failed disk from a missing quorum.
void Keeping::finish_call(int error, lock_client* client) {
  if (error != LOCK_ERROR_NOT_QUORATE) return Operation::finish_call(error, client);
  std::array<char, 1024> advice{};
  lock_advice(client, advice.data(), advice.size());
  finish(error, advice.data());
}

}  // namespace liblock::ticket
