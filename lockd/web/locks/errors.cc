#include "lockd/web/locks/errors.h"

#include <nlohmann/json.hpp>

#include "base/fixed_phrases.h"

namespace lockd::web {
namespace {

struct ErrorCode {
  unsigned status;
  const char* name;
};

ErrorCode code_of(gateway::Error error) {
  using enum gateway::Error;
  switch (error) {
    case invalid:
      return {400, "invalid"};
    case denied:
      return {403, "denied"};
    case busy:
      return {409, "busy"};
    case timeout:
      return {409, "timeout"};
    case conflict:
      return {409, "conflict"};
    case broken:
      return {409, "broken"};
    case gone:
      return {410, "gone"};
    case unsupported:
      return {422, "unsupported"};
    case limit:
      return {429, "limit"};
    case unavailable:
      break;
  }
  return {503, "unavailable"};
}

// A message can quote any bytes. Those that are not UTF-8 are replaced.
std::string fields_of(const std::string& error, const std::string& message) {
  return R"("error":")" + error + R"(","message":)" +
         nlohmann::json(message).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

ApiResponse error_response(unsigned status, const char* error, const std::string& message) {
  return {status, '{' + fields_of(error, message) + "}\n"};
}

ApiResponse error_response(const gateway::Refusal& refusal) {
  return {code_of(refusal.error).status, '{' + error_fields(refusal) + "}\n"};
}

std::string error_fields(const gateway::Refusal& refusal) {
  const bool is_revoked = refusal.error == gateway::Error::gone &&
                          refusal.message.starts_with(base::fixed_phrase::kRevoked);
  return fields_of(code_of(refusal.error).name, refusal.message) +
         (is_revoked ? R"(,"reason":"revoked")" : "");
}

}  // namespace lockd::web
