// Locks that are cached in this client ("lent"), which it acquires and releases without a message
// [safety rules 68 to 70]. An acquired one is an ordinary grant. If the daemon ends the loan, the
// holder keeps the lock and sends its release to the daemon.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "liblock/client/common.h"
#include "liblock/client/event.h"
#include "liblock/client/grants.h"
#include "liblock/client/locks.h"
#include "liblock/client/session.h"
#include "liblock/protocol/lent_places.h"

namespace liblock {

class LentLocks {
 public:
  LentLocks(Common& common, const Session& session, Grants& grants, Locks& locks)
      : common_(common), session_(session), grants_(grants), locks_(locks) {}

  // Sets the shared memory for this connection's loans.
  void attach(std::shared_ptr<protocol::LentPlaces> places) { places_ = std::move(places); }

  void on(const protocol::Lent& lent);

  // Returns nullopt if the lock must be requested from the daemon.
  std::optional<Granted> take(const operations::Acquire& asked,
                              const std::function<Instant()>& read_clocks);

  // Returns false if the release must be sent to the daemon.
  bool give_back(RequestId acquire);

  void on_disconnected();

 private:
  struct Loan {
    std::string name;
    Token token{};
    std::uint32_t tokens = 0;
    protocol::LentWord word;  // The last value that this client wrote.
    RequestId holder{};
  };

  void end(std::size_t place);

  Common& common_;
  const Session& session_;
  Grants& grants_;
  Locks& locks_;
  std::shared_ptr<protocol::LentPlaces> places_;
  std::array<std::optional<Loan>, protocol::kLentPlaces> loans_;
  std::map<std::string, std::size_t> by_name_;
  std::uint64_t last_ = protocol::kFirstLent;
};

}  // namespace liblock
