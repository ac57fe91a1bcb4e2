// The token that `lockctl invite` prints and `lockctl join` presents.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace tools::lockctl {

struct JoinToken {
  static constexpr std::size_t kIdDigits = 8;
  static constexpr std::size_t kSecretDigits = 32;

  std::string id;             // It is public, and names the invitation in TLS and in the logs.
  std::string secret;         // It is the pre-shared key of TLS.
  std::uint32_t expires = 0;  // In seconds since 1970, by the member's clock.
  std::string address;        // The TCP address at which the member listens.

  friend bool operator==(const JoinToken&, const JoinToken&) = default;
};

std::string to_hex(std::string_view bytes);
bool is_token_id(std::string_view text);

std::string to_string(const JoinToken& token);

// White space is ignored, because terminals and mail programs break long lines.
std::optional<JoinToken> parse_join_token(std::string text);

}  // namespace tools::lockctl
