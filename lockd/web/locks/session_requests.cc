#include "lockd/web/locks/session_requests.h"

#include <arpa/inet.h>

#include <algorithm>
#include <stdexcept>
#include <utility>
#include <variant>

#include "lockd/web/locks/hexadecimal.h"

namespace lockd::web {
namespace {

namespace protocol = liblock::protocol;
using base::RequestId;
using gateway::HttpOperation;

// JavaScript rounds larger numbers.
constexpr std::uint64_t kRequestNumberMax = (std::uint64_t{1} << 53) - 1;

// Anybody can send the header, so the result always includes the peer.
std::string client_address(const ApiRequest& request) {
  std::string client = request.last_header("X-Forwarded-For");
  client.erase(0, client.rfind(',') + 1);
  client.erase(0, client.find_first_not_of(" \t"));
  client.erase(client.find_last_not_of(" \t") + 1);
  in6_addr parsed{};
  const bool is_address =
      client.size() < INET6_ADDRSTRLEN && (inet_pton(AF_INET, client.c_str(), &parsed) == 1 ||
                                           inet_pton(AF_INET6, client.c_str(), &parsed) == 1);
  return is_address ? client + " via " + request.peer() : request.peer();
}

gateway::HttpSessionKey session_key(const RouteInput& in) {
  gateway::HttpSessionKey key{
      base::SessionId{checked_decimal("the session's id", in.path.id, 1, UINT64_MAX)}};
  if (!from_hexadecimal(in.request.header("Ringlock-Secret"), key.secret))
    throw std::invalid_argument(
        "the header Ringlock-Secret must contain the session's secret, which has 32 hexadecimal "
        "digits");
  return key;
}

RequestId acknowledged_in(BodyFields& fields) {
  return fields.optional_number<RequestId>("acknowledged", 0, kRequestNumberMax)
      .value_or(RequestId{});
}

HttpOperation lock_operation(RequestId number, BodyFields& fields) {
  gateway::Name name = name_in_body(fields);
  HttpOperation lock{HttpOperation::Kind::lock, number, std::move(name.lockspace),
                     std::move(name.name), is_shared_mode(fields)};
  const auto slots = fields.optional_number<std::uint16_t>("slots", 1, UINT16_MAX);
  if (slots && lock.shared)
    throw std::invalid_argument("a semaphore cannot be shared; send either mode or slots");
  // A semaphore with one slot is an ordinary lock, as in the C library.
  if (slots && *slots > 1) lock.slots = *slots;
  if (fields.flag("try")) lock.wait = HttpOperation::Wait::only_try;
  if (fields.flag("once")) {
    if (slots || lock.shared)
      throw std::invalid_argument("once takes an exclusive lock; leave out mode and slots");
    lock.wait = HttpOperation::Wait::once;
  }
  lock.notify = fields.flag("notify");
  return lock;
}

HttpOperation campaign_operation(RequestId number, BodyFields& fields) {
  gateway::Name name = name_in_body(fields);
  return {.kind = HttpOperation::Kind::campaign,
          .lock = number,
          .lockspace = std::move(name.lockspace),
          .resource = std::move(name.name),
          .wait = fields.flag("try") ? HttpOperation::Wait::only_try : HttpOperation::Wait::queue,
          .notify = fields.flag("notify"),
          .value = leader_value(fields)};
}

HttpOperation arrive_operation(RequestId number, BodyFields& fields) {
  gateway::Arrive arrive = arrival_in(fields);
  return {.kind = HttpOperation::Kind::arrive,
          .lock = number,
          .lockspace = std::move(arrive.barrier.lockspace),
          .resource = std::move(arrive.barrier.name),
          .value = std::move(arrive.value),
          .parties = arrive.parties};
}

HttpOperation keep_operation(RequestId number, BodyFields& fields) {
  return {
      .kind = HttpOperation::Kind::keep, .lock = number, .at_least_ms = minimum_hold_ms(fields)};
}

HttpOperation release_operation(RequestId number, bool lost) {
  return {.kind = HttpOperation::Kind::release, .lock = number, .lost = lost};
}

HttpOperation named_operation(RequestId number, BodyFields& fields) {
  const auto name = fields.text("op");
  if (name == "lock") return lock_operation(number, fields);
  if (name == "keep") return keep_operation(number, fields);
  if (name == "release") return release_operation(number, fields.flag("lost"));
  if (name == "campaign") return campaign_operation(number, fields);
  if (name == "arrive") return arrive_operation(number, fields);
  if (name == "withdraw") return {HttpOperation::Kind::withdraw, number};
  throw std::invalid_argument(
      R"(op must be "lock", "keep", "release", "campaign", "arrive" or "withdraw")");
}

// The result has the number 0 if the operation has no valid one.
std::variant<HttpOperation, gateway::HttpResult> operation_or_result(nlohmann::json& json) {
  RequestId number{};
  try {
    if (!json.is_object()) throw std::invalid_argument("an operation must be a JSON object");
    BodyFields fields(std::move(json.get_ref<nlohmann::json::object_t&>()));
    number = fields.number<RequestId>("lock", 1, kRequestNumberMax);
    HttpOperation operation = named_operation(number, fields);
    fields.finish();
    return operation;
  } catch (const std::invalid_argument& wrong) {
    return gateway::HttpResult{
        .lock = number, .error = protocol::HttpError::invalid, .advice = wrong.what()};
  }
}

bool has_value(const std::variant<HttpOperation, gateway::HttpResult>& operation) {
  const auto* valid = std::get_if<HttpOperation>(&operation);
  return valid != nullptr && (valid->kind == HttpOperation::Kind::campaign ||
                              valid->kind == HttpOperation::Kind::arrive);
}

RequestId number_in_path(const RouteInput& in) {
  return RequestId{checked_decimal("the lock's number", in.path.lock, 1, kRequestNumberMax)};
}

gateway::Call single(const RouteInput& in, HttpOperation operation, RequestId acknowledged = {}) {
  return gateway::Operate{session_key(in), acknowledged, {std::move(operation)}, true};
}

}  // namespace

gateway::Call parse_open_session(RouteInput& in) {
  std::string label = in.fields.text("label").value_or("");
  if (!label.empty()) label = checked_text("label", label, protocol::kHttpLabelBytesMax);
  return gateway::OpenSession{in.fields.optional_number("lease_ms", 1, UINT32_MAX),
                              std::move(label), client_address(in.request), clock_of(in.request)};
}

gateway::Call parse_renew_session(RouteInput& in) {
  return gateway::RenewSession{session_key(in), clock_of(in.request)};
}

gateway::Call parse_close_session(RouteInput& in) {
  return gateway::CloseSession{session_key(in), reports_loss(in.request)};
}

gateway::Call parse_batch(RouteInput& in) {
  gateway::Operate batch{session_key(in), acknowledged_in(in.fields), {}};
  nlohmann::json::array_t operations = in.fields.list("operations");
  if (operations.size() > protocol::kHttpOperationsMax)
    throw std::length_error("a batch must have at most " +
                            std::to_string(protocol::kHttpOperationsMax) +
                            " operations; send the others in the next one");
  batch.operations.reserve(operations.size());
  for (nlohmann::json& json : operations) batch.operations.push_back(operation_or_result(json));
  batch.keeps_async = asks_for_async_keep(in.request);
  if (operations.size() > protocol::kHttpOperationsWithValuesMax &&
      std::ranges::any_of(batch.operations, has_value))
    throw std::length_error("a batch with a campaign or an arrival must have at most " +
                            std::to_string(protocol::kHttpOperationsWithValuesMax) +
                            " operations; send the others in the next one");
  return batch;
}

gateway::Call parse_outcome(RouteInput& in) {
  return gateway::ReadOutcome{session_key(in), number_in_path(in)};
}

gateway::Call parse_poll(RouteInput& in) {
  const std::string after = in.request.argument("after");
  return gateway::PollEvents{session_key(in),
                             after.empty() ? 0 : checked_decimal("after", after, 0, UINT64_MAX)};
}

gateway::Call parse_single_lock(RouteInput& in) {
  const RequestId acknowledged = acknowledged_in(in.fields);
  return single(in, lock_operation(number_in_path(in), in.fields), acknowledged);
}

gateway::Call parse_single_keep(RouteInput& in) {
  return single(in, keep_operation(number_in_path(in), in.fields));
}

gateway::Call parse_single_release(RouteInput& in) {
  return single(in, release_operation(number_in_path(in), reports_loss(in.request)));
}

}  // namespace lockd::web
