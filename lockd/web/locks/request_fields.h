// Reads and checks the fields of a request to the lock API. Every function here throws
// std::invalid_argument, with a message for the client, if a field is wrong.
#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

// The fields of a JSON object. Each can be read once, and null counts as absent.
class BodyFields {
 public:
  explicit BodyFields(nlohmann::json::object_t fields) : left_(std::move(fields)) {}
  static BodyFields parse(std::string_view body);

  std::optional<std::string> text(std::string_view key);
  bool flag(std::string_view key);
  nlohmann::json::array_t list(std::string_view key);

  // `most` must be below 2^53.
  template <typename Number = std::uint32_t>
  Number number(std::string_view key, std::uint64_t least, std::uint64_t most) {
    return static_cast<Number>(checked_number(key, take(key), least, most));
  }

  template <typename Number = std::uint32_t>
  std::optional<Number> optional_number(std::string_view key, std::uint64_t least,
                                        std::uint64_t most) {
    const nlohmann::json value = take(key);
    if (value.is_null()) return std::nullopt;
    return static_cast<Number>(checked_number(key, value, least, most));
  }

  // Refuses unread fields, so that a misspelled "lockspace" cannot change what is locked.
  void finish() const;

 private:
  static std::uint64_t checked_number(std::string_view key, const nlohmann::json& value,
                                      std::uint64_t least, std::uint64_t most);
  nlohmann::json take(std::string_view key);

  nlohmann::json::object_t left_;
};

// The parts of a path that a route calls {id} and {lock}.
struct PathParameters {
  std::string_view id;
  std::string_view lock;
};

struct RouteInput {
  const ApiRequest& request;
  BodyFields fields;
  PathParameters path;
};

std::uint64_t checked_decimal(std::string_view key, std::string_view text, std::uint64_t least,
                              std::uint64_t most);
std::string checked_text(const std::string& key, std::string text, std::size_t most);
gateway::Name checked_name(std::string lockspace, std::string name);

gateway::Name name_in_body(BodyFields& fields);
bool is_shared_mode(BodyFields& fields);
std::uint32_t minimum_hold_ms(BodyFields& fields);
std::string leader_value(BodyFields& fields);

// Reads all fields of an arrival at a barrier, except for its time-out.
gateway::Arrive arrival_in(BodyFields& fields);

// These are part of the query.
bool reports_loss(const ApiRequest& request);
bool asks_for_async_keep(const ApiRequest& request);

// It is a header. An unknown value counts as none.
gateway::ClientClock clock_of(const ApiRequest& request);

}  // namespace lockd::web
