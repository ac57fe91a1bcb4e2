// The base of everything that a ticket names (liblock/ticket.h). The registry's mutex guards all
// objects in this folder, and is also held while they are destroyed.
#pragma once

#include <liblock/ticket.h>

#include <chrono>
#include <condition_variable>
#include <list>
#include <memory>
#include <mutex>
#include <set>
#include <string>

namespace liblock::ticket {

using Lock = std::unique_lock<std::mutex>;
using Clock = std::chrono::steady_clock;

class Connection;

struct Item {
  lock_ticket_item fields{};
  std::string data;
};

class Operation {
 public:
  Operation(lock_ticket id, lock_ticket client) : id_(id), client_(client) {}
  virtual ~Operation() = default;
  Operation(const Operation&) = delete;
  Operation& operator=(const Operation&) = delete;

  lock_ticket id() const { return id_; }
  lock_ticket client() const { return client_; }
  virtual std::string advice() const { return advice_; }

  virtual int status() const { return status_; }
  bool is_pending() const { return status() == LOCK_TICKET_PENDING; }
  virtual int obstacle() const;

  // This may be called any number of times.
  virtual void end() {}
  virtual bool holds_lock() const { return false; }
  virtual bool has_unsent() const { return false; }

  // Sets the status, and wakes everything that waits for it.
  void finish(int status, std::string advice = {});

  void wait(Lock& lock, Clock::time_point until);
  void subscribe(lock_ticket channel);
  void unsubscribe(lock_ticket channel) { channels_.erase(channel); }

  void add_item(Item item);
  virtual int read_item(lock_ticket_item& fields, void* data, std::size_t size);

 protected:
  // Makes the operation pending until a callback of this connection finishes it.
  void await_callback(std::shared_ptr<Connection> connection);
  virtual void finish_call(int error, lock_client* client);
  void* callback_argument() const;
  static void on_done(lock_client* client, int error, const lock_grant* grant, void* argument);

  const std::shared_ptr<Connection>& awaited() const { return awaited_; }
  std::size_t item_count() const { return items_.size(); }
  std::size_t item_bytes() const { return item_bytes_; }
  void drop_oldest_item();

  // The request that may stand in a queue of the cluster, or 0.
  virtual std::uint64_t queued_request() const { return 0; }

  void wake();

 private:
  const lock_ticket id_;
  const lock_ticket client_;
  int status_ = LOCK_TICKET_PENDING;
  std::string advice_;
  Clock::time_point started_ = Clock::now();
  std::shared_ptr<Connection> awaited_;
  bool uses_pump_ = false;
  std::condition_variable changed_;
  std::set<lock_ticket> channels_;
  std::list<Item> items_;
  std::size_t item_bytes_ = 0;
};

// An operation whose items keep coming. Its outcome shows only after the last item has been read.
class Stream : public Operation {
 public:
  using Operation::Operation;
  int status() const override { return item_count() > 0 ? 0 : outcome(); }
  int outcome() const { return Operation::status(); }
};

// Returns the advice that belongs to this error. The client is null after lock_connect().
std::string advice_for(int error, lock_client* client);

}  // namespace liblock::ticket
