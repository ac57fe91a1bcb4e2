// Finds a node for an agent. It tries the nodes in quick succession, and picks the first that
// admits the agent and grants locks. A node that is not granting locks serves as a fallback.
#pragma once

#include <uv.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/ring/name_resolver.h"
#include "lockd/shell/tls/carrier.h"

namespace lockd {

// A link to a node that has admitted the agent.
struct NodeFound {
  std::unique_ptr<Carrier> carrier;
  std::string address;
  LinkHello node;

  // What the node has sent since its hello.
  std::optional<MemberAddresses> members;
  std::optional<RenewedCertificate> certificate;
};

class NodeSeeker : private Carrier::Listener {
 public:
  // If a node has not answered within this time, the next one is tried in parallel.
  static constexpr base::Duration kHeadStart = std::chrono::milliseconds(250);

  // The pause between rounds through all nodes. It doubles each time, up to the maximum.
  static constexpr base::Duration kPauseMin = std::chrono::milliseconds(100);
  static constexpr base::Duration kPauseMax = std::chrono::seconds(1);

  // `found` is called from the loop, once for each seek(). The loop and the log must outlive this
  // object.
  NodeSeeker(uv_loop_t& loop, Log& log, std::function<void(NodeFound)> found);

  // The loop must run once more before it is closed.
  ~NodeSeeker() override;
  NodeSeeker(const NodeSeeker&) = delete;
  NodeSeeker& operator=(const NodeSeeker&) = delete;

  // Takes effect at the next seek(), which does a full handshake.
  void use(std::shared_ptr<const TlsIdentity> identity, std::string instance);

  // The names of the agent and its instance determine which `preferred` node is tried first. The
  // others come last.
  void set_nodes(std::vector<std::string> preferred, std::vector<std::string> others);

  // Nodes of a lower generation belong to a cluster that has been replaced [safety rule 73].
  void require_generation(std::uint32_t generation) { generation_ = generation; }

  // Starts with the node that was found last, or with the one after it. With `serving_only`, nodes
  // that are not granting locks are skipped.
  void seek(bool same_first, bool serving_only);
  bool seeks() const { return seeks_; }

  // Cancels the search.
  void rest();

  // The reason why no node was found, if known.
  const std::string& trouble() const { return trouble_; }

 private:
  struct Target {
    std::string address;  // As written in the configuration.
    std::string number;   // The IP address. A host name can have several.
  };
  struct Attempt {
    Target target;
    std::unique_ptr<Carrier> carrier;
    std::optional<LinkHello> greeted{};
    std::optional<MemberAddresses> members{};
    std::optional<RenewedCertificate> certificate{};
  };

  void on_event(Carrier& carrier, const LinkEvent& event) override;
  void on_over(Carrier& carrier, const std::string& why) override;
  void begin_round();
  std::vector<Target> untried();
  std::vector<Target> in_order(const std::vector<std::string>& nodes);
  void try_next(const std::vector<Target>& targets);
  void choose(bool late);
  void wait(base::Duration time, bool late);
  std::vector<Attempt>::iterator attempt_of(const Carrier& carrier);
  void note(const std::string& address, const std::string& why);

  uv_loop_t& loop_;
  Log& log_;
  std::function<void(NodeFound)> found_;
  NameResolver names_;
  uv_timer_t* timer_;
  std::vector<std::string> preferred_;
  std::vector<std::string> others_;
  std::shared_ptr<const TlsIdentity> identity_;
  std::string instance_;
  TlsResumption resumption_;
  std::vector<Attempt> attempts_;
  std::string last_;             // The IP address of the node that was found last.
  bool same_first_ = true;       // A round begins with that node, or with the one after it.
  std::set<std::string> tried_;  // The IP addresses tried in this round.
  base::Duration pause_ = kPauseMin;
  std::uint32_t generation_ = 0;
  bool seeks_ = false;
  bool serving_only_ = false;
  bool late_ = false;  // When the timer fires.
  std::string trouble_;
};

}  // namespace lockd
