#include "tools/lockctl/admin/admission.h"

#include <algorithm>
#include <ctime>
#include <thread>

#include "base/address.h"
#include "base/key_set.h"
#include "tools/lockctl/admin/agents.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/invitations.h"
#include "tools/lockctl/admin/join_messages.h"
#include "tools/lockctl/admin/tunnel.h"
#include "tools/lockctl/ask/changes.h"

namespace tools::lockctl {

namespace {

class Admission {
 public:
  using Step = base::Result<void, Failure>;

  Admission(LocalNode node, Invitation invitation, JoinConnection& connection)
      : node_(std::move(node)), invitation_(std::move(invitation)), connection_(connection) {}

  // Throws if a message lacks a field.
  Step run() {
    if (Step done = read_members(); !done) return done;
    Json addresses = Json::object();
    for (const ClusterNode& one : nodes_) addresses[std::to_string(one.id)] = one.addresses;
    connection_.send({{"kind", invitation_.kind},
                      {"uuid", node_.cluster.uuid},
                      {"node", invitation_.node},
                      {"agent", invitation_.agent},
                      {"members", addresses},
                      {"cluster", node_.cluster.name}});
    const auto message = connection_.receive();
    if (!message) return {};
    const JoinRequest request = read_join_request(*message, invitation_.kind);
    if (request.is_unneeded) return consume();
    switch (invitation_.kind) {
      case Invitation::Kind::agent:
        return admit_agent(request.public_key);
      case Invitation::Kind::node:
        former_id_ = request.former_id;
        return admit_node(request.addresses);
      case Invitation::Kind::replacement:
        return admit_replacement();
      case Invitation::Kind::founder:
        return consume().and_then([this] { return send_files(); });
    }
    return {};
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Change = ChangeMembersOptions::Change;

  static constexpr std::chrono::milliseconds kInterval{50};
  static constexpr std::chrono::minutes kChangeTimeout{1};
  static constexpr std::chrono::minutes kStartTimeout{15};

  Step read_members() {
    if (invitation_.kind == Invitation::Kind::founder) {
      nodes_ = *nodes_in(node_.text);
      return {};
    }
    if (!query_) {
      auto query = Query::connect(node_.own.socket);
      if (!query) return base::error(query.error());
      query_.emplace(std::move(*query));
    }
    auto members = current_members(*query_);
    if (!members) return base::error(members.error());
    members_ = std::move(*members);
    nodes_ = nodes_of(members_);
    return {};
  }

  // The daemon reports no votes for a node that is still joining. Its copy of the members has them,
  // but may lag behind.
  void add_future_votes() {
    const std::vector<ClusterNode> stored = current_nodes(node_.folder, {});
    for (ClusterNode& one : nodes_) {
      const protocol::ClusterNode* known = find_node(members_, one.id);
      if (known == nullptr || !known->joining) continue;
      const auto found = std::ranges::find(stored, one.id, &ClusterNode::id);
      one.votes = one.id == invitation_.node ? invitation_.votes : 1;
      if (found != stored.end()) one.votes = found->votes;
    }
  }

  Step consume() {
    if (!Invitations(node_).consume(invitation_.token.id)) {
      return refuse(kPermission,
                    "the token has just been used or has expired; run \"lockctl invite\" again");
    }
    if (query_)
      announce(*query_,
               "token " + invitation_.token.id + " was used by " + connection_.peer_host());
    return {};
  }

  Step admit_agent(const std::string& public_key) {
    const auto authority = authority_of(node_);
    if (!authority) return base::error(authority.error());
    const auto certificate = authority->certify(lockd::Role::agent, invitation_.agent, public_key,
                                                std::time(nullptr), invitation_.days);
    if (!certificate) return refuse(kConfig, certificate.error());
    if (Step done = consume(); !done) return done;
    announce(*query_, "agent " + invitation_.agent + " was issued certificate " +
                          lockd::subject_of(*certificate).value_or(lockd::Subject{}).serial);
    const std::vector<std::string>& given = invitation_.agent_nodes;
    connection_.send({{"certificate", *certificate},
                      {"authority", authority->certificate()},
                      {"nodes", given.empty() ? links_to(nodes_, node_.agents_listen) : given}});
    return {};
  }

  // The node is listed before it gets the key. That reserves its id, and stops any key change.
  Step admit_node(const std::vector<std::string>& addresses) {
    const auto is_valid = [](const std::string& address) {
      return address.size() <= protocol::kTextBytesMax && base::parse_address(address);
    };
    if (addresses.empty() || addresses.size() > 2 || !std::ranges::all_of(addresses, is_valid))
      return refuse(kUsage, "a node needs one or two addresses, such as 192.0.2.4:5500");
    ChangeMembersOptions add;
    add.address = addresses.front();
    add.second_address = addresses.size() > 1 ? addresses.back() : "";
    add.votes = invitation_.votes;
    add.witness = invitation_.witness;
    add.dry_run = true;
    if (Step done = list_node(add); !done) return done;
    if (Step done = consume(); !done) return done;
    add.dry_run = false;
    if (Step done = list_node(add); !done) return done;
    invitation_.node = add.node;
    Step sent = send_files();
    const auto outcome = sent ? connection_.receive() : std::nullopt;
    if (!sent || (outcome && !outcome->value("installed", false))) change(Change::remove);
    return sent;
  }

  // Chooses the id, and returns when the cluster lists the node or, in a dry run, would list it.
  Step list_node(ChangeMembersOptions& add) {
    for (const auto end = Clock::now() + kChangeTimeout; Clock::now() < end;) {
      if (Step done = read_members(); !done) return done;
      std::uint32_t highest = former_id_;
      for (const protocol::ClusterNode& one : members_.cluster->nodes) {
        highest = std::max(highest, value(one.node));
        if (!one.member || one.address != add.address) continue;
        add.node = value(one.node);
        if (one.joining) return {};
        const std::string id = std::to_string(add.node);
        return refuse(kBusy, "node " + id + " has the address " + add.address +
                                 "; if this is that machine, run \"lockctl invite --replace " + id +
                                 "\" on a member");
      }
      add.node = invitation_.node != 0 ? invitation_.node : highest + 1;
      add.from = members_.cluster->version;
      const auto answer = propose_change(*query_, add);
      if (!answer) return base::error(answer.error());
      if (answer->outcome == protocol::ChangeOutcome::possible) return {};
      if (answer->outcome == protocol::ChangeOutcome::refused && answer->version == add.from)
        return refuse(kBusy, answer->text);
      std::this_thread::sleep_for(kInterval);
    }
    return refuse(kBusy, "the node was not added in time; see \"lockctl members\" on a member");
  }

  // The vote must go to the new record, and not to that of a daemon that is about to be stopped.
  Step admit_replacement() {
    const std::uint64_t old = incarnation();
    if (Step done = consume(); !done) return done;
    if (Step done = send_files(); !done) return done;
    const auto outcome = connection_.receive();
    // A command that was interrupted may have installed the files.
    if (outcome && !outcome->value("installed", false)) return {};
    for (const auto end = Clock::now() + kStartTimeout; Clock::now() < end;) {
      if (!read_members() && !file_exists(node_.own.state_dir)) break;
      if (incarnation() != 0 && incarnation() != old && change(Change::replace)) break;
      std::this_thread::sleep_for(4 * kInterval);
    }
    return {};
  }

  // It is 0 while the invited node is away.
  std::uint64_t incarnation() const {
    for (const protocol::Member& member : members_.members) {
      if (value(member.node) == invitation_.node && member.state != protocol::MemberState::absent)
        return member.incarnation;
    }
    return 0;
  }

  bool change(Change what) {
    ChangeMembersOptions options;
    options.change = what;
    options.node = invitation_.node;
    return apply_change(*query_, options, [](const std::string&) {}).has_value();
  }

  Step send_files() {
    if (query_) add_future_votes();
    const auto self = std::ranges::find(nodes_, invitation_.node, &ClusterNode::id);
    if (self == nodes_.end())
      return refuse(kBusy, "the node has been removed; run \"lockctl invite\" to add it again");
    const auto file = read_file(node_.own.key_file);
    const auto keys = file ? base::parse_key_set(base::bytes_of(*file)) : base::error(file.error());
    if (!keys) return refuse(kConfig, "the member's key file: " + keys.error());
    Json files = {{"node", self->id},
                  {"config", without_machine_settings(with_nodes(node_.text, nodes_))},
                  {"key", base::text_of(base::format_key_set(*keys))}};
    if (!node_.authority_file.empty() && !self->witness) {
      const auto authority = authority_of(node_);
      if (!authority) return base::error(authority.error());
      files["authority"] = authority->pem();
      files["listen"] = listen_like(node_.agents_listen, *self);
    }
    connection_.send(files);
    return {};
  }

  LocalNode node_;
  Invitation invitation_;
  JoinConnection& connection_;
  std::optional<Query> query_;   // A cluster that is being founded is not asked.
  std::uint32_t former_id_ = 0;  // The machine's old daemon may still be running with this id.
  MemberList members_;
  std::vector<ClusterNode> nodes_;
};

Admission::Step try_to_admit(const std::string& folder, JoinConnection& connection) try {
  const auto node = LocalNode::read(folder);
  if (!node) return base::error(node.error());
  const auto invitation = Invitations(*node).find(connection.tls().identity());
  if (!invitation)
    return refuse(kPermission, "the token has been used; run \"lockctl invite\" again");
  return Admission(*node, *invitation, connection).run();
} catch (const Json::exception&) {
  return refuse(kPermission,
                "the token does not allow this request; ask for another kind of token");
}

}  // namespace

void admit(const std::string& folder, JoinConnection& connection) {
  if (const auto done = try_to_admit(folder, connection); !done)
    connection.send({{"error", done.error().message}, {"exit_code", done.error().exit_code}});
}

}  // namespace tools::lockctl
