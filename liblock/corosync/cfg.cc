// Implements libcfg, which reports node ids and addresses and shuts down daemons. Listeners are
// consulted before the local daemon shuts down, through messages to a group that each node has for
// this purpose (docs/internals/wire.md).
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "liblock/api/clocks.h"
#include "liblock/corosync/link_status.h"
#include "liblock/corosync/nodes.h"
#include "liblock/corosync/reload.h"

namespace corosync {

// ---- As programs were compiled with it ----

using cfg_shutdown_fn = void(std::uint64_t, int flags);
struct cfg_callbacks {
  cfg_shutdown_fn* shutdown;
};
struct cfg_node_address {
  int length;
  char address[sizeof(sockaddr_in6)];
};
static_assert(sizeof(cfg_node_address) == 32);

namespace {

enum ShutdownFlag : int { kRequest = 0, kRegardless = 1, kImmediate = 2 };

// Whoever has not answered by then is against it.
constexpr base::Duration kAnswerIn = std::chrono::seconds(5);

constexpr std::size_t kReasonBytesMax = protocol::kTextBytesMax;

// Whether this node's daemon may be shut down: a question, or one listener's answer.
struct Ballot {
  std::uint64_t question = 0;
  std::uint32_t listener = 0;  // Who answers; 0: this is the question.
  std::uint32_t word = 0;      // Its flags, or 1 for yes.

  base::Buffer bytes() const {
    base::Buffer out;
    base::ByteWriter writer(out);
    writer.u64(question);
    writer.u32(listener);
    writer.u32(word);
    return out;
  }
  static std::optional<Ballot> read(base::Bytes bytes) {
    base::ByteReader in(bytes);
    Ballot ballot;
    ballot.question = in.u64();
    ballot.listener = in.u32();
    ballot.word = in.u32();
    if (!in.finish()) return std::nullopt;
    return ballot;
  }
};

class Cfg : public NodesHandle {
 public:
  explicit Cfg(cfg_shutdown_fn* shutdown)
      : NodesHandle(protocol::HelloKind::evs), shutdown_(shutdown) {}

  cs_error_t addresses_of(std::uint32_t wanted, std::size_t most, int& count,
                          cfg_node_address* addresses);

  cs_error_t listen();
  cs_error_t stop_listening();
  cs_error_t answer(bool yes);
  cs_error_t shut_down(int flags);

 private:
  void hear(liblock::EvsEvent&& event) override;
  cs_error_t say(const Ballot& ballot);
  base::GroupKey group() const;

  // The others, by the numbers under which they listen.
  base::Result<std::set<std::uint32_t>, cs_error_t> listeners();

  // True if all have said yes, or are gone.
  base::Result<bool, cs_error_t> ask_listeners(int flags);

  cfg_shutdown_fn* const shutdown_;

  // Guarded by the handle's mutex.
  std::uint32_t listens_as_ = 0;  // 0: it does not.
  std::uint64_t to_answer_ = 0;   // The last question that this handle was asked.
  std::uint64_t asks_ = 0;        // The question of its own that is open.
  std::map<std::uint32_t, bool> answers_;
  std::vector<std::uint32_t> in_view_;  // The listeners, as the last view had them.
};

// The address that a host has now.
std::optional<cfg_node_address> resolve(const std::string& host) {
  addrinfo wish{};
  wish.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &wish, &found) != 0) return std::nullopt;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> all(found, &::freeaddrinfo);
  cfg_node_address address{};
  if (found->ai_addrlen > sizeof address.address) return std::nullopt;
  address.length = static_cast<int>(found->ai_addrlen);
  std::memcpy(address.address, found->ai_addr, found->ai_addrlen);
  return address;
}

cs_error_t Cfg::addresses_of(std::uint32_t wanted, std::size_t most, int& count,
                             cfg_node_address* addresses) {
  const auto found = find(wanted);
  if (!found) return found.error();
  count = 0;
  for (const std::string& host : found->hosts) {
    const auto address = resolve(host);
    if (address && static_cast<std::size_t>(count) < most) addresses[count++] = *address;
  }
  return CS_OK;
}

// ---- Shutdown ----

base::GroupKey Cfg::group() const {
  base::GroupKey key;
  const std::string text = "cfg" + std::to_string(node());
  std::copy_n(base::bytes_of(text).begin(), text.size(), key.bytes.begin());
  return key;
}

// A process may listen by many handles. So the number of each is its process id and, above the bits
// that one can have, which handle it is.
cs_error_t Cfg::listen() {
  constexpr std::uint32_t kNext = std::uint32_t{1} << 22;
  Lock lock(mutex_);
  auto as = static_cast<std::uint32_t>(::getpid());
  while (listens_as_ == 0) {
    const auto query = machine_.enter({0, group(), as, "corosync_cfg", ""});
    if (const cs_error_t error = wait_for(lock, query); error != CS_OK) return error;
    const auto denial = machine_.denial(*query);
    if (!denial) {
      listens_as_ = as;
    } else if (*denial == protocol::EvsDenial::too_old) {
      return CS_ERR_TRY_AGAIN;
    } else if (*denial == protocol::EvsDenial::too_many || as > UINT32_MAX - kNext) {
      return CS_ERR_NO_RESOURCES;
    }
    as += kNext;
  }
  // Who asks finds the listeners in the group, and this one is there with its view.
  return wait(lock,
              [this] { return listens_as_ == 0 || std::ranges::contains(in_view_, listens_as_); });
}

cs_error_t Cfg::stop_listening() {
  Lock lock(mutex_);
  if (std::exchange(listens_as_, 0) == 0) return CS_OK;
  return wait_for(lock, machine_.exit(group()));
}

void Cfg::hear(liblock::EvsEvent&& event) {
  if (const auto* view = std::get_if<protocol::EvsView>(&event)) {
    in_view_.clear();
    for (const protocol::EvsProcess& one : view->members) in_view_.push_back(one.pid);
  }
  const auto* kept = std::get_if<liblock::KeptDelivery>(&event);
  if (kept == nullptr || kept->view().sender != machine_.self()) return;
  const std::optional<Ballot> ballot = Ballot::read(kept->view().payload);
  if (!ballot) return;
  if (ballot->listener != 0) {
    if (ballot->question == asks_) answers_[ballot->listener] = ballot->word == 1;
  } else if (listens_as_ != 0 && ballot->question != asks_) {
    to_answer_ = ballot->question;
    tell([this, flags = static_cast<int>(ballot->word)] {
      if (shutdown_ != nullptr) shutdown_(number, flags);
    });
  }
}

cs_error_t Cfg::say(const Ballot& ballot) {
  Lock lock(mutex_);
  const base::GroupKey to = group();
  base::Result<void, liblock::EvsError> sent;
  const auto done = [&] {
    sent = machine_.multicast(protocol::Guarantee::agreed, std::span(&to, 1), ballot.bytes());
    return sent || sent.error() != liblock::EvsError::try_again;
  };
  if (const cs_error_t error = wait(lock, done); error != CS_OK) return error;
  send(lock);
  return sent ? CS_OK : error_of(sent.error());
}

cs_error_t Cfg::answer(bool yes) {
  Ballot ballot;
  {
    const Lock lock(mutex_);
    ballot = {std::exchange(to_answer_, 0), listens_as_, yes ? 1U : 0U};
  }
  return ballot.question == 0 || ballot.listener == 0 ? CS_ERR_ACCESS : say(ballot);
}

base::Result<std::set<std::uint32_t>, cs_error_t> Cfg::listeners() {
  // One page has room for all that a group can have at a node.
  const auto page = ask<protocol::EvsProcesses>(
      protocol::EvsProcessesQuery{0, {group(), {machine_.self().node, {}}, 0}});
  if (!page) return base::error(page.error());
  const Lock lock(mutex_);
  std::set<std::uint32_t> found;
  for (const protocol::EvsProcesses::Process& one : page->processes) {
    const bool listens = one.place.group == group() && one.place.node == machine_.self();
    if (listens && one.place.pid != listens_as_) found.insert(one.place.pid);
  }
  return found;
}

base::Result<bool, cs_error_t> Cfg::ask_listeners(int flags) {
  static std::atomic<std::uint32_t> asked = 0;
  auto left = listeners();
  if (!left) return base::error(left.error());
  if (left->empty()) return true;
  Ballot question;
  {
    Lock lock(mutex_);
    asks_ = question.question = std::uint64_t(::getpid()) << 32U | ++asked;
    answers_.clear();
    const base::GroupKey own = group();
    // It hears the answers from here on.
    const cs_error_t error = wait_for(lock, machine_.join(std::span(&own, 1)));
    if (error != CS_OK) return base::error(error);
  }
  question.word = static_cast<std::uint32_t>(flags);
  if (const cs_error_t error = say(question); error != CS_OK) return base::error(error);
  for (const base::Duration until = liblock::read_clocks().boot + kAnswerIn;
       liblock::read_clocks().boot < until; pause()) {
    left = listeners();
    if (!left) return base::error(left.error());
    const Lock lock(mutex_);
    std::erase_if(*left, [&](std::uint32_t one) { return answers_.count(one) > 0; });
    if (!left->empty()) continue;
    return std::all_of(answers_.begin(), answers_.end(),
                       [](const auto& one) { return one.second; });
  }
  return false;
}

cs_error_t Cfg::shut_down(int flags) {
  if (flags < kRequest || flags > kImmediate) return CS_ERR_INVALID_PARAM;
  if (flags != kImmediate) {
    const auto agreed = ask_listeners(flags);
    if (!agreed) return agreed.error();
    if (!*agreed && flags == kRequest) return CS_ERR_BUSY;
  }
  return stop(node(), "corosync_cfg_try_shutdown");
}

}  // namespace

extern "C" {

cs_error_t corosync_cfg_initialize(std::uint64_t* handle, const cfg_callbacks* callbacks) {
  return initialize<Cfg>(handle, nullptr, callbacks == nullptr ? nullptr : callbacks->shutdown);
}
cs_error_t corosync_cfg_finalize(std::uint64_t handle) {
  return finalize<Cfg>(handle);
}
cs_error_t corosync_cfg_fd_get(std::uint64_t handle, std::int32_t* fd) {
  return get_fd<Cfg>(handle, fd);
}
cs_error_t corosync_cfg_dispatch(std::uint64_t handle, cs_dispatch_flags_t how) {
  return dispatch<Cfg>(handle, how);
}
cs_error_t corosync_cfg_local_get(std::uint64_t handle, unsigned* node) {
  return get_node<Cfg>(handle, node);
}

cs_error_t corosync_cfg_get_node_addrs(std::uint64_t handle, unsigned node, std::size_t most,
                                       int* count, cfg_node_address* addresses) {
  return with<Cfg>(handle, [&](Cfg& cfg) {
    if (count == nullptr || (addresses == nullptr && most > 0)) return CS_ERR_INVALID_PARAM;
    return cfg.addresses_of(node, most, *count, addresses);
  });
}

cs_error_t corosync_cfg_trackstart(std::uint64_t handle, std::uint8_t) {
  return with<Cfg>(handle, [](Cfg& cfg) { return cfg.listen(); });
}
cs_error_t corosync_cfg_trackstop(std::uint64_t handle) {
  return with<Cfg>(handle, [](Cfg& cfg) { return cfg.stop_listening(); });
}
cs_error_t corosync_cfg_try_shutdown(std::uint64_t handle, int flags) {
  return with<Cfg>(handle, [&](Cfg& cfg) { return cfg.shut_down(flags); });
}
cs_error_t corosync_cfg_replyto_shutdown(std::uint64_t handle, int yes) {
  return with<Cfg>(handle, [&](Cfg& cfg) { return cfg.answer(yes != 0); });
}
cs_error_t corosync_cfg_kill_node(std::uint64_t handle, unsigned node, const char* reason) {
  if (reason == nullptr) return CS_ERR_INVALID_PARAM;
  if (std::strlen(reason) > kReasonBytesMax) return CS_ERR_NAME_TOO_LONG;
  return with<Cfg>(handle, [&](Cfg& cfg) { return cfg.stop(node, reason); });
}
cs_error_t corosync_cfg_ring_status_get(std::uint64_t handle, char*** addresses, char*** states,
                                        unsigned* count) {
  if (addresses == nullptr || states == nullptr || count == nullptr) return CS_ERR_INVALID_PARAM;
  return with<Cfg>(handle,
                   [&](Cfg& cfg) { return get_ring_status(cfg, *addresses, *states, *count); });
}
cs_error_t corosync_cfg_node_status_get(std::uint64_t handle, unsigned node, int version,
                                        NodeStatus* status) {
  if (status == nullptr || version != NodeStatus::kVersion) return CS_ERR_INVALID_PARAM;
  return with<Cfg>(handle, [&](Cfg& cfg) { return get_node_status(cfg, node, *status); });
}
cs_error_t corosync_cfg_reload_config(std::uint64_t handle) {
  return with<Cfg>(handle, [](Cfg& cfg) { return reload_configuration(cfg); });
}
// Log rotation calls this. lockd keeps no log file open, so there is nothing to do.
cs_error_t corosync_cfg_reopen_log_files(std::uint64_t handle) {
  return with<Cfg>(handle, [](Cfg& cfg) { return cfg.is_connected() ? CS_OK : CS_ERR_LIBRARY; });
}

}  // extern "C"

}  // namespace corosync
