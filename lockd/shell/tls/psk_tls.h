// Messages over TLS with a pre-shared key, on buffers in memory. The handshake also exchanges
// ephemeral keys (ECDHE-PSK), so even with the pre-shared key a recording cannot be decrypted.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace lockd {

class PskTls {
 public:
  static constexpr std::size_t kMessageBytesMax = std::size_t{2} * 1024 * 1024;

  // Returns the key for the identity that a client has named, which may be any bytes.
  using KeyLookup = std::function<std::optional<std::string>(const std::string& identity)>;

  // A client, whose first bytes are then in take_output(). A key has 16 to 32 bytes.
  PskTls(std::string_view identity, std::string_view key);

  // A server.
  explicit PskTls(KeyLookup lookup);

  ~PskTls();
  PskTls(const PskTls&) = delete;
  PskTls& operator=(const PskTls&) = delete;

  // Processes bytes from the other end. Drain take_message() before the next call.
  void receive(std::string_view bytes);
  std::optional<std::string> take_message();

  // The connection must be established.
  void send(std::string_view message);
  std::string take_output();

  // Whether both ends have proved that they have the key, and nothing has failed since.
  bool is_established() const;
  bool has_failed() const;

  // For a server: the identity whose key it has looked up.
  const std::string& identity() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace lockd
