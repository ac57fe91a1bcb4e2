#include "liblock/api/repair.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "liblock/api/arguments.h"
#include "liblock/api/failure_queries.h"
#include "liblock/api/handle.h"

namespace liblock {
namespace {

constexpr std::string_view kClaimPrefix = "ringlock.repair/";

// A repair sends this many requests before it waits for their replies.
constexpr std::size_t kRepairBatch = 1024;

std::optional<std::uint64_t> failure_claimed_by(std::string_view name) {
  if (!name.starts_with(kClaimPrefix)) return std::nullopt;
  std::uint64_t id = 0;
  const char* const end = name.data() + name.size();
  const auto parsed = std::from_chars(name.data() + kClaimPrefix.size(), end, id);
  return parsed.ec == std::errc() && parsed.ptr == end ? std::optional(id) : std::nullopt;
}

}  // namespace

LockRequest adoption_of(const lock_retained& lock) {
  LockRequest request{std::string(lockspace_of(lock.lockspace)),
                      std::string(name_of(lock.name, lock.name_len)), mode_of(lock.mode)};
  request.range = {lock.range.start, lock.range.end};
  request.adopts = {base::SessionId{lock.failure}, RequestId{lock.id}};
  return request;
}

Repair::~Repair() {
  const auto abandon = [this](const lock_grant& grant) {
    lock_release_with_async(client_, &grant, LOCK_FLAG_RETAIN | LOCK_FLAG_ABORT, nullptr, nullptr,
                            nullptr);
  };
  for (std::size_t i = released_; i < locks_.size(); ++i) abandon(locks_[i].lock.grant);
  for (const Claim& claim : claims_) abandon(claim.grant);
}

int Repair::begin() {
  LockRequest claim{failure_.lockspace, std::string(kClaimPrefix) + std::to_string(failure_.id),
                    protocol::Mode::ex, base::lock_flag::no_queue};
  claim.recovery = true;
  lock_outcome outcome{};
  if (const int error = client_->client.acquire(claim, {}, {}, outcome)) return error;
  claims_.push_back({failure_.id, outcome.grant});

  int error = adopt_claimed();
  // A cold start has no locks, so only its claim keeps other programs away until the commit.
  const bool keeps_claims = error == 0 ? failure_.cause == LOCK_CAUSE_COLD_START : adopting_;
  if (!keeps_claims) {
    const int release_error = release_claims();
    if (error == 0) error = locks_.empty() ? int{LOCK_ERROR_NOT_FOUND} : release_error;
  }
  return error == 0 && valid_for() == Duration::zero() ? int{LOCK_ERROR_LOST} : error;
}

// An adopted claim extends the list. The oldest failure is the one that the others failed to
// repair.
int Repair::adopt_claimed() {
  for (std::size_t i = 0; i < claims_.size(); ++i) {
    const auto failure = find_failure(client_, failure_.lockspace, claims_[i].failure);
    if (!failure && failure.error() == LOCK_ERROR_NOT_FOUND && i > 0) continue;
    if (!failure) return failure.error();
    if (failure->id <= failure_.id) failure_ = *failure;
    if (const int error = adopt_locks_of(*failure)) return error;
  }
  return 0;
}

int Repair::adopt_locks_of(const lock_failure& failure) {
  std::vector<std::vector<LockRequest>> batches;
  std::size_t listed = 0;
  const int error = visit_retained_locks(client_, failure, [&](const lock_retained& lock) {
    if (listed++ % kRepairBatch == 0) batches.emplace_back();
    batches.back().push_back(adoption_of(lock));
    return 0;
  });
  if (error != 0) return error;
  if (listed != failure.locks) {
    return client_->client.refuse(LOCK_ERROR_PERMISSION,
                                  "An access rule hides some locks of the failure: repair it as a "
                                  "user who may use them all.");
  }
  for (std::vector<LockRequest>& batch : batches) {
    if (const int refused = adopt(std::exchange(batch, {}))) return refused;
  }
  return 0;
}

int Repair::adopt(const std::vector<LockRequest>& requests) {
  adopting_ = true;
  std::vector<lock_grant> grants;
  const int error = client_->client.adopt_each(requests, grants);
  for (std::size_t i = 0; i < grants.size(); ++i) {
    const LockRequest& request = requests[i];
    if (const auto claimed = failure_claimed_by(request.resource)) {
      claims_.push_back({*claimed, grants[i]});
      continue;
    }
    Adopted& adopted = locks_.emplace_back(Adopted{request.resource, {}});
    adopted.lock = {.size = sizeof adopted.lock,
                    .failure = base::value(request.adopts->failure),
                    .id = base::value(request.adopts->lock),
                    .lockspace = failure_.lockspace,
                    .name = adopted.name.c_str(),
                    .name_len = adopted.name.size(),
                    .mode = static_cast<lock_mode>(request.mode),
                    .range = {request.range.start, request.range.end},
                    .grant = grants[i]};
  }
  return error;
}

int Repair::release_claims() {
  std::vector<lock_grant> grants;
  grants.reserve(claims_.size());
  for (const Claim& claim : claims_) grants.push_back(claim.grant);
  claims_.clear();
  return client_->client.release_each(grants);
}

// None of these locks is cached, so none is lost without all that were granted before it.
Duration Repair::valid_for() const {
  if (committed_) return Duration::zero();
  const lock_grant& oldest = claims_.empty() ? locks_.front().lock.grant : claims_.front().grant;
  return Duration(lock_valid_for_ns(client_, &oldest));
}

int Repair::commit() {
  if (client_->client.forked()) return LOCK_ERROR_FORKED;
  const bool held = valid_for() > Duration::zero();
  if (std::exchange(committed_, true)) return LOCK_ERROR_NOT_HELD;
  if (!held) return LOCK_ERROR_LOST;
  if (failure_.cause == LOCK_CAUSE_COLD_START) {
    const int error = lock_declare_recovered(client_, failure_.lockspace, failure_.id);
    if (error != 0 && error != LOCK_ERROR_NOT_FOUND) return error;
  }
  while (released_ < locks_.size()) {
    std::vector<lock_grant> batch(std::min(kRepairBatch, locks_.size() - released_));
    for (lock_grant& grant : batch) grant = locks_[released_++].lock.grant;
    if (const int error = client_->client.release_each(batch)) return error;
  }
  return release_claims();
}

}  // namespace liblock
