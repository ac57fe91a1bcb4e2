// Parses a join token, both as it is and with a correct checksum appended.
#include "tools/lockctl/admin/join_token.h"
#include "base/address.h"
#include "base/crc32c.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::join_token {

namespace {

using namespace tools::lockctl;

void check(const std::string& text) {
  const auto token = parse_join_token(text);
  if (!token) return;
  require(is_token_id(token->id), "the id is safe in a file name");
  require(token->secret.size() == JoinToken::kSecretDigits, "the secret has its full length");
  require(base::parse_address(token->address).has_value(), "the address is valid");
  require(parse_join_token(to_string(*token)) == token, "a token survives a round trip");
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  const std::string text = base::text_of(bytes_of(data, size));
  check(text);
  base::Buffer checksum;
  base::ByteWriter(checksum).u32(base::crc32c(bytes_of(data, size)));
  check(text + to_hex(view_of(checksum)));
}

}  // namespace fuzz::join_token
