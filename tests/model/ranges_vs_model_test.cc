// Compares the table's ranges with the model, and with the record locks of the running kernel.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <string>

#include "base/random.h"
#include "tests/model/range_history.h"
#include "tests/model/table_pair.h"

namespace model {
namespace {

// An open file description, which Linux treats as the owner of its record locks.
class OpenFile {
 public:
  OpenFile() : fd_(memfd_create("ranges", MFD_CLOEXEC)) { REQUIRE(fd_ >= 0); }
  explicit OpenFile(const std::string& path) : fd_(open(path.c_str(), O_RDWR | O_CLOEXEC)) {
    REQUIRE(fd_ >= 0);
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile() { close(fd_); }

  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_); }

  // If it succeeds, this is the only lock of the open file.
  bool try_lock(dlm::Mode mode, const dlm::Range& range) {
    if (!set(mode == dlm::Mode::ex ? F_WRLCK : F_RDLCK, range)) return false;
    for (const dlm::Range& rest : {dlm::Range{0, range.start}, dlm::Range{range.end}}) {
      if (rest.valid()) REQUIRE(set(F_UNLCK, rest));
    }
    return true;
  }

 private:
  bool set(int type, const dlm::Range& range) {
    struct flock request = {};
    request.l_type = static_cast<short>(type);
    request.l_whence = SEEK_SET;
    request.l_start = static_cast<off_t>(range.start);
    request.l_len = range.end == dlm::Range::kEnd ? 0 : static_cast<off_t>(range.end - range.start);
    const int error = fcntl(fd_, F_OFD_SETLK, &request) == 0 ? 0 : errno;
    REQUIRE((error == 0 || error == EAGAIN));
    return error == 0;
  }

  int fd_;
};

TEST_CASE("random try-locks and conversions in PR and EX agree with F_OFD_SETLK") {
  std::map<bool, int> outcomes;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    base::Random random(seed);
    const std::uint64_t most = random.between(2, seed % 2 == 0 ? 8 : 300);
    const std::uint64_t offset = seed % 3 == 0 ? std::uint64_t{1} << (8 * sizeof(off_t) - 2) : 0;
    const OpenFile file;
    std::map<dlm::LockName, OpenFile> held;
    dlm::Table table;
    for (std::uint64_t step = 2; step < 1502; ++step) {
      const dlm::LockName name{dlm::SessionId{random.between(1, most)}, dlm::RequestId{1}};
      dlm::Effects effects;
      if (random.chance(1, 3) && held.erase(name) != 0) {
        table.release({name, table.find(name)->token, 0, {}}, effects);
        continue;
      }
      dlm::Range range{offset + random.below(6 * most)};
      if (random.chance(19, 20)) range.end = range.start + random.between(1, 12);
      if (random.chance(1, 30)) range = {};
      const dlm::Mode mode = random.chance(1, 3) ? dlm::Mode::ex : dlm::Mode::pr;
      constexpr dlm::LockFlags kTry = base::lock_flag::no_queue;
      const auto [own, is_new] = held.try_emplace(name, file.path());
      if (is_new) {
        table.acquire(dlm::Acquire{name, full_name_of(0), mode, kTry, {}, 0, 0, range}, effects);
      } else {
        table.convert({name, dlm::RequestId{step}, mode, kTry, {}, 0, range}, effects);
      }
      const bool granted = own->second.try_lock(mode, range);
      REQUIRE(effects[0].kind ==
              (granted ? dlm::Effect::Kind::granted : dlm::Effect::Kind::refused));
      if (is_new && !granted) held.erase(own);
      ++outcomes[granted];
    }
  }
  CHECK(outcomes[true] > 10'000);
  CHECK(outcomes[false] > 10'000);
}

TEST_CASE("random histories with ranges and retained locks follow the rules") {
  std::map<std::string, std::uint64_t> seen;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    const std::string broken = run_range_history(seed, 250, seen);
    REQUIRE_MESSAGE(broken.empty(), broken);
  }
  for (const std::string what :
       {"deadlock at a grant", "deadlock at a request", "deadlock of conversions", "notified",
        "granted from a queue", "parts granted from a queue", "try refused after a recall",
        "range retained", "whole lock retained", "range adopted"}) {
    CAPTURE(what);
    CHECK(seen["ranges: " + what] > 0);
  }
}

}  // namespace
}  // namespace model
