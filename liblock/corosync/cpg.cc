// Implements libcpg on lockd's process groups. Each handle is an instance that can be in one group.
#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "base/cpg_name.h"
#include "liblock/corosync/cpg_message.h"
#include "liblock/corosync/handle.h"

namespace corosync {

// ---- As programs were compiled with it ----

constexpr std::size_t kNameBytesMax = 128;
constexpr std::size_t kAddressesMax = 128;  // That a program has room for in cpg_membership_get().
constexpr unsigned kInitialTotem = 1;       // In the flags of its callbacks.

struct cpg_name {
  std::uint32_t length;
  char value[kNameBytesMax];
};
struct cpg_address {
  std::uint32_t node;
  std::uint32_t pid;
  std::uint32_t reason;
};
struct cpg_ring_id {
  std::uint32_t node;
  std::uint64_t sequence;
};
struct cpg_iteration_description {
  cpg_name group;
  std::uint32_t node;
  std::uint32_t pid;
};
enum cpg_iteration_type { names_only = 1, one_group = 2, all_groups = 3 };

using cpg_deliver_fn = void(std::uint64_t, const cpg_name*, std::uint32_t node, std::uint32_t pid,
                            void* message, std::size_t size);
using cpg_view_fn = void(std::uint64_t, const cpg_name*, const cpg_address* members,
                         std::size_t members_len, const cpg_address* left, std::size_t left_len,
                         const cpg_address* joined, std::size_t joined_len);
using cpg_totem_fn = void(std::uint64_t, cpg_ring_id, std::uint32_t members_len,
                          const std::uint32_t* members);

struct cpg_callbacks {
  cpg_deliver_fn* deliver;
  cpg_view_fn* view;
};
struct cpg_model_data {
  int model;
  cpg_deliver_fn* deliver;
  cpg_view_fn* view;
  cpg_totem_fn* totem;
  unsigned flags;
};

static_assert(sizeof(cpg_name) == 132 && sizeof(cpg_address) == 12 && sizeof(cpg_ring_id) == 16);
static_assert(sizeof(cpg_iteration_description) == 140);
static_assert(sizeof(void*) != 8 || sizeof(cpg_model_data) == 40);

namespace {

// Of one message, however many pieces it is sent in.
constexpr std::size_t kMessageBytesMax = std::size_t{64} * 1024 * 1024;

static_assert(CpgPiece::kHeaderBytes + CpgPiece::kBytesMax <= protocol::kEvsPayloadBytesMax);

std::string text_of(const cpg_name& name) {
  return {name.value, name.length};
}

cpg_name name_of(const std::string& text) {
  cpg_name name{};
  name.length = static_cast<std::uint32_t>(std::min(text.size(), kNameBytesMax));
  std::memcpy(name.value, text.data(), name.length);
  return name;
}

// CS_OK if it can be the name of a group.
cs_error_t check(const cpg_name* name) {
  if (name == nullptr) return CS_ERR_INVALID_PARAM;
  return name->length > kNameBytesMax ? CS_ERR_NAME_TOO_LONG : CS_OK;
}

// Reasons have the numbers of corosync.
std::vector<cpg_address> addresses_of(const std::vector<protocol::EvsProcess>& processes,
                                      std::uint32_t reason) {
  std::vector<cpg_address> all;
  all.reserve(processes.size());
  for (const protocol::EvsProcess& one : processes) {
    all.push_back({base::value(one.node.node), one.pid, reason});
  }
  return all;
}

// The bytes of several pieces of memory, one behind the other.
class Gathered {
 public:
  Gathered(const iovec* parts, unsigned count)
      : parts_(parts), count_(parts == nullptr ? 0 : count) {
    for (unsigned i = 0; i < count_; ++i) size_ += parts[i].iov_len;
  }
  std::size_t size() const { return size_; }

  // Appends the next ones, up to so many.
  void take(std::size_t most, base::Buffer& out) {
    while (most > 0 && part_ < count_) {
      const auto* from = static_cast<const std::byte*>(parts_[part_].iov_base) + taken_;
      const std::size_t size = std::min(most, parts_[part_].iov_len - taken_);
      out.insert(out.end(), from, from + size);
      most -= size;
      taken_ += size;
      if (taken_ < parts_[part_].iov_len) break;
      ++part_;
      taken_ = 0;
    }
  }

 private:
  const iovec* parts_;
  unsigned count_;
  std::size_t size_ = 0;
  unsigned part_ = 0;
  std::size_t taken_ = 0;  // Of this part.
};

// What cpg_iteration_initialize() found, and how far the program has come.
struct Iteration {
  std::vector<cpg_iteration_description> found;
  std::size_t next = 0;
};

class Cpg : public Handle {
 public:
  explicit Cpg(const cpg_model_data& callbacks)
      : Handle(protocol::HelloKind::evs), callbacks_(callbacks) {}
  ~Cpg() override {
    for (const std::uint64_t one : iterations_) Handles<Iteration>::all().remove(one);
  }

  cs_error_t follow();
  cs_error_t join(const cpg_name& name);
  cs_error_t leave_group(const cpg_name& name);
  cs_error_t multicast(protocol::Guarantee guarantee, Gathered message);

  // Who is in this group, or in all of these programs' groups, as they are now.
  base::Result<std::vector<cpg_iteration_description>, cs_error_t> processes(const cpg_name* only);

  // It ends with this handle, or before.
  std::uint64_t keep(Iteration iteration);

 private:
  struct Group {
    cpg_name name{};
    base::GroupKey key;
    std::uint32_t pid = 0;
    bool leaves = false;
  };

  void hear(liblock::EvsEvent&& event) override {
    std::visit([this](auto& one) { on(std::move(one)); }, event);
  }
  void on(liblock::KeptDelivery&& kept);
  void on(protocol::EvsView&& view);
  void on(protocol::EvsConfiguration&& configuration);
  void on(protocol::EvsSettled&& settled);
  void on(protocol::VoteState&& quorum);
  template <typename Other>
  void on(Other&&) {}
  void tell_message(const base::Processor& sender, std::uint32_t pid, std::byte* bytes,
                    std::size_t size, std::shared_ptr<void> owner);
  void tell_ring();

  // So that a program which comes again at once finds its last life over.
  bool takes_leave() const override { return group_ != nullptr; }

  const cpg_model_data callbacks_;

  // Guarded by the handle's mutex. Callbacks that wait share the group.
  std::shared_ptr<Group> group_;
  CpgAssembly assembly_;
  std::uint32_t sent_ = 0;  // Messages.
  base::RingId told_;       // The ring of the last totem callback, or the one that was there first.
  std::vector<std::uint64_t> iterations_;
};

// ---- What the daemon says ----

void Cpg::on(liblock::KeptDelivery&& kept) {
  const protocol::EvsDeliveryView& delivery = kept.view();
  const std::optional<CpgPiece> piece = CpgPiece::read(delivery.payload);
  if (!piece || group_ == nullptr) return;
  const base::Processor sender = delivery.sender;
  if (piece->is_whole()) {
    // These bytes are ours: programs write into a message that they are given.
    auto* bytes = const_cast<std::byte*>(piece->bytes.data());
    tell_message(sender, piece->pid, bytes, piece->total,
                 std::make_shared<liblock::KeptDelivery>(std::move(kept)));
  } else if (auto whole = assembly_.add(sender, *piece)) {
    const auto owner = std::make_shared<base::Buffer>(std::move(*whole));
    tell_message(sender, piece->pid, owner->data(), owner->size(), owner);
  }
}

void Cpg::tell_message(const base::Processor& sender, std::uint32_t pid, std::byte* bytes,
                       std::size_t size, std::shared_ptr<void> owner) {
  const std::uint32_t node = base::value(sender.node);
  tell(
      [this, group = group_, node, pid, bytes, size, owner = std::move(owner)] {
        if (callbacks_.deliver == nullptr) return;
        callbacks_.deliver(number, &group->name, node, pid, bytes, size);
      },
      protocol::evs_cost(1, size));
}

void Cpg::on(protocol::EvsView&& view) {
  if (group_ == nullptr) return;
  const auto own = [&](const protocol::EvsProcess& one) {
    return one.node == machine_.self() && one.pid == group_->pid;
  };
  const auto reason = static_cast<std::uint32_t>(view.cause);
  tell(
      [this, group = group_, members = addresses_of(view.members, 0),
       left = addresses_of(view.left, reason), joined = addresses_of(view.joined, reason)] {
        if (callbacks_.view == nullptr) return;
        callbacks_.view(number, &group->name, address_of(members), members.size(), address_of(left),
                        left.size(), address_of(joined), joined.size());
      },
      protocol::evs_cost(0, view.members.size() * sizeof(cpg_address)));
  for (const protocol::EvsProcess& one : view.left) assembly_.forget(one.node, one.pid);
  const bool begins = std::any_of(view.joined.begin(), view.joined.end(), own);
  if (begins && (callbacks_.flags & kInitialTotem) != 0) tell_ring();
  if (std::any_of(view.left.begin(), view.left.end(), own)) group_.reset();
}

// The program hears of lost nodes when it also hears from libquorum whether the others are a
// majority. Pacemaker sleeps for a second where the one comes without the other.
void Cpg::on(protocol::EvsConfiguration&& configuration) {
  if (configuration.kind == protocol::EvsKind::transitional) hold();
}

void Cpg::on(protocol::EvsSettled&& settled) {
  const bool is_new = settled.ring != std::exchange(told_, settled.ring);
  if (is_new && callbacks_.totem != nullptr) tell_ring();
}

void Cpg::on(protocol::VoteState&& quorum) {
  if (quorum.ring == ring().ring) release();
}

void Cpg::tell_ring() {
  std::vector<std::uint32_t> nodes;
  for (const base::Processor& one : ring().members) nodes.push_back(base::value(one.node));
  const cpg_ring_id id{base::value(ring().ring.representative), ring().ring.sequence};
  tell([this, id, nodes] {
    if (callbacks_.totem == nullptr) return;
    const std::vector<std::uint32_t> shown = without_witnesses(nodes);
    callbacks_.totem(number, id, static_cast<std::uint32_t>(shown.size()), address_of(shown));
  });
}

// ---- What the program wants ----

cs_error_t Cpg::follow() {
  told_ = ring().ring;  // No other thread has the handle yet.
  return Handle::follow();
}

cs_error_t Cpg::join(const cpg_name& name) {
  Lock lock(mutex_);
  if (group_ != nullptr && !group_->leaves) return CS_ERR_EXIST;
  // The end of the last time comes first.
  const auto free = [&] { return group_ == nullptr; };
  if (const cs_error_t error = wait(lock, free); error != CS_OK) return error;
  const std::string text = text_of(name);
  const base::GroupKey key = base::cpg_key_of(text);
  const auto pid = static_cast<std::uint32_t>(getpid());
  std::string program = program_invocation_short_name;
  program.resize(std::min(program.size(), protocol::kProcessNameBytesMax));
  const bool in_key = base::cpg_name_of(key, "") == text;
  const auto query = machine_.enter({0, key, pid, std::move(program), in_key ? "" : text});
  // The view may come with the answer.
  const auto group = std::make_shared<Group>(Group{name, key, pid, false});
  group_ = group;
  const cs_error_t error = wait_for(lock, query);
  const auto denial = query ? machine_.denial(*query) : std::nullopt;
  if (error == CS_OK && !denial) return CS_OK;
  if (group_ == group) group_.reset();
  if (error != CS_OK) return error;
  switch (*denial) {
    case protocol::EvsDenial::there_already:
      return CS_ERR_EXIST;
    case protocol::EvsDenial::too_many:
      return CS_ERR_NO_RESOURCES;
    default:
      return CS_ERR_TRY_AGAIN;  // Its last life ends, or a node is still to be updated.
  }
}

cs_error_t Cpg::leave_group(const cpg_name& name) {
  Lock lock(mutex_);
  if (group_ == nullptr || group_->leaves || text_of(group_->name) != text_of(name)) {
    return CS_ERR_NOT_EXIST;
  }
  group_->leaves = true;
  return wait_for(lock, machine_.exit(group_->key));
}

cs_error_t Cpg::multicast(protocol::Guarantee guarantee, Gathered message) {
  if (message.size() > kMessageBytesMax) return CS_ERR_TOO_BIG;
  Lock lock(mutex_);
  if (group_ == nullptr || group_->leaves) {
    if (!is_connected()) return CS_ERR_LIBRARY;
    // As there: a message of one piece goes to nobody, and that is no error.
    return message.size() > CpgPiece::kBytesMax ? CS_ERR_NOT_EXIST : CS_OK;
  }
  const base::GroupKey key = group_->key;
  CpgPiece piece;
  piece.pid = group_->pid;
  piece.message = ++sent_;
  piece.total = static_cast<std::uint32_t>(message.size());
  base::Buffer payload;
  do {
    payload.clear();
    piece.write_header(payload);
    message.take(CpgPiece::kBytesMax, payload);
    base::Result<void, liblock::EvsError> sent;
    const auto done = [&] {
      sent = machine_.multicast(guarantee, std::span(&key, 1), payload);
      return sent || sent.error() != liblock::EvsError::try_again;
    };
    // There may be room already, behind events that nobody has taken. A message that has begun
    // waits for it.
    if (!done() && has_room() && read()) done();
    if (!sent && sent.error() == liblock::EvsError::try_again && piece.offset > 0) {
      if (const cs_error_t error = wait(lock, done); error != CS_OK) return error;
    }
    if (!sent) return leave(lock, is_connected() ? error_of(sent.error()) : CS_ERR_LIBRARY);
    send(lock);
    if (is_broken()) return CS_ERR_LIBRARY;
    piece.offset += static_cast<std::uint32_t>(payload.size() - CpgPiece::kHeaderBytes);
  } while (piece.offset < piece.total);
  return leave(lock, CS_OK);
}

base::Result<std::vector<cpg_iteration_description>, cs_error_t> Cpg::processes(
    const cpg_name* only) {
  std::vector<cpg_iteration_description> all;
  protocol::EvsProcessesQuery question;
  if (only != nullptr) question.after.group = base::cpg_key_of(text_of(*only));
  for (;;) {
    const auto page = ask<protocol::EvsProcesses>(question);
    if (!page) return base::error(page.error());
    for (const protocol::EvsProcesses::Process& one : page->processes) {
      // A listing that does not move on would never end.
      if (one.place <= question.after) return base::error(CS_ERR_LIBRARY);
      question.after = one.place;
      const std::optional<std::string> name = base::cpg_name_of(one.place.group, one.title);
      if (only != nullptr && name != text_of(*only)) return all;
      if (name) all.push_back({name_of(*name), base::value(one.place.node.node), one.place.pid});
    }
    if (page->processes.empty()) return all;
  }
}

std::uint64_t Cpg::keep(Iteration iteration) {
  const Lock lock(mutex_);
  std::erase_if(iterations_, [](auto one) { return !Handles<Iteration>::all().find(one); });
  iterations_.push_back(
      Handles<Iteration>::all().add(std::make_shared<Iteration>(std::move(iteration))));
  return iterations_.back();
}

}  // namespace

extern "C" {

cs_error_t cpg_model_initialize(std::uint64_t* handle, int model, const cpg_model_data* callbacks,
                                void* context) {
  cpg_model_data given{};
  if (callbacks != nullptr) given = *callbacks;
  if (model != 1 || (given.flags & ~kInitialTotem) != 0) return CS_ERR_INVALID_PARAM;
  return initialize_following<Cpg>(handle, context, given);
}

cs_error_t cpg_initialize(std::uint64_t* handle, const cpg_callbacks* callbacks) {
  cpg_model_data given{};
  if (callbacks != nullptr) {
    given.deliver = callbacks->deliver;
    given.view = callbacks->view;
  }
  return cpg_model_initialize(handle, 1, &given, nullptr);
}

cs_error_t cpg_finalize(std::uint64_t handle) {
  return finalize<Cpg>(handle);
}
cs_error_t cpg_fd_get(std::uint64_t handle, int* fd) {
  return get_fd<Cpg>(handle, fd);
}
cs_error_t cpg_local_get(std::uint64_t handle, unsigned* node) {
  return get_node<Cpg>(handle, node);
}
cs_error_t cpg_context_get(std::uint64_t handle, void** context) {
  return get_context<Cpg>(handle, context);
}
cs_error_t cpg_context_set(std::uint64_t handle, void* context) {
  return set_context<Cpg>(handle, context);
}
cs_error_t cpg_dispatch(std::uint64_t handle, cs_dispatch_flags_t how) {
  return dispatch<Cpg>(handle, how);
}

cs_error_t cpg_max_atomic_msgsize_get(std::uint64_t handle, std::uint32_t* size) {
  return with<Cpg>(handle, [&](Cpg&) {
    if (size == nullptr) return CS_ERR_INVALID_PARAM;
    *size = CpgPiece::kBytesMax;
    return CS_OK;
  });
}

// Never: whoever may not send is told so by TRY_AGAIN.
cs_error_t cpg_flow_control_state_get(std::uint64_t handle, int* enabled) {
  return with<Cpg>(handle, [&](Cpg&) {
    if (enabled == nullptr) return CS_ERR_INVALID_PARAM;
    *enabled = 0;
    return CS_OK;
  });
}

cs_error_t cpg_join(std::uint64_t handle, const cpg_name* group) {
  if (const cs_error_t error = check(group); error != CS_OK) return error;
  return with<Cpg>(handle, [&](Cpg& cpg) { return cpg.join(*group); });
}

cs_error_t cpg_leave(std::uint64_t handle, const cpg_name* group) {
  if (const cs_error_t error = check(group); error != CS_OK) return error;
  return with<Cpg>(handle, [&](Cpg& cpg) { return cpg.leave_group(*group); });
}

// corosync has the agreed order alone, and takes the other guarantees for it. Safe is more.
cs_error_t cpg_mcast_joined(std::uint64_t handle, int guarantee, const iovec* parts,
                            unsigned count) {
  return with<Cpg>(handle, [&](Cpg& cpg) {
    if (parts == nullptr && count > 0) return CS_ERR_INVALID_PARAM;
    const bool safe = guarantee == static_cast<int>(protocol::Guarantee::safe);
    return cpg.multicast(safe ? protocol::Guarantee::safe : protocol::Guarantee::agreed,
                         Gathered(parts, count));
  });
}

cs_error_t cpg_membership_get(std::uint64_t handle, const cpg_name* group, cpg_address* members,
                              int* count) {
  if (const cs_error_t error = check(group); error != CS_OK) return error;
  if (members == nullptr || count == nullptr) return CS_ERR_INVALID_PARAM;
  return with<Cpg>(handle, [&](Cpg& cpg) {
    const auto found = cpg.processes(group);
    if (!found) return found.error();
    *count = static_cast<int>(std::min(found->size(), kAddressesMax));
    for (int i = 0; i < *count; ++i) {
      const auto& one = (*found)[static_cast<std::size_t>(i)];
      members[i] = {one.node, one.pid, 0};
    }
    return CS_OK;
  });
}

// Memory that is sent without a copy there. Here it is memory like any other.
cs_error_t cpg_zcb_alloc(std::uint64_t handle, std::size_t size, void** buffer) {
  return with<Cpg>(handle, [&](Cpg&) {
    if (buffer == nullptr) return CS_ERR_INVALID_PARAM;
    *buffer = std::malloc(size);
    return *buffer == nullptr ? CS_ERR_NO_MEMORY : CS_OK;
  });
}
cs_error_t cpg_zcb_free(std::uint64_t handle, void* buffer) {
  std::free(buffer);
  return with<Cpg>(handle, [](Cpg&) { return CS_OK; });
}
cs_error_t cpg_zcb_mcast_joined(std::uint64_t handle, int guarantee, void* message,
                                std::size_t size) {
  const iovec all{message, size};
  return cpg_mcast_joined(handle, guarantee, &all, 1);
}

cs_error_t cpg_iteration_initialize(std::uint64_t handle, int type, const cpg_name* group,
                                    std::uint64_t* iteration) {
  const bool one = type == one_group;
  if (type < names_only || type > all_groups || one != (group != nullptr)) {
    return CS_ERR_INVALID_PARAM;
  }
  if (iteration == nullptr) return CS_ERR_INVALID_PARAM;
  if (one && group->length > kNameBytesMax) return CS_ERR_NAME_TOO_LONG;
  return with<Cpg>(handle, [&](Cpg& cpg) {
    auto found = cpg.processes(group);
    if (!found) return found.error();
    Iteration all;
    for (const cpg_iteration_description& process : *found) {
      const bool again =
          !all.found.empty() && text_of(all.found.back().group) == text_of(process.group);
      if (type != names_only) {
        all.found.push_back(process);
      } else if (!again) {
        all.found.push_back({process.group, 0, 0});
      }
    }
    *iteration = cpg.keep(std::move(all));
    return CS_OK;
  });
}
cs_error_t cpg_iteration_next(std::uint64_t iteration, cpg_iteration_description* description) {
  if (description == nullptr) return CS_ERR_INVALID_PARAM;
  return with<Iteration>(iteration, [&](Iteration& kept) {
    if (kept.next == kept.found.size()) return CS_ERR_NO_SECTIONS;
    *description = kept.found[kept.next++];
    return CS_OK;
  });
}
cs_error_t cpg_iteration_finalize(std::uint64_t iteration) {
  return guarded(
      [&] { return Handles<Iteration>::all().remove(iteration) ? CS_OK : CS_ERR_BAD_HANDLE; });
}

}  // extern "C"

}  // namespace corosync
