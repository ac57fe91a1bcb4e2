// What a lock_client is, and how the C functions keep forked children out.
#pragma once

#include <liblock/members.h>
#include <liblock/query.h>

#include <atomic>
#include <utility>
#include <vector>

#include "liblock/api/client.h"
#include "liblock/api/guarded.h"

struct lock_client {
  lock_client(liblock::ClientOptions options, const liblock::protocol::Instance& instance)
      : client(this, std::move(options), instance) {}

  liblock::Client client;

  std::atomic<bool> listing_was_stale = false;

  // What the last lock_status() gave out.
  liblock::protocol::Status status;
  std::vector<lock_counter> counters;

  // And the last lock_ring_status().
  std::vector<lock_ring_peer> peers;

  // And the last lock_why().
  liblock::protocol::Why why;
  std::vector<std::uint32_t> nodes;
  std::vector<lock_why_member> changes;

  // And the last lock_cluster() and lock_change_members().
  liblock::protocol::ClusterView cluster;
  std::vector<lock_cluster_node> cluster_nodes;
  liblock::protocol::Names names;
  std::vector<lock_bytes> cluster_names;
  liblock::protocol::ChangeAnswer change;
};

namespace liblock {

template <typename Call>
int guarded(lock_client* client, Call call) {
  if (client->client.forked()) return LOCK_ERROR_FORKED;
  return guarded(std::move(call));
}

}  // namespace liblock
