#include "tools/lockctl/admin/join_messages.h"

#include <algorithm>

#include "liblock/reports/name.h"

namespace tools::lockctl {

namespace {

// get() would also convert a number such as 1e99, which is undefined behaviour.
template <typename Number = std::uint32_t>
Number unsigned_field(const Json& object, const char* key) {
  return static_cast<Number>(object.at(key).get_ref<const Json::number_unsigned_t&>());
}

}  // namespace

std::optional<Invitation> parse_invitation(const std::string& text) try {
  const Json file = Json::parse(text);
  const auto kind = unsigned_field<Invitation::Kind>(file, "kind");
  const auto token = parse_join_token(file.at("token").get<std::string>());
  if (!token || kind > Invitation::Kind::agent) return std::nullopt;
  return Invitation{kind,
                    unsigned_field(file, "node"),
                    unsigned_field(file, "votes"),
                    file.at("witness"),
                    file.at("agent"),
                    unsigned_field(file, "days"),
                    file.at("agent_nodes"),
                    *token};
} catch (const Json::exception&) {
  return std::nullopt;
}

std::optional<Json> parse_join_message(const std::string& text) {
  Json message = Json::parse(text, nullptr, false);
  if (!message.is_object()) return std::nullopt;
  return std::make_optional(std::move(message));
}

std::optional<Failure> read_join_refusal(const Json& message) {
  if (!message.contains("error")) return std::nullopt;
  return Failure{std::clamp<int>(unsigned_field<int>(message, "exit_code"), kUsage, kConfig),
                 "the member refused: " + printable(message.at("error").get<std::string>())};
}

JoinOffer read_join_offer(const Json& message) {
  return {unsigned_field<Invitation::Kind>(message, "kind"),
          message.at("uuid"),
          unsigned_field(message, "node"),
          message.at("agent"),
          message.at("members"),
          message.at("cluster")};
}

JoinRequest read_join_request(const Json& message, Invitation::Kind kind) {
  JoinRequest request;
  if (message.contains("unneeded")) {
    request.is_unneeded = true;
  } else if (kind == Invitation::Kind::agent) {
    message.at("public_key").get_to(request.public_key);
  } else if (kind == Invitation::Kind::node) {
    message.at("addresses").get_to(request.addresses);
    if (message.contains("former_id")) request.former_id = unsigned_field(message, "former_id");
  }
  return request;
}

JoinAgentFiles read_agent_files(const Json& message) {
  return {message.at("nodes"), message.at("certificate"), message.at("authority")};
}

JoinNodeFiles read_node_files(const Json& message) {
  return {unsigned_field(message, "node"), message.at("config"), message.at("key"),
          message.value("authority", ""), message.value("listen", "")};
}

}  // namespace tools::lockctl
