// Locks that the daemon has lent to this client, which takes them and gives them back without a
// message [safety rules 68 to 70]. What is taken is a grant like any other: when the daemon ends
// the loan, the holder keeps what he has, and his release goes to the daemon.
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

  // What this connection's loans are in.
  void attach(std::shared_ptr<protocol::LentPlaces> places) { places_ = std::move(places); }

  void on(const protocol::Lent& lent);

  // None if this lock has to be asked for.
  std::optional<Granted> take(const operations::Acquire& asked,
                              const std::function<Instant()>& read_clocks);

  // False if the daemon has to be told.
  bool give_back(RequestId acquire);

  void on_disconnected();

 private:
  struct Loan {
    std::string name;
    Token token{};
    std::uint32_t tokens = 0;
    protocol::LentWord word;  // As this client wrote it last.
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
