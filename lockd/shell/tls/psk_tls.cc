#include "lockd/shell/tls/psk_tls.h"

#include <array>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "evs/net/psa_lock.h"
#include "lockd/shell/tls/tls_defaults.h"

namespace lockd {

namespace {

constexpr int kPskCiphers[] = {MBEDTLS_TLS_ECDHE_PSK_WITH_CHACHA20_POLY1305_SHA256, 0};
constexpr std::size_t kMessageHeaderBytes = 4;

const unsigned char* unsigned_data(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace

struct PskTls::State {
  explicit State(bool is_server) {
    const auto lock = evs::net::lock_psa();
    mbedtls_ssl_config_init(&config);
    mbedtls_ssl_init(&ssl);
    failed = start_mbedtls() != 0 || use_tls_defaults(config, is_server, kPskCiphers) != 0;
  }
  ~State() {
    const auto lock = evs::net::lock_psa();
    mbedtls_ssl_free(&ssl);
    mbedtls_ssl_config_free(&config);
  }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  void set_up() {
    failed = failed || mbedtls_ssl_setup(&ssl, &config) != 0;
    mbedtls_ssl_set_bio(&ssl, this, write, read, nullptr);
  }

  static int write(void* state, const unsigned char* bytes, std::size_t size) {
    static_cast<State*>(state)->output.append(reinterpret_cast<const char*>(bytes), size);
    return static_cast<int>(size);
  }

  static int read(void* state, unsigned char* bytes, std::size_t size) {
    std::string_view& input = static_cast<State*>(state)->input;
    if (input.empty()) return MBEDTLS_ERR_SSL_WANT_READ;
    const std::size_t copied = input.copy(reinterpret_cast<char*>(bytes), size);
    input.remove_prefix(copied);
    return static_cast<int>(copied);
  }

  static int find_key(void* state, mbedtls_ssl_context* ssl, const unsigned char* name,
                      std::size_t size) {
    auto& self = *static_cast<State*>(state);
    self.identity.assign(reinterpret_cast<const char*>(name), size);
    const auto key = self.lookup(self.identity);
    return key ? mbedtls_ssl_set_hs_psk(ssl, unsigned_data(*key), key->size()) : -1;
  }

  mbedtls_ssl_config config{};
  mbedtls_ssl_context ssl{};
  KeyLookup lookup;
  std::string identity;
  std::string_view input;  // It is borrowed during receive().
  std::string output;
  std::string plain;
  bool established = false;
  bool failed = false;
};

PskTls::PskTls(std::string_view identity, std::string_view key)
    : state_(std::make_unique<State>(false)) {
  const auto lock = evs::net::lock_psa();
  state_->failed |= mbedtls_ssl_conf_psk(&state_->config, unsigned_data(key), key.size(),
                                         unsigned_data(identity), identity.size()) != 0;
  state_->set_up();
  receive({});
}

PskTls::PskTls(KeyLookup lookup) : state_(std::make_unique<State>(true)) {
  const auto lock = evs::net::lock_psa();
  state_->lookup = std::move(lookup);
  mbedtls_ssl_conf_psk_cb(&state_->config, State::find_key, state_.get());
  state_->set_up();
}

PskTls::~PskTls() = default;

void PskTls::receive(std::string_view bytes) {
  State& state = *state_;
  if (state.failed) return;
  const auto lock = evs::net::lock_psa();
  state.input = bytes;
  int code = state.established ? 0 : mbedtls_ssl_handshake(&state.ssl);
  state.established = code == 0;
  std::array<unsigned char, 4096> part{};
  while (state.established && (code = mbedtls_ssl_read(&state.ssl, part.data(), part.size())) > 0)
    state.plain.append(reinterpret_cast<const char*>(part.data()), static_cast<std::size_t>(code));
  state.failed = code != MBEDTLS_ERR_SSL_WANT_READ ||
                 state.plain.size() > kMessageHeaderBytes + kMessageBytesMax;
  state.input = {};
}

std::optional<std::string> PskTls::take_message() {
  base::ByteReader in(base::bytes_of(state_->plain));
  std::string message = base::text_of(in.bytes32());
  if (in.failed()) return std::nullopt;
  state_->plain.erase(0, kMessageHeaderBytes + message.size());
  return message;
}

void PskTls::send(std::string_view message) {
  CHECK(state_->established);
  base::Buffer frame;
  base::ByteWriter(frame).bytes32(base::bytes_of(message));
  const auto lock = evs::net::lock_psa();
  for (base::Bytes left = frame; !left.empty() && !state_->failed;) {
    const int size = mbedtls_ssl_write(
        &state_->ssl, reinterpret_cast<const unsigned char*>(left.data()), left.size());
    state_->failed = size < 0;
    if (size > 0) left = left.subspan(static_cast<std::size_t>(size));
  }
  base::wipe(frame);
}

std::string PskTls::take_output() {
  return std::exchange(state_->output, {});
}

bool PskTls::is_established() const {
  return state_->established && !state_->failed;
}

bool PskTls::has_failed() const {
  return state_->failed;
}

const std::string& PskTls::identity() const {
  return state_->identity;
}

}  // namespace lockd
