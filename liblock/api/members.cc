#include <liblock/members.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string>

#include "liblock/api/ask.h"
#include "liblock/api/handle.h"
#include "liblock/api/public_form.h"

namespace {

using liblock::protocol::Names;

// Names the nodes that the client has been told last.
int ask_names(lock_client* client) {
  client->names = {};
  const liblock::protocol::NamesQuery question;
  const int error = liblock::ask<Names>(client, question, [&](const Names& names) {
    client->names = names;
    return 0;
  });
  client->cluster_names.assign(client->cluster_nodes.size(), lock_bytes{"", 0});
  for (std::size_t i = 0; i < client->cluster_nodes.size(); ++i) {
    for (const liblock::protocol::NodeName& one : client->names.names) {
      const bool is_it = base::value(one.node) == client->cluster_nodes[i].node;
      if (is_it) client->cluster_names[i] = liblock::bytes_of(one.name);
    }
  }
  return error;
}

}  // namespace

extern "C" {

int lock_cluster(lock_client* client, lock_cluster_info* info) {
  using namespace liblock::protocol;
  return liblock::guarded(client, [&] {
    if (info == nullptr) return int{LOCK_ERROR_INVALID};
    return liblock::ask<ClusterView>(client, ClusterQuery{}, [&](const ClusterView& view) {
      client->cluster = view;
      client->cluster_nodes.clear();
      for (const ClusterNode& from : client->cluster.nodes) {
        lock_cluster_node node{};
        node.node = base::value(from.node);
        node.member = from.member;
        node.joining = from.joining;
        node.has_disk = from.has_disk;
        node.program = liblock::bytes_of(from.program);
        node.heard = from.heard;
        node.heard_ago_ns = static_cast<std::uint64_t>(from.heard_ago.count());
        node.address = liblock::bytes_of(from.address);
        node.second_address = liblock::bytes_of(from.second_address);
        node.broken_link = from.broken_link;
        client->cluster_nodes.push_back(node);
      }
      lock_cluster_info all{};
      all.size = info->size;
      all.version = view.version;
      all.format = view.format;
      all.settled = view.settled;
      all.change = liblock::bytes_of(client->cluster.change);
      all.waits = liblock::bytes_of(client->cluster.waits);
      all.nodes = client->cluster_nodes.data();
      all.nodes_len = client->cluster_nodes.size();
      if (info->size > offsetof(lock_cluster_info, names)) {
        if (const int error = ask_names(client); error != 0) return error;
        all.names = client->cluster_names.data();
      }
      std::memcpy(info, &all, std::min(info->size, sizeof all));
      return 0;
    });
  });
}

int lock_change_members(lock_client* client, const lock_member_wish* wish,
                        lock_member_answer* answer) {
  using namespace liblock::protocol;
  return liblock::guarded(client, [&] {
    if (wish == nullptr || answer == nullptr || wish->change < LOCK_MEMBER_ADD ||
        wish->change > LOCK_MEMBER_SET_SESSIONS ||
        (wish->votes > 255 && wish->change != LOCK_MEMBER_SET_SESSIONS)) {
      return int{LOCK_ERROR_INVALID};
    }
    ChangeMember question;
    question.change = static_cast<MemberChange>(wish->change);
    question.node = NodeId{wish->node};
    question.votes = wish->votes;
    question.witness = wish->witness != 0;
    if (wish->address != nullptr) question.address = wish->address;
    if (wish->second_address != nullptr) question.second_address = wish->second_address;
    question.from = wish->from;
    question.only_try = wish->only_try != 0;
    if (std::max(question.address.size(), question.second_address.size()) > kTextBytesMax)
      return int{LOCK_ERROR_INVALID};
    return liblock::ask<ChangeAnswer>(client, question, [&](const ChangeAnswer& told) {
      client->change = told;
      answer->outcome = static_cast<lock_member_outcome>(told.outcome);
      answer->version = told.version;
      answer->text = liblock::bytes_of(client->change.text);
      return 0;
    });
  });
}

}  // extern "C"
