#include "lockd/web/locks/requests.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>

#include "base/agents.h"
#include "base/check.h"
#include "liblock/api/defaults.h"
#include "liblock/reports/name.h"
#include "lockd/web/locks/responses.h"

namespace lockd::web {
namespace {

namespace protocol = liblock::protocol;

constexpr std::size_t kHoldIdBytesMin = 16;
constexpr std::uint32_t kWaitMsMax = INT32_MAX;

// The fields of a JSON body. Each function throws std::invalid_argument for a wrong one.
class BodyFields {
 public:
  explicit BodyFields(std::string_view body)
      : left_(body.empty() ? nlohmann::json::object()
                           : nlohmann::json::parse(body, nullptr, false)) {
    if (!left_.is_object() || body.find('\0') != std::string_view::npos)
      throw std::invalid_argument(
          R"(the body must be a JSON object in UTF-8, such as {"name":"report"})");
  }

  std::optional<std::string> text(const std::string& key) {
    const auto value = take(key);
    if (value.is_null()) return std::nullopt;
    if (!value.is_string()) throw std::invalid_argument(key + " must be a string");
    return value.get<std::string>();
  }

  std::uint32_t number(const std::string& key, std::uint32_t least, std::uint32_t most) {
    const auto value = take(key);
    // JSON Schema counts 5.0 as an integer.
    const double given = value.is_number() ? value.get<double>() : -1;
    if (given < least || given > most || given != std::floor(given))
      throw std::invalid_argument(key + " must be a whole number from " + std::to_string(least) +
                                  " to " + std::to_string(most));
    return static_cast<std::uint32_t>(given);
  }

  std::optional<std::uint32_t> wait_ms(std::uint32_t least) {
    if (!left_["wait_ms"].is_null()) return number("wait_ms", least, kWaitMsMax);
    left_.erase("wait_ms");
    return std::nullopt;
  }

  // A misspelled "wait_ms" or "lockspace" must not silently change what is locked.
  void finish() const {
    if (!left_.empty())
      throw std::invalid_argument("this request does not accept the field \"" +
                                  left_.begin().key() + "\"; see /v1/openapi.json");
  }

 private:
  nlohmann::json take(const std::string& key) {
    const auto found = left_.find(key);
    if (found == left_.end()) return nullptr;
    nlohmann::json value = std::move(*found);
    left_.erase(found);
    return value;
  }

  nlohmann::json left_;
};

struct RouteInput {
  const ApiRequest& request;
  BodyFields fields;
  std::string hold;
};

std::string checked_text(const std::string& key, std::string text, std::size_t most) {
  if (!protocol::within(text, most) || !liblock::reports::is_readable(text))
    throw std::invalid_argument(key + " must be 1 to " + std::to_string(most) +
                                " bytes of UTF-8 without control characters");
  return text;
}

gateway::Name checked_name(std::string lockspace, std::string name) {
  if (const auto checked = liblock::reports::check_name(name); !checked)
    throw std::invalid_argument(checked.error());
  return {checked_text("lockspace", std::move(lockspace), protocol::kLockspaceBytesMax),
          std::move(name)};
}

gateway::Name name_in_body(BodyFields& fields) {
  return checked_name(fields.text("lockspace").value_or("default"),
                      fields.text("name").value_or(""));
}

gateway::Name name_in_query(const ApiRequest& request) {
  const std::string lockspace = request.argument("lockspace");
  return checked_name(lockspace.empty() ? "default" : lockspace, request.argument("name"));
}

std::string checked_id(std::string id) {
  if (id.size() < kHoldIdBytesMin || !base::is_agent_name(id))
    throw std::invalid_argument(
        "an id must have 16 to 64 letters, digits, dots, hyphens or underscores; use a random "
        "UUID");
  return id;
}

std::string random_id() {
  const auto bits = liblock::draw_instance();
  CHECK(bits.has_value());
  std::string id;
  for (const std::byte byte : *bits) {
    for (const int shift : {4, 0})
      id += "0123456789abcdef"[std::to_integer<int>(byte >> shift) & 15];
  }
  return id;
}

gateway::Take parse_take(BodyFields& fields, std::optional<std::uint32_t> wait_ms) {
  gateway::Name name = name_in_body(fields);
  const auto id = fields.text("id");
  gateway::Take take{id ? checked_id(*id) : random_id(),
                     {std::move(name.lockspace), std::move(name.name)}};
  take.lock.patience = wait_ms.value_or(0);
  if (wait_ms == 0U) take.lock.flags = base::lock_flag::no_queue;
  return take;
}

gateway::Call parse_lock(RouteInput& in) {
  gateway::Take take = parse_take(in.fields, in.fields.wait_ms(0));
  const std::string mode = in.fields.text("mode").value_or("exclusive");
  if (mode != "exclusive" && mode != "shared")
    throw std::invalid_argument(R"(mode must be "exclusive" or "shared")");
  if (mode == "shared") take.lock.mode = protocol::Mode::pr;
  return take;
}

// A semaphore with one slot is an ordinary lock, as in the C library.
gateway::Call parse_semaphore(RouteInput& in) {
  gateway::Take take = parse_take(in.fields, in.fields.wait_ms(0));
  if (const std::uint32_t slots = in.fields.number("slots", 1, UINT16_MAX); slots > 1)
    take.lock.slots = static_cast<std::uint16_t>(slots);
  return take;
}

gateway::Call parse_campaign(RouteInput& in) {
  gateway::Take take = parse_take(in.fields, in.fields.wait_ms(0));
  take.leader_value =
      checked_text("value", in.fields.text("value").value_or(""), gateway::kLeaderValueBytesMax);
  return take;
}

gateway::Call parse_once(RouteInput& in) {
  gateway::Take take = parse_take(in.fields, 0);
  take.once = true;
  return take;
}

gateway::Call parse_barrier(RouteInput& in) {
  gateway::Arrive arrive;
  arrive.barrier = name_in_body(in.fields);
  arrive.parties = in.fields.number("parties", 1, liblock::kParticipantsMax);
  arrive.value = in.fields.text("value").value_or("");
  if (arrive.value.size() > protocol::kBarrierValueBytesMax)
    throw std::invalid_argument("value must have at most " +
                                std::to_string(protocol::kBarrierValueBytesMax) + " bytes");
  if (const auto wait = in.fields.wait_ms(1)) arrive.wait = std::chrono::milliseconds(*wait);
  return arrive;
}

gateway::Call parse_keep(RouteInput& in) {
  return gateway::Keep{
      checked_id(in.hold),
      in.fields.number("at_least_ms", 1, liblock::operations::KeepLock::kMillisecondsMax)};
}

template <typename Call>
gateway::Call parse_hold(RouteInput& in) {
  return Call{checked_id(in.hold)};
}

template <bool watch>
gateway::Call parse_leader(RouteInput& in) {
  return gateway::FindLeader{name_in_query(in.request), watch};
}

struct Route {
  const char* method;
  std::string_view path;
  gateway::Call (*parse)(RouteInput&);
};

constexpr Route kRoutes[] = {
    {"POST", "/v1/locks", parse_lock},
    {"POST", "/v1/semaphores", parse_semaphore},
    {"POST", "/v1/once", parse_once},
    {"POST", "/v1/leader/campaign", parse_campaign},
    {"GET", "/v1/leader", parse_leader<false>},
    {"GET", "/v1/leader/watch", parse_leader<true>},
    {"POST", "/v1/barriers", parse_barrier},
    {"DELETE", "/v1/holds/{id}", parse_hold<gateway::Release>},
    {"POST", "/v1/holds/{id}/renew", parse_hold<gateway::Renew>},
    {"POST", "/v1/holds/{id}/keep", parse_keep},
};

ApiResponse wrong_method(const char* allowed) {
  ApiResponse response =
      error_response(405, "method_not_allowed", std::string("this path accepts only ") + allowed);
  response.allow = allowed;
  return response;
}

}  // namespace

bool is_public_path(std::string_view path) {
  return path == "/health" || path == "/v1/openapi.json";
}

base::Result<gateway::Call, ApiResponse> parse_request(const ApiRequest& request) {
  if (is_public_path(request.path)) return base::error(wrong_method("GET, HEAD"));
  constexpr std::string_view kHolds = "/v1/holds/";
  std::string path(request.path);
  std::string hold;
  if (path.starts_with(kHolds)) {
    hold = path.substr(kHolds.size(), path.find('/', kHolds.size()) - kHolds.size());
    path.replace(kHolds.size(), hold.size(), "{id}");
  }
  const Route* route = std::ranges::find(kRoutes, std::string_view(path), &Route::path);
  if (route == std::end(kRoutes))
    return base::error(
        error_response(404, "not_found", "this path does not exist; see /v1/openapi.json"));
  if (request.method != route->method) return base::error(wrong_method(route->method));
  if (request.is_too_large)
    return base::error(error_response(
        413, "too_large",
        "the body must have at most " + std::to_string(kApiBodyBytesMax) + " bytes"));
  try {
    RouteInput input{request, BodyFields(request.body), std::move(hold)};
    gateway::Call call = route->parse(input);
    input.fields.finish();
    return call;
  } catch (const std::invalid_argument& wrong) {
    return base::error(error_response(400, "invalid", wrong.what()));
  }
}

}  // namespace lockd::web
