// The tickets of locks, from the request until the daemon has confirmed the release.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "liblock/ticket/connection.h"

namespace liblock::ticket {

class Acquisition : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, std::vector<lock_request> requests,
             std::uint64_t waiter);
  void start(const Acquisition& shared);

  int status() const override;
  std::string advice() const override;
  void end() override;
  void abort();
  bool holds_lock() const override { return !ended_ && is_granted(); }

  // Whether the locks were granted, and one of their tickets has not ended. They may be lost.
  bool is_granted() const { return token(0) != 0; }
  std::uint64_t token(std::size_t index) const;
  std::uint64_t valid_for_ns() const;
  bool is_release_sent() const;

  // The sentence of lock_revocation() for any of the locks, or an empty string.
  std::string revocation() const;

  // The locks must be granted.
  const std::shared_ptr<Connection>& connection() const { return claim_->connection; }
  const lock_grant& first_grant() const { return claim_->grants.front(); }

 private:
  // The state that all tickets of a reentrant lock share.
  struct Claim {
    std::shared_ptr<Connection> connection;
    std::vector<lock_grant> grants;  // Their tokens are 0 while the request waits.
    std::uint64_t owner = 0;
    std::size_t tickets = 1;
  };

  static void on_outcome(lock_client* client, const lock_outcome* outcome, void* argument);
  static void on_outcomes(lock_client* client, const lock_outcome* outcomes, std::size_t count,
                          void* argument);
  static void on_released(lock_client* client, int error, const lock_grant* grant, void* argument);
  std::uint64_t queued_request() const override;
  void request(const std::vector<lock_request>& requests);
  Claim take_claim();
  void withdraw(int error);
  void release();
  void release(const Claim& claim);
  void note_release_error(int error, lock_client* client);
  void finish_level(int status);

  std::shared_ptr<Claim> claim_ = std::make_shared<Claim>();
  bool ended_ = false;
  unsigned release_flags_ = 0;
  std::size_t unconfirmed_releases_ = 0;
  int release_error_ = 0;
  lock_grant released_{};   // The first lock, once its release has begun.
  std::string revocation_;  // Set if the ticket has ended with an error.
};

// The ticket of lock_ticket_keep().
class Keeping : public Operation {
 public:
  using Operation::Operation;

  void start(const Acquisition& lock, unsigned duration_ms);

 private:
  void finish_call(int error, lock_client* client) override;
};

}  // namespace liblock::ticket
