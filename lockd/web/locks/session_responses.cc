#include "lockd/web/locks/session_responses.h"

#include <chrono>
#include <vector>

#include "lockd/web/locks/errors.h"
#include "lockd/web/locks/hexadecimal.h"

namespace lockd::web {
namespace {

// It rounds down [safety rule 75].
std::string whole_milliseconds(base::Duration time) {
  return std::to_string(time / std::chrono::milliseconds(1));
}

const char* name_of(gateway::HttpResult::State state) {
  using enum gateway::HttpResult::State;
  switch (state) {
    case granted:
      return "granted";
    case waiting:
      return "waiting";
    case busy:
      return "busy";
    case retry:
      return "retry";
    case kept:
      return "kept";
    case released:
      break;
  }
  return "released";
}

void append_fields(std::string& json, const gateway::HttpResult& result) {
  json.append(R"("lock":)").append(std::to_string(base::value(result.lock))).append(",");
  if (result.error != liblock::protocol::HttpError::none) {
    json += error_fields(gateway::refusal_of(result.error, result.advice));
    return;
  }
  json.append(R"("state":")").append(name_of(result.state)).append("\"");
  if (result.state == gateway::HttpResult::State::granted)
    json.append(R"(,"token":")").append(std::to_string(base::value(result.token))).append("\"");
  if (result.wanted) json += R"(,"wanted":true)";
}

std::string list_json(const std::vector<gateway::HttpResult>& results, bool are_events) {
  std::string json = are_events ? R"({"events":[)" : R"({"results":[)";
  for (const gateway::HttpResult& result : results) {
    json += json.back() == '[' ? "{" : ",{";
    if (are_events) json.append(R"("number":)").append(std::to_string(result.event)).append(",");
    append_fields(json, result);
    json += '}';
  }
  json += "]}";
  return json;
}

}  // namespace

std::string session_json(const gateway::SessionOpened& opened) {
  return R"({"id":")" + std::to_string(base::value(opened.key.session)) + R"(","secret":")" +
         to_hexadecimal(opened.key.secret) + R"(","lease_ms":)" + whole_milliseconds(opened.lease) +
         R"(,"valid_ms":)" + whole_milliseconds(opened.valid_for) + '}';
}

std::string session_json(const gateway::SessionRenewed& renewed) {
  return R"({"valid_ms":)" + whole_milliseconds(renewed.valid_for) + R"(,"last_event":)" +
         std::to_string(renewed.last_event) + '}';
}

std::string session_json(const gateway::SessionClosed&) {
  return "{}";
}

std::string session_json(const gateway::HttpResult& result) {
  std::string json = "{";
  append_fields(json, result);
  return json + '}';
}

std::string session_json(const gateway::Results& results) {
  return list_json(results.results, false);
}

std::string session_json(const gateway::Events& events) {
  return list_json(events.events, true);
}

}  // namespace lockd::web
