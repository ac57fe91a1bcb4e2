
#include <dlfcn.h>

#if __has_include(<openssl/evp.h>)
#include <openssl/err.h>
#include <openssl/evp.h>
#endif

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <utility>
#include <vector>

#include "base/check.h"
#include "evs/net/aead.h"

namespace evs::net {

#ifdef OPENSSL_VERSION_MAJOR

namespace {

// The functions that are used, by their names in the header.
struct Libcrypto {
  decltype(&EVP_CIPHER_CTX_new) new_context = nullptr;
  decltype(&EVP_CIPHER_CTX_free) free_context = nullptr;
  decltype(&EVP_chacha20_poly1305) chacha20_poly1305 = nullptr;
  decltype(&EVP_aes_256_gcm) aes_256_gcm = nullptr;
  decltype(&EVP_CipherInit_ex) init = nullptr;
  decltype(&EVP_CipherUpdate) update = nullptr;
  decltype(&EVP_CipherFinal_ex) finish = nullptr;
  decltype(&EVP_CIPHER_CTX_ctrl) control = nullptr;
  decltype(&ERR_clear_error) clear_errors = nullptr;

  const EVP_CIPHER* evp_cipher(Cipher cipher) const {
    return cipher == Cipher::aes_256_gcm ? aes_256_gcm() : chacha20_poly1305();
  }
};

template <typename Function>
bool find(void* library, const char* name, Function& function) {
  function = reinterpret_cast<Function>(dlsym(library, name));
  return function != nullptr;
}

// Null if it is not there, or lacks something. It stays for the life of the process.
const Libcrypto* libcrypto() {
  static const std::pair<bool, Libcrypto> loaded = [] {
    Libcrypto crypto;
    void* library = dlopen("libcrypto.so.3", RTLD_NOW | RTLD_LOCAL);
    const bool whole = library != nullptr &&
                       find(library, "EVP_CIPHER_CTX_new", crypto.new_context) &&
                       find(library, "EVP_CIPHER_CTX_free", crypto.free_context) &&
                       find(library, "EVP_chacha20_poly1305", crypto.chacha20_poly1305) &&
                       find(library, "EVP_aes_256_gcm", crypto.aes_256_gcm) &&
                       find(library, "EVP_CipherInit_ex", crypto.init) &&
                       find(library, "EVP_CipherUpdate", crypto.update) &&
                       find(library, "EVP_CipherFinal_ex", crypto.finish) &&
                       find(library, "EVP_CIPHER_CTX_ctrl", crypto.control) &&
                       find(library, "ERR_clear_error", crypto.clear_errors);
    return std::pair(whole, crypto);
  }();
  return loaded.first ? &loaded.second : nullptr;
}

const unsigned char* octets(base::Bytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

unsigned char* octets(std::span<std::byte> bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

// The machine's configuration of OpenSSL can forbid a cipher, as FIPS mode does with ChaCha20.
bool allows(const Libcrypto& crypto, Cipher cipher) {
  EVP_CIPHER_CTX* context = crypto.new_context();
  const Secret key;
  const Nonce nonce{};
  const bool allowed =
      context != nullptr && crypto.init(context, crypto.evp_cipher(cipher), nullptr,
                                        octets(key.view()), octets(nonce), 1) == 1;
  crypto.free_context(context);
  if (!allowed) crypto.clear_errors();  // A program that embeds a member may use OpenSSL, too.
  return allowed;
}

// A key that is ready for use, in one direction.
struct Context {
  Secret key;
  EVP_CIPHER_CTX* context = nullptr;
  std::uint64_t used = 0;
};

class OpensslAead final : public Aead {
 public:
  OpensslAead(const Libcrypto& crypto, Cipher cipher) : crypto_(crypto), derives_(cipher) {}
  ~OpensslAead() override {
    // This wipes the keys, too.
    for (auto* contexts : {&sealing_, &opening_}) {
      for (const Context& one : *contexts) crypto_.free_context(one.context);
    }
  }
  OpensslAead(const OpensslAead&) = delete;
  OpensslAead& operator=(const OpensslAead&) = delete;

  Cipher cipher() const override { return derives_.cipher(); }

  Secret derive(const Secret& master, base::Bytes salt, base::Bytes info) override {
    return derives_.derive(master, salt, info);
  }

  void seal(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes plaintext,
            std::span<std::byte> sealed) override {
    CHECK(sealed.size() == plaintext.size() + kTagBytes);
    EVP_CIPHER_CTX* context = context_for(sealing_, key, 1);
    work(context, nonce, header, plaintext, sealed.first(plaintext.size()), 1);
    std::array<unsigned char, kTagBytes> rest{};  // These ciphers leave none.
    int size = 0;
    CHECK(crypto_.finish(context, rest.data(), &size) == 1);
    CHECK(crypto_.control(context, EVP_CTRL_AEAD_GET_TAG, kTagBytes,
                          octets(sealed.last(kTagBytes))) == 1);
  }

  bool open(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes sealed,
            std::span<std::byte> plaintext) override {
    CHECK(sealed.size() == plaintext.size() + kTagBytes);
    EVP_CIPHER_CTX* context = context_for(opening_, key, 0);
    work(context, nonce, header, sealed.first(plaintext.size()), plaintext, 0);
    std::array<std::byte, kTagBytes> tag{};
    std::memcpy(tag.data(), sealed.last(kTagBytes).data(), kTagBytes);
    CHECK(crypto_.control(context, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1);
    std::array<unsigned char, kTagBytes> rest{};
    int size = 0;
    return crypto_.finish(context, rest.data(), &size) == 1;
  }

 private:
  // One for each node that this one may hear, and for the lives that come after them.
  static constexpr std::size_t kContexts = 64;
  using Contexts = std::vector<Context>;

  // Setting a key costs as much as sealing a short datagram, and keys live long.
  EVP_CIPHER_CTX* context_for(Contexts& contexts, const Secret& key, int seals) {
    const auto is_it = [&](const Context& one) {
      return std::memcmp(one.key.view().data(), key.view().data(), kKeyBytes) == 0;
    };
    auto found = std::ranges::find_if(contexts, is_it);
    if (found == contexts.end()) {
      found = contexts.size() < kContexts
                  ? contexts.insert(contexts.end(), Context{{}, crypto_.new_context(), 0})
                  : std::ranges::min_element(contexts, {}, &Context::used);
      CHECK(found->context != nullptr);
      found->key = key;
      const EVP_CIPHER* cipher = crypto_.evp_cipher(derives_.cipher());
      CHECK(crypto_.init(found->context, cipher, nullptr, octets(key.view()), nullptr, seals) == 1);
    }
    found->used = ++uses_;
    return found->context;
  }

  // Nonce, header and text in turn.
  void work(EVP_CIPHER_CTX* context, const Nonce& nonce, base::Bytes header, base::Bytes from,
            std::span<std::byte> to, int seals) const {
    int size = 0;
    CHECK(crypto_.init(context, nullptr, nullptr, nullptr, octets(nonce), seals) == 1);
    CHECK(crypto_.update(context, nullptr, &size, octets(header),
                         static_cast<int>(header.size())) == 1);
    if (from.empty()) return;
    CHECK(crypto_.update(context, octets(to), &size, octets(from), static_cast<int>(from.size())) ==
          1);
  }

  const Libcrypto& crypto_;
  MbedtlsAead derives_;
  Contexts sealing_;
  Contexts opening_;
  std::uint64_t uses_ = 0;
};

}  // namespace

std::unique_ptr<Aead> create_openssl_aead(Cipher cipher) {
  const Libcrypto* crypto = libcrypto();
  if (crypto == nullptr || !allows(*crypto, cipher)) return nullptr;
  return std::make_unique<OpensslAead>(*crypto, cipher);
}

#else  // This program was built without it.

std::unique_ptr<Aead> create_openssl_aead(Cipher) {
  return nullptr;
}

#endif

namespace {

// How long some datagrams of the usual size take; the best of a few rounds.
std::chrono::nanoseconds trial(Aead& aead) {
  constexpr int kRounds = 5;
  constexpr int kDatagrams = 16;
  const Secret key;
  const base::Buffer plaintext(1200);
  base::Buffer sealed(plaintext.size() + kTagBytes);
  std::chrono::nanoseconds best = std::chrono::hours(1);
  for (int round = 0; round < kRounds; ++round) {
    const auto begin = std::chrono::steady_clock::now();
    for (int i = 0; i < kDatagrams; ++i) aead.seal(key, {}, {}, plaintext, sealed);
    best = std::min<std::chrono::nanoseconds>(best, std::chrono::steady_clock::now() - begin);
  }
  return best;
}

}  // namespace

std::unique_ptr<Aead> create_fastest_aead(Cipher cipher) {
  auto mbedtls = std::make_unique<MbedtlsAead>(cipher);
  std::unique_ptr<Aead> openssl = create_openssl_aead(cipher);
  if (!openssl || !self_test(*openssl) || trial(*mbedtls) <= trial(*openssl)) return mbedtls;
  return openssl;
}

std::unique_ptr<Aead> create_faster_aead(Aead& aead) {
  if (aead.cipher() == Cipher::aes_256_gcm) return nullptr;
  std::unique_ptr<Aead> aes = create_fastest_aead(Cipher::aes_256_gcm);
  return self_test(*aes) && 10 * trial(*aes) < 9 * trial(aead) ? std::move(aes) : nullptr;
}

}  // namespace evs::net
