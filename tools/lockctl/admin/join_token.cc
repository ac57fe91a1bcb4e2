#include "tools/lockctl/admin/join_token.h"

#include "base/address.h"
#include "base/bytes.h"
#include "base/crc32c.h"

namespace tools::lockctl {

namespace {

constexpr std::string_view kTokenPrefix = "ringlock1_";
constexpr std::string_view kTokenDigits = "0123456789abcdef";
constexpr std::size_t kNumberDigits = 8;

std::string number_in_hex(std::uint32_t number) {
  base::Buffer bytes;
  base::ByteWriter(bytes).u32(number);
  return to_hex(base::text_of(bytes));
}

std::string from_hex(std::string_view digits) {
  std::string bytes;
  for (std::size_t at = 0; at + 1 < digits.size(); at += 2)
    bytes +=
        static_cast<char>(16 * kTokenDigits.find(digits[at]) + kTokenDigits.find(digits[at + 1]));
  return bytes;
}

}  // namespace

std::string to_hex(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += {kTokenDigits[byte >> 4U], kTokenDigits[byte & 15U]};
  }
  return text;
}

bool is_token_id(std::string_view text) {
  return text.size() == JoinToken::kIdDigits && text.find_first_not_of(kTokenDigits) == text.npos;
}

std::string to_string(const JoinToken& token) {
  const std::string text = std::string(kTokenPrefix) + token.id + token.secret +
                           number_in_hex(token.expires) + to_hex(token.address);
  return text + number_in_hex(base::crc32c(base::bytes_of(text)));
}

std::optional<JoinToken> parse_join_token(std::string text) {
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  base::ByteReader in(base::bytes_of(text));
  const auto take = [&in](std::size_t size) { return base::text_of(in.bytes(size)); };
  take(kTokenPrefix.size());
  JoinToken token;
  token.id = take(JoinToken::kIdDigits);
  token.secret = take(JoinToken::kSecretDigits);
  token.expires = base::ByteReader(base::bytes_of(from_hex(take(kNumberDigits)))).u32();
  if (in.left() < kNumberDigits) return std::nullopt;
  token.address = from_hex(take(in.left() - kNumberDigits));
  if (to_string(token) != text || !is_token_id(token.id) || !base::parse_address(token.address))
    return std::nullopt;
  return token;
}

}  // namespace tools::lockctl
