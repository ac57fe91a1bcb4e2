#include "lockd/web/locks/request_fields.h"

#include <charconv>
#include <cmath>
#include <stdexcept>
#include <utility>

#include "liblock/reports/name.h"

namespace lockd::web {
namespace {

std::invalid_argument wrong_field(std::string_view key, const std::string& expected) {
  return std::invalid_argument(std::string(key) + " must be " + expected);
}

std::invalid_argument wrong_number(std::string_view key, std::uint64_t least, std::uint64_t most) {
  return wrong_field(
      key, "a whole number from " + std::to_string(least) + " to " + std::to_string(most));
}

}  // namespace

BodyFields BodyFields::parse(std::string_view body) {
  if (body.empty()) return BodyFields(nlohmann::json::object_t{});
  nlohmann::json json = nlohmann::json::parse(body, nullptr, false);
  if (!json.is_object() || body.find('\0') != std::string_view::npos)
    throw wrong_field("the body", "a JSON object in UTF-8; see /v1/openapi.json");
  return BodyFields(std::move(json.get_ref<nlohmann::json::object_t&>()));
}

std::optional<std::string> BodyFields::text(std::string_view key) {
  nlohmann::json value = take(key);
  if (value.is_null()) return std::nullopt;
  if (!value.is_string()) throw wrong_field(key, "a string");
  return std::move(value.get_ref<std::string&>());
}

bool BodyFields::flag(std::string_view key) {
  const nlohmann::json value = take(key);
  if (value.is_null()) return false;
  if (!value.is_boolean()) throw wrong_field(key, "true or false");
  return value.get<bool>();
}

nlohmann::json::array_t BodyFields::list(std::string_view key) {
  nlohmann::json value = take(key);
  if (!value.is_array() || value.empty()) throw wrong_field(key, "an array that is not empty");
  return std::move(value.get_ref<nlohmann::json::array_t&>());
}

void BodyFields::finish() const {
  if (!left_.empty())
    throw std::invalid_argument("this request does not accept the field \"" + left_.begin()->first +
                                "\"; see /v1/openapi.json");
}

std::uint64_t BodyFields::checked_number(std::string_view key, const nlohmann::json& value,
                                         std::uint64_t least, std::uint64_t most) {
  // JSON Schema counts 5.0 as an integer.
  const double given = value.is_number() ? value.get<double>() : -1;
  if (given < static_cast<double>(least) || given > static_cast<double>(most) ||
      given != std::floor(given))
    throw wrong_number(key, least, most);
  return static_cast<std::uint64_t>(given);
}

// Values are always moved, because copying a deeply nested one would recurse.
nlohmann::json BodyFields::take(std::string_view key) {
  const auto found = left_.find(key);
  if (found == left_.end()) return nullptr;
  return std::move(left_.extract(found).mapped());
}

std::uint64_t checked_decimal(std::string_view key, std::string_view text, std::uint64_t least,
                              std::uint64_t most) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size() || number < least || number > most)
    throw wrong_number(key, least, most);
  return number;
}

std::string checked_text(const std::string& key, std::string text, std::size_t most) {
  if (!liblock::protocol::within(text, most) || !liblock::reports::is_readable(text))
    throw wrong_field(
        key, "1 to " + std::to_string(most) + " bytes of UTF-8 without control characters");
  return text;
}

gateway::Name checked_name(std::string lockspace, std::string name) {
  if (const auto checked = liblock::reports::check_name(name); !checked)
    throw std::invalid_argument(checked.error());
  return {checked_text("lockspace", std::move(lockspace), liblock::protocol::kLockspaceBytesMax),
          std::move(name)};
}

gateway::Name name_in_body(BodyFields& fields) {
  return checked_name(fields.text("lockspace").value_or("default"),
                      fields.text("name").value_or(""));
}

bool is_shared_mode(BodyFields& fields) {
  const std::string mode = fields.text("mode").value_or("exclusive");
  if (mode != "exclusive" && mode != "shared")
    throw wrong_field("mode", R"("exclusive" or "shared")");
  return mode == "shared";
}

std::uint32_t minimum_hold_ms(BodyFields& fields) {
  return fields.number("at_least_ms", 1, liblock::operations::KeepLock::kMillisecondsMax);
}

std::string leader_value(BodyFields& fields) {
  return checked_text("value", fields.text("value").value_or(""), gateway::kLeaderValueBytesMax);
}

gateway::Arrive arrival_in(BodyFields& fields) {
  gateway::Arrive arrive;
  arrive.barrier = name_in_body(fields);
  arrive.parties = fields.number("parties", 1, liblock::kParticipantsMax);
  arrive.value = fields.text("value").value_or("");
  if (arrive.value.size() > base::kBarrierValueMax)
    throw std::invalid_argument("value must have at most " +
                                std::to_string(base::kBarrierValueMax) + " bytes");
  return arrive;
}

bool reports_loss(const ApiRequest& request) {
  const std::string lost = request.argument("lost");
  if (!lost.empty() && lost != "true" && lost != "false")
    throw std::invalid_argument("lost must be true or false");
  return lost == "true";
}

bool asks_for_async_keep(const ApiRequest& request) {
  const std::string keep = request.argument("keep");
  if (!keep.empty() && keep != "async") throw std::invalid_argument("keep must be async");
  return !keep.empty();
}

gateway::ClientClock clock_of(const ApiRequest& request) {
  const std::string clock = request.header("Ringlock-Clock");
  return clock == "raw" || clock == "shortened" ? gateway::ClientClock::protected_from_slew
                                                : gateway::ClientClock::unprotected;
}

}  // namespace lockd::web
