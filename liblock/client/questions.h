// Sends queries to the daemon, and receives their replies and the events of a watch.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <type_traits>

#include "base/result.h"
#include "liblock/client/common.h"
#include "liblock/client/daemon_connection.h"

namespace liblock {

class Questions {
 public:
  Questions(Common& common, DaemonConnection& connection)
      : common_(common), connection_(connection) {}

  // liblock/client/client_machine.h documents these functions.
  base::Result<std::uint32_t, CallError> ask(protocol::Request question);
  void forget(std::uint32_t query);

  void on_answer(std::uint32_t query, protocol::Response answer);

  // Handles a reply to a watch, which stays open for more.
  void on_news(std::uint32_t query, protocol::Response news);

  void send_all();
  void on_disconnected();

 private:
  struct Question {
    protocol::Request what;
    bool sent = false;
  };

  Common& common_;
  DaemonConnection& connection_;
  std::uint32_t last_ = 0;
  std::map<std::uint32_t, Question> asked_;
  std::optional<std::uint32_t> watch_;  // The query that is a Watch.
};

}  // namespace liblock
