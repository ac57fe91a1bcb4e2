#include <doctest/doctest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/os/clocks.h"
#include "base/random.h"
#include "evs/net/address.h"
#include "evs/net/aead.h"
#include "evs/net/alarm.h"
#include "evs/net/key_file.h"
#include "evs/net/record.h"
#include "evs/net/send_queue.h"
#include "evs/net/udp_socket.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/has.h"

// The adapters to the system: addresses, sockets and alarms.
namespace {

using evs::net::Address;

TEST_CASE("addresses of both families are read, and written the same") {
  for (const char* text :
       {"127.0.0.1:7001", "192.0.2.255:65535", "[::1]:1", "[2001:db8::1]:7001"}) {
    const auto address = Address::parse(text);
    REQUIRE(address.has_value());
    CHECK(address->to_string() == text);
    CHECK(address->is_ipv6() == (text[0] == '['));
  }
}

TEST_CASE("what is no address is refused, and the text is named") {
  for (const char* text :
       {"", ":", "127.0.0.1", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:65536", "127.0.0.1:70x",
        "127.0.0.1: 7001", "127.0.0.1:+1", "127.0.0:7001", "localhost:7001", "::1:7001",
        "[127.0.0.1]:7001", "[::1:7001", "[]:7001", "[::1]7001", "127.0.0.1:7001 "}) {
    const auto address = Address::parse(text);
    REQUIRE_FALSE(address.has_value());
    CHECK(address.error().find("\"" + std::string(text) + "\"") != std::string::npos);
  }
}

using evs::net::UdpSocket;

// A bound socket, with offload or without.
struct End {
  explicit End(const char* address, bool offload)
      : at(*Address::parse(address)), socket(std::move(*UdpSocket::open(at))) {
    if (offload) socket->use_offload();
  }

  // Everything that comes until `count` datagrams have.
  std::vector<base::Buffer> receive(std::size_t count) {
    std::vector<base::Buffer> all;
    pollfd readable{socket->descriptor(), POLLIN, 0};
    while (all.size() < count && poll(&readable, 1, 10'000) == 1) {
      for (const base::Bytes one : socket->receive()) all.emplace_back(one.begin(), one.end());
    }
    return all;
  }

  Address at;
  std::unique_ptr<UdpSocket> socket;
};

// Each tells its number and its length.
std::vector<base::Buffer> datagrams(const std::vector<std::size_t>& sizes) {
  std::vector<base::Buffer> all;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    all.emplace_back(sizes[i], static_cast<std::byte>(i));
  }
  return all;
}

// Runs of one size, a shorter one behind some of them, longer ones after shorter ones, and more in
// a run than fit into a bundle.
const std::vector<std::size_t> kSizes = {1400, 1400, 1400, 1399, 1400, 60,   60,   60,   61,   1,
                                         60,   9000, 9000, 9000, 9000, 9000, 9000, 9000, 9000, 9000,
                                         100,  100,  30,   20,   20,   20,   1400, 1400};

TEST_CASE("datagrams of any sizes arrive as they are, with offload at either end or none") {
  for (const bool sends : {false, true}) {
    for (const bool receives : {false, true}) {
      CAPTURE(sends);
      CAPTURE(receives);
      End from("127.81.0.1:7461", sends);
      End to("127.81.0.2:7461", receives);
      const auto sent = datagrams(kSizes);
      std::vector<UdpSocket::Outgoing> outgoing;
      for (const base::Buffer& one : sent) outgoing.push_back({&to.at, one});
      CHECK(from.socket->send(outgoing) == sent.size());
      CHECK(to.receive(sent.size()) == sent);
      CHECK(from.socket->send_errors() == 0);
    }
  }
}

TEST_CASE("after a passing error bundles are sent again") {
  End from("127.81.0.7:7461", true);
  End to("127.81.0.8:7461", true);
  const Address nowhere =
      *Address::parse("192.0.2.1:7461");  // There is no way from a loopback address.
  const auto all = datagrams(std::vector<std::size_t>(UdpSocket::kBatch, 1000));
  const auto send = [&](const Address& address) {
    std::vector<UdpSocket::Outgoing> outgoing;
    for (const base::Buffer& one : all) outgoing.push_back({&address, one});
    REQUIRE(from.socket->send(outgoing) == all.size());
  };
  send(to.at);
  REQUIRE(from.socket->bundles_sent() == 1);
  for (std::uint64_t errors = 1; errors <= 3; ++errors) {
    send(nowhere);
    CHECK(from.socket->bundles_refused() == errors);
    const std::uint64_t before = from.socket->bundles_sent();
    send(to.at);
    CHECK(from.socket->bundles_sent() == before + 1);
  }
  CHECK(from.socket->send_errors() == 3 * all.size());
  CHECK(to.receive(4 * all.size()).size() == 4 * all.size());
}

TEST_CASE("the longest datagrams are no bundle, and arrive") {
  End from("127.81.0.1:7462", true);
  End to("127.81.0.2:7462", true);
  const auto sent = datagrams({evs::net::kDatagramBytesMax, evs::net::kDatagramBytesMax, 5});
  std::vector<UdpSocket::Outgoing> outgoing;
  for (const base::Buffer& one : sent) outgoing.push_back({&to.at, one});
  CHECK(from.socket->send(outgoing) == sent.size());
  CHECK(to.receive(sent.size()) == sent);
}

TEST_CASE("a queue sends to each node what is for it, in the order in which it was queued") {
  End from("127.81.0.1:7463", true);
  End first("127.81.0.2:7463", true);
  End second("127.81.0.3:7463", false);
  evs::net::SendQueue queue(*from.socket, {first.at, second.at}, std::nullopt);
  std::vector<base::Buffer> for_first;
  std::vector<base::Buffer> for_second;
  for (std::size_t i = 0; i < 200; ++i) {
    const base::Buffer datagram(i % 7 == 0 ? 50 : 800, static_cast<std::byte>(i));
    const auto to = static_cast<evs::NodeMask>(i % 3 + 1);
    queue.push(to) = datagram;
    if ((to & 1) != 0) for_first.push_back(datagram);
    if ((to & 2) != 0) for_second.push_back(datagram);
  }
  queue.flush();
  CHECK(queue.empty());
  CHECK(first.receive(for_first.size()) == for_first);
  CHECK(second.receive(for_second.size()) == for_second);
}

using base::Duration;
using base::read_clocks;
using evs::net::Alarm;
using std::chrono::hours;
using std::chrono::microseconds;

struct Fixture {
  Fixture() {
    alarm->on_due([this] {
      ++calls;
      called = base::read_clocks().boot;
    });
  }

  Loop loop;
  std::unique_ptr<Alarm> alarm = Alarm::create(loop.loop).value();
  int calls = 0;
  Duration called{};
};

TEST_CASE_FIXTURE(Fixture, "an alarm calls once, when it is due and not before") {
  const Duration due = base::read_clocks().boot + microseconds(2500);
  alarm->set(due);
  CHECK(calls == 0);
  CHECK(loop.run_until([&] { return calls > 0; }));
  CHECK(called >= due);
  const Duration second = base::read_clocks().boot + microseconds(300);
  alarm->set(second);
  CHECK(loop.run_until([&] { return calls > 1; }));
  CHECK(called >= second);
  CHECK(calls == 2);
}

TEST_CASE_FIXTURE(Fixture, "what is due already comes at once, from the loop") {
  alarm->set(Duration(0));
  CHECK(calls == 0);
  CHECK(loop.run_until([&] { return calls > 0; }));
  // The same time once more.
  alarm->set(Duration(0));
  CHECK(loop.run_until([&] { return calls > 1; }));
}

TEST_CASE_FIXTURE(Fixture, "a time that is put off comes, and not before it is due") {
  alarm->set(base::read_clocks().boot);
  const Duration due = base::read_clocks().boot + microseconds(5000);
  alarm->set(due);
  CHECK(loop.run_until([&] { return calls > 0; }));
  CHECK(called >= due);
}

TEST_CASE_FIXTURE(Fixture, "a time that is set anew takes the place of the one before") {
  alarm->set(base::read_clocks().boot);
  alarm->set(base::read_clocks().boot + hours(1));
  uv_run(&loop.loop, UV_RUN_NOWAIT);
  CHECK(calls == 0);
  alarm->set(std::nullopt);
  uv_run(&loop.loop, UV_RUN_NOWAIT);
  CHECK(calls == 0);
  alarm->set(base::read_clocks().boot + microseconds(100));
  CHECK(loop.run_until([&] { return calls > 0; }));
}

}  // namespace

// Ciphers, and the file that their key comes from.
namespace {

// Ciphers.

using evs::net::Aead;
using evs::net::Cipher;
using evs::net::MbedtlsAead;
using evs::net::Nonce;
using evs::net::Secret;

// An AEAD with one thing wrong.
class Broken final : public Aead {
 public:
  enum class How { wrong_cipher, accepts_all, refuses_all, constant_key };
  Broken(How how, Cipher cipher) : how_(how), aead_(cipher) {}

  Cipher cipher() const override { return aead_.cipher(); }
  Secret derive(const Secret& master, base::Bytes salt, base::Bytes info) override {
    return how_ == How::constant_key ? master : aead_.derive(master, salt, info);
  }
  void seal(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes plaintext,
            std::span<std::byte> sealed) override {
    aead_.seal(key, nonce, how_ == How::wrong_cipher ? base::Bytes{} : header, plaintext, sealed);
  }
  bool open(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes sealed,
            std::span<std::byte> plaintext) override {
    if (how_ == How::refuses_all) return false;
    if (aead_.open(key, nonce, header, sealed, plaintext)) return true;
    return how_ == How::accepts_all;
  }

 private:
  How how_;
  MbedtlsAead aead_;
};

std::string verdict(Broken::How how, Cipher cipher) {
  Broken broken(how, cipher);
  const auto result = self_test(broken);
  return result ? "" : result.error();
}

TEST_CASE("mbedTLS passes the self-test with each cipher") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead aead(cipher);
    const auto result = self_test(aead);
    CHECK_MESSAGE(result.has_value(), (result ? "" : result.error()));
  }
}

// Python's hmac module computed these answers, by the steps of RFC 5869.
TEST_CASE("every version of mbedTLS derives the same keys") {
  Secret master;
  for (std::size_t i = 0; i < evs::net::kKeyBytes; ++i)
    master.bytes()[i] = static_cast<std::byte>(i);
  const auto derive = [&master](std::string_view salt, std::string_view info) {
    const Secret key = MbedtlsAead().derive(master, base::bytes_of(salt), base::bytes_of(info));
    std::string digits;
    for (const std::byte byte : key.view()) {
      for (const std::byte half : {byte >> 4U, byte & std::byte{15}})
        digits += "0123456789abcdef"[std::to_integer<int>(half)];
    }
    return digits;
  };
  CHECK(derive("salt", "info") ==
        "64cc2a23b7a1da4310420350405fdf5d632cb9bda3700d753e96cbcfeb81d449");
  CHECK(derive("", "") == "37ad29109f43265287804b674e2653d0a513718907f97fca97c95bded8104bbf");
}

TEST_CASE("members in different threads can seal at the same time") {
  std::vector<std::future<bool>> threads;
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    threads.push_back(std::async(std::launch::async, [cipher] {
      MbedtlsAead aead(cipher);
      bool sound = true;
      for (int i = 0; i < 200 && sound; ++i) sound = self_test(aead).has_value();
      return sound;
    }));
  }
  for (auto& thread : threads) CHECK(thread.get());
}

TEST_CASE("OpenSSL seals the same bytes as mbedTLS, and each opens what the other sealed") {
  base::Random random(7);
  const auto bytes = [&](std::span<std::byte> to) {
    for (std::byte& byte : to) byte = static_cast<std::byte>(random.below(256));
  };
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead mbedtls(cipher);
    const std::unique_ptr<Aead> openssl = evs::net::create_openssl_aead(cipher);
    if (!openssl) return;  // It is not on this machine.
    CHECK(self_test(*openssl));
    std::vector<Secret> keys(100);  // More than it keeps ready.
    for (Secret& key : keys) bytes(key.bytes());
    for (int i = 0; i < 1000; ++i) {
      const Secret& key = keys[random.below(keys.size())];
      Nonce nonce;
      bytes(nonce);
      base::Buffer header(1 + random.below(64)), text(random.below(2000));
      bytes(header);
      bytes(text);
      base::Buffer one(text.size() + evs::net::kTagBytes), other(one.size()), opened(text.size());
      mbedtls.seal(key, nonce, header, text, one);
      openssl->seal(key, nonce, header, text, other);
      REQUIRE(one == other);
      REQUIRE(openssl->open(key, nonce, header, one, opened));
      REQUIRE(opened == text);
      one[random.below(one.size())] ^= std::byte{4};
      REQUIRE_FALSE(openssl->open(key, nonce, header, one, opened));
    }
  }
}

TEST_CASE("the self-test fails closed on each broken AEAD") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    const std::string name = cipher == Cipher::aes_256_gcm ? "AES-256-GCM" : "ChaCha20-Poly1305";
    CHECK(verdict(Broken::How::wrong_cipher, cipher) == "the AEAD does not compute " + name);
    CHECK(verdict(Broken::How::accepts_all, cipher) == "the AEAD accepts a changed datagram");
    CHECK(verdict(Broken::How::refuses_all, cipher) == "the AEAD does not open what it sealed");
    CHECK(verdict(Broken::How::constant_key, cipher) ==
          "the key derivation gives one key for two purposes");
  }
}

TEST_CASE("an empty text can be sealed and opened") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead aead(cipher);
    base::Buffer sealed(evs::net::kTagBytes);
    aead.seal({}, {}, {}, {}, sealed);
    CHECK(aead.open({}, {}, {}, sealed, {}));
    sealed[3] ^= std::byte{1};
    CHECK_FALSE(aead.open({}, {}, {}, sealed, {}));
  }
}

// The file.

using evs::net::read_key_file;

class Folder {
 public:
  Folder() {
    std::string pattern =
        (std::filesystem::temp_directory_path() / "key_file_test.XXXXXX").string();
    REQUIRE(mkdtemp(pattern.data()) != nullptr);
    path_ = pattern;
  }
  ~Folder() { std::filesystem::remove_all(path_); }

  std::string file(const std::string& content, mode_t mode) const {
    const std::string path = path_ + "/cluster.key";
    std::ofstream(path, std::ios::binary) << content;
    REQUIRE(chmod(path.c_str(), mode) == 0);
    return path;
  }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

const std::string kKey = "0123456789abcdef0123456789ABCDEF";

std::string error_of(const std::string& path) {
  const auto key = read_key_file(path);
  return key ? "no error" : key.error();
}

TEST_CASE("a key file of 32 bytes that only its owner can use is read") {
  const Folder folder;
  for (mode_t mode : {0600u, 0400u}) {
    const auto key = read_key_file(folder.file(kKey, mode));
    REQUIRE(key.has_value());
    CHECK(key->in_use == evs::net::KeyId{1});
    CHECK(base::text_of(key->sealing().master.view()) == kKey);
    std::filesystem::remove(folder.path() + "/cluster.key");
  }
}

TEST_CASE("a missing key file is named, with the command that makes one") {
  const Folder folder;
  const std::string path = folder.path() + "/none.key";
  const std::string error = error_of(path);
  CHECK(has(error, path));
  CHECK(has(error, "missing"));
  CHECK(has(error, "lockctl keygen " + path));
}

TEST_CASE("a key file that others can use is refused, with the command that mends it") {
  const Folder folder;
  for (mode_t mode : {0640u, 0604u, 0620u, 0602u, 0610u, 0601u, 0666u}) {
    const std::string path = folder.file(kKey, mode);
    CHECK(has(error_of(path), "chmod 600 " + path));
  }
}

TEST_CASE("a key file of another form is refused, with the command that makes a new one") {
  const Folder folder;
  for (const std::string& content :
       {std::string(), kKey.substr(1), kKey + "\n", kKey + kKey, std::string(5000, 'x')}) {
    const std::string path = folder.file(content, 0600);
    CHECK(has(error_of(path), "neither 32 bytes long nor a list of keys"));
    CHECK(has(error_of(path), "lockctl keygen"));
  }
  CHECK(has(error_of(folder.file("ringlock keys\nuse 0\n", 0600)), "line 2 needs a key id"));
}

TEST_CASE("a file with several keys is read, and its key in use seals") {
  const Folder folder;
  const std::string ones(64, '1');
  const std::string twos(64, '2');
  const auto keys = read_key_file(
      folder.file("ringlock keys\nuse 7\nkey 3 " + ones + "\nkey 7 " + twos + "\n", 0600));
  REQUIRE(keys.has_value());
  CHECK(keys->keys.size() == 2);
  CHECK(keys->sealing().id == evs::net::KeyId{7});
  CHECK(base::text_of(keys->sealing().master.view()) == std::string(32, 0x22));
  REQUIRE(keys->find(evs::net::KeyId{3}) != nullptr);
  CHECK(base::text_of(keys->find(evs::net::KeyId{3})->master.view()) == std::string(32, 0x11));
  CHECK(keys->find(evs::net::KeyId{1}) == nullptr);
}

TEST_CASE("a folder or a fifo in place of the key file is refused at once") {
  const Folder folder;
  CHECK(has(error_of(folder.path()), "not a regular file"));
  const std::string fifo = folder.path() + "/fifo";
  REQUIRE(mkfifo(fifo.c_str(), 0600) == 0);
  CHECK(has(error_of(fifo), "not a regular file"));
}

TEST_CASE("a key file of another user is refused") {
  const Folder folder;
  const std::string path = folder.file(kKey, 0600);
  if (chown(path.c_str(), 12345, 0) != 0) return;  // Only root can give a file away.
  CHECK(has(error_of(path), "belongs to user 12345"));
}

}  // namespace
