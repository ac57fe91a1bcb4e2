// Implements libquorum, which reports the nodes of the ring and whether they have a quorum.
#include <cstdint>
#include <utility>

#include "liblock/corosync/ring_handle.h"

namespace corosync {

// ---- As programs were compiled with it ----

using quorum_v0_fn = void(std::uint64_t, std::uint32_t quorate, std::uint64_t ring,
                          std::uint32_t members_len, std::uint32_t* members);
using quorum_v1_fn = void(std::uint64_t, std::uint32_t quorate, RingNumber,
                          std::uint32_t members_len, const std::uint32_t* members);
using quorum_nodelist_fn = void(std::uint64_t, RingNumber, std::uint32_t members_len,
                                const std::uint32_t* members, std::uint32_t joined_len,
                                const std::uint32_t* joined, std::uint32_t left_len,
                                const std::uint32_t* left);

// Of model 0 with one function, of model 1 with two of other types.
struct quorum_model_v0_data {
  int model;
  quorum_v0_fn* quorum;
};
struct quorum_model_v1_data {
  int model;
  quorum_v1_fn* quorum;
  quorum_nodelist_fn* nodelist;
};
struct quorum_callbacks {
  quorum_v0_fn* quorum;
};
static_assert(sizeof(void*) != 8 || sizeof(quorum_model_v1_data) == 24);

namespace {

constexpr std::uint32_t kHasQuorum = 1;  // The type of quorum: there is one.

struct Callbacks {
  bool has_nodelist = false;  // Model 1.
  quorum_v0_fn* v0 = nullptr;
  quorum_v1_fn* v1 = nullptr;
  quorum_nodelist_fn* nodelist = nullptr;
};

class Quorum : public RingHandle {
 public:
  explicit Quorum(const Callbacks& callbacks) : callbacks_(callbacks) {}

 private:
  void tell_nodes(NodeIds joined, NodeIds left) override;
  void tell_quorum(bool quorate) override;

  // dlm_controld must learn of a departure from libcpg first, and stop its lockspaces. This report
  // makes it close the kernel's connection to the node, and GFS2 crashes if it is still using that.
  void before_reporting_departure() override { yield_to_other_handles(); }

  const Callbacks callbacks_;
};

void Quorum::tell_nodes(NodeIds joined, NodeIds left) {
  if (!callbacks_.has_nodelist) return;
  tell([this, ring = ring_number(), now = members(), joined = std::move(joined),
        left = std::move(left)]() mutable {
    if (callbacks_.nodelist == nullptr) return;
    for (NodeIds* list : {&now, &joined, &left}) *list = without_witnesses(*list);
    callbacks_.nodelist(number, ring, size_of(now), now.data(), size_of(joined), address_of(joined),
                        size_of(left), address_of(left));
  });
}

void Quorum::tell_quorum(bool quorate) {
  tell([this, quorate, ring = ring_number(), all = members()] {
    NodeIds now = without_witnesses(all);
    if (callbacks_.v1 != nullptr) {
      callbacks_.v1(number, quorate ? 1 : 0, ring, size_of(now), now.data());
    } else if (callbacks_.v0 != nullptr) {
      callbacks_.v0(number, quorate ? 1 : 0, ring.sequence, size_of(now), now.data());
    }
  });
}

cs_error_t begin(std::uint64_t* handle, const Callbacks& callbacks, std::uint32_t* type,
                 void* context) {
  const cs_error_t begun = initialize_following<Quorum>(handle, context, callbacks);
  if (begun == CS_OK && type != nullptr) *type = kHasQuorum;
  return begun;
}

}  // namespace

extern "C" {

cs_error_t quorum_initialize(std::uint64_t* handle, const quorum_callbacks* callbacks,
                             std::uint32_t* type) {
  Callbacks given;
  if (callbacks != nullptr) given.v0 = callbacks->quorum;
  return begin(handle, given, type, nullptr);
}

cs_error_t quorum_model_initialize(std::uint64_t* handle, int model, const void* callbacks,
                                   std::uint32_t* type, void* context) {
  if (model != 0 && model != 1) return CS_ERR_INVALID_PARAM;
  Callbacks given;
  given.has_nodelist = model == 1;
  if (callbacks != nullptr && model == 0) {
    given.v0 = static_cast<const quorum_model_v0_data*>(callbacks)->quorum;
  } else if (callbacks != nullptr) {
    const auto& v1 = *static_cast<const quorum_model_v1_data*>(callbacks);
    given.v1 = v1.quorum;
    given.nodelist = v1.nodelist;
  }
  return begin(handle, given, type, context);
}

cs_error_t quorum_finalize(std::uint64_t handle) {
  return finalize<Quorum>(handle);
}
cs_error_t quorum_fd_get(std::uint64_t handle, int* fd) {
  return get_fd<Quorum>(handle, fd);
}
cs_error_t quorum_context_get(std::uint64_t handle, const void** context) {
  return get_context<Quorum>(handle, context);
}
cs_error_t quorum_context_set(std::uint64_t handle, const void* context) {
  return set_context<Quorum>(handle, context);
}
cs_error_t quorum_dispatch(std::uint64_t handle, cs_dispatch_flags_t how) {
  return dispatch<Quorum>(handle, how);
}

cs_error_t quorum_getquorate(std::uint64_t handle, int* quorate) {
  return with<Quorum>(handle, [&](Quorum& quorum) {
    if (quorate == nullptr) return CS_ERR_INVALID_PARAM;
    const auto answer = quorum.is_quorate();
    if (!answer) return answer.error();
    *quorate = *answer ? 1 : 0;
    return CS_OK;
  });
}
cs_error_t quorum_trackstart(std::uint64_t handle, unsigned flags) {
  return with<Quorum>(handle, [&](Quorum& quorum) { return quorum.track(flags); });
}
cs_error_t quorum_trackstop(std::uint64_t handle) {
  return with<Quorum>(handle, [](Quorum& quorum) {
    quorum.stop_tracking();
    return CS_OK;
  });
}

}  // extern "C"

}  // namespace corosync
