#include <liblock/recovery.h>

#include <memory>
#include <string>
#include <vector>

#include "liblock/api/arguments.h"
#include "liblock/api/failure_queries.h"
#include "liblock/api/handle.h"
#include "liblock/api/repair.h"

struct lock_repair : liblock::Repair {
  using Repair::Repair;
};

namespace {

using liblock::guarded;
using RecoveryStep = liblock::operations::Recover::Step;

// A callback returns this to end a listing with success.
constexpr int kFound = 1;

// Runs `call` with the name of the lockspace, or with `if_null`.
template <typename Call>
int in_lockspace(lock_client* client, const char* lockspace, const char* if_null, Call call) {
  return guarded(client, [&]() -> int {
    if (lockspace == nullptr) return call(if_null);
    if (liblock::protocol::within(lockspace, liblock::protocol::kLockspaceBytesMax))
      return call(lockspace);
    return client->client.refuse(LOCK_ERROR_INVALID,
                                 "The name of a lockspace must have 1 to 64 bytes.");
  });
}

int take_step(lock_client* client, const char* lockspace, std::uint64_t failure,
              RecoveryStep step) {
  return in_lockspace(client, lockspace, "default", [&](const std::string& name) {
    return client->client.recover({name, base::SessionId{failure}, step});
  });
}

// Returns 0 if `accept` has found a failure, and TIMEOUT if it has not.
int search_failures(lock_client* client, const std::string& lockspace,
                    const std::function<int(const lock_failure&)>& accept) {
  const int result = liblock::visit_failures(client, lockspace, 0, accept);
  if (result == kFound) return 0;
  return result == 0 ? int{LOCK_ERROR_TIMEOUT} : result;
}

// Returns TIMEOUT if the failure may become available later.
int try_repair(lock_client* client, const lock_failure& failure, lock_repair** repair) {
  if (failure.stage != LOCK_STAGE_REPAIR) return LOCK_ERROR_TIMEOUT;
  auto attempt = std::make_unique<lock_repair>(client, failure);
  const int error = attempt->begin();
  if (error == 0) *repair = attempt.release();
  return error == LOCK_ERROR_BUSY ? int{LOCK_ERROR_TIMEOUT} : error;
}

int try_any_repair(lock_client* client, const std::string& lockspace, lock_repair** repair) {
  return search_failures(client, lockspace, [&](const lock_failure& failure) {
    const int error = try_repair(client, failure, repair);
    if (error == 0) return kFound;
    return error == LOCK_ERROR_TIMEOUT || error == LOCK_ERROR_NOT_FOUND ? 0 : error;
  });
}

}  // namespace

extern "C" {

int lock_retention(lock_client* client, const char* lockspace, lock_retention_info* info) {
  if (info == nullptr) return LOCK_ERROR_INVALID;
  return in_lockspace(client, lockspace, "default", [&](const std::string& name) {
    liblock::protocol::Retention retention;
    if (const int error = liblock::read_retention(client, name, retention)) return error;
    lock_retention_info found{};
    for (const auto& [mark, in_effect] : retention.marks)
      found = {sizeof found,      1,
               mark.dead_writers, mark.repair,
               in_effect,         mark.exceptions,
               mark.trust_exits,  mark.members_only};
    liblock::write_sized(found, info);
    return 0;
  });
}

int lock_failures(lock_client* client, const char* lockspace, lock_failure_fn* callback,
                  void* arg) {
  if (callback == nullptr) return LOCK_ERROR_INVALID;
  return in_lockspace(client, lockspace, "", [&](const std::string& name) {
    return liblock::visit_failures(
        client, name, 0, [&](const lock_failure& failure) { return callback(&failure, arg); });
  });
}

int lock_await_failure(lock_client* client, const char* lockspace, enum lock_failure_stage stage,
                       int timeout_ms, const int* stop, lock_failure* failure) {
  if (failure == nullptr || failure->size <= sizeof failure->size ||
      liblock::number_of(stage) > LOCK_STAGE_REPAIR)
    return LOCK_ERROR_INVALID;
  const auto accept = [&](const lock_failure& found) {
    if (found.stage < stage) return 0;
    liblock::write_sized(found, failure);
    return kFound;
  };
  return in_lockspace(client, lockspace, "", [&](const std::string& name) {
    return liblock::retry_until_available(client, {liblock::timeout_of(timeout_ms), stop},
                                          [&] { return search_failures(client, name, accept); });
  });
}

int lock_retained_locks(lock_client* client, const char* lockspace, uint64_t failure,
                        lock_retained_fn* callback, void* arg) {
  if (callback == nullptr) return LOCK_ERROR_INVALID;
  return in_lockspace(client, lockspace, "default", [&](const std::string& name) {
    const auto found = liblock::find_failure(client, name, failure);
    if (!found) return found.error();
    return liblock::visit_retained_locks(
        client, *found, [&](const lock_retained& lock) { return callback(&lock, arg); });
  });
}

int lock_confirm_failure(lock_client* client, const char* lockspace, uint64_t failure,
                         enum lock_proof proof) {
  if (liblock::number_of(proof) > LOCK_PROOF_TOKENS_CHECKED) return LOCK_ERROR_INVALID;
  return take_step(client, lockspace, failure,
                   proof == LOCK_PROOF_TOKENS_CHECKED ? RecoveryStep::tokens_checked
                                                      : RecoveryStep::holder_stopped);
}

int lock_declare_recovered(lock_client* client, const char* lockspace, uint64_t failure) {
  return take_step(client, lockspace, failure, RecoveryStep::finish);
}

void lock_close_stopped(lock_client* client) {
  if (client == nullptr) return;
  client->client.close(base::NoteState::stopped);
  if (!client->client.forked()) delete client;
}

int lock_fencing_ticket(lock_client* client, uint64_t* ticket) {
  if (ticket == nullptr) return LOCK_ERROR_INVALID;
  return guarded(client, [&] {
    liblock::protocol::Retention retention;
    const int error = liblock::read_retention(client, "", retention);
    *ticket = retention.ticket;
    return error;
  });
}

int lock_confirm_fencing(lock_client* client, uint32_t node, const char* agent, uint64_t ticket) {
  return guarded(client, [&] {
    const bool names_one =
        agent == nullptr ? node != 0 : node == 0 && base::names_agent_machine(agent);
    if (!names_one) {
      return client->client.refuse(LOCK_ERROR_INVALID,
                                   "Give either the id of a node or a valid agent name.");
    }
    return client->client.confirm_fencing(
        {base::NodeId{node}, agent == nullptr ? "" : agent, ticket});
  });
}

int lock_adopt(lock_client* client, const lock_retained* lock, lock_grant* grant) {
  return guarded(client, [&] {
    const auto given = liblock::read_sized<lock_retained>(lock);
    if (!given || grant == nullptr) return int{LOCK_ERROR_INVALID};
    std::vector<lock_grant> grants;
    const int error = client->client.adopt_each({liblock::adoption_of(*given)}, grants);
    if (error == 0) *grant = grants.front();
    return error;
  });
}

int lock_repair_begin(lock_client* client, const char* lockspace, uint64_t failure, int timeout_ms,
                      const int* stop, lock_repair** repair) {
  if (repair == nullptr) return LOCK_ERROR_INVALID;
  *repair = nullptr;
  return in_lockspace(client, lockspace, "default", [&](const std::string& name) {
    return liblock::retry_until_available(client, {liblock::timeout_of(timeout_ms), stop}, [&] {
      if (failure == 0) return try_any_repair(client, name, repair);
      const auto found = liblock::find_failure(client, name, failure);
      return found ? try_repair(client, *found, repair) : found.error();
    });
  });
}

const lock_failure* lock_repair_failure(const lock_repair* repair) {
  return &repair->failure();
}

const lock_retained* lock_repair_lock(const lock_repair* repair, size_t index) {
  return repair->lock(index);
}

uint64_t lock_repair_valid_for_ns(const lock_repair* repair) {
  return static_cast<uint64_t>(repair->valid_for().count());
}

int lock_repair_commit(lock_repair* repair) {
  if (repair == nullptr) return LOCK_ERROR_INVALID;
  return guarded([&] { return repair->commit(); });
}

void lock_repair_close(lock_repair* repair) {
  delete repair;
}

}  // extern "C"
