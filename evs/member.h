// The ring member behind evs::Node: the membership protocol, with its four states. Each handler is
// named after the message or timer it answers; each state is entered through its enter_ function
// alone.
#pragma once

#include <optional>

#include "base/random.h"
#include "evs/acquaintances.h"
#include "evs/candidates.h"
#include "evs/codec.h"
#include "evs/health.h"
#include "evs/node.h"
#include "evs/planted_bugs.h"
#include "evs/state.h"

namespace evs {

// Of the ring that a member is alone in when it starts.
constexpr std::uint64_t kFirstRingSequence = 2;

class Member {
 public:
  Member(const Config& config, base::Incarnation incarnation, base::Random random, Instant now,
         TraceSink* trace);

  void handle_datagram(Instant now, base::NodeId from, base::Bytes datagram);
  void handle_timeout(Instant now);
  Result<void, MulticastError> queue(Service service, Buffer&& payload);
  void send_queued(Instant now);
  void leave(Instant now);

  void set_datagram_bytes_max(std::size_t bytes);
  void let_floor_move(bool may) { config_.floor_moves = may; }
  void collect_acknowledgements_from(std::size_t members) {
    config_.collect_from_members = members;
  }
  void set_votes(const Votes& votes) { config_.votes = votes; }
  void set_congested(bool congested) { config_.congested = congested; }
  void use_heartbeats(Instant now, bool use);

  // operational.cc
  void set_passive(bool passive);
  bool is_behind() const;

  // install.cc
  void finish(Instant now);

  // regroup.cc
  void set_nodes(Instant now, const std::vector<base::NodeId>& nodes);
  void form_anew(Instant now);

  std::optional<Transmit> poll_transmit() { return outbox_.poll_transmit(); }
  bool poll_event(Event& next) { return deliveries_.poll_event(next); }
  std::size_t events_waiting() const { return deliveries_.events_waiting(); }
  Deadline next_timeout() const;

  const Processor& self() const { return self_; }
  NodeState state() const;
  const Configuration& regular() const { return regular_; }
  const TokenEvidence& evidence() const { return evidence_; }
  std::size_t send_room() const { return send_queue_.room(); }
  const Statistics& statistics() const { return statistics_; }
  const Config& config() const { return config_; }
  const FlightRecorder& recorder() const { return reporter_.recorder(); }
  NodeStatus status(Instant now) const;  // node_status.cc
  void check_invariants() const;

 private:
  // member.cc
  void dispatch(Instant now, base::NodeId from, Message message);
  void drain_loopback(Instant now);
  std::vector<base::NodeId> heard(Instant now) const;
  StallBudget::Sample sample_ring(Instant now) const;

  // operational.cc
  void enter_operational(Instant now, TokenPass pass, TokenMessage token);
  void on_token(Instant now, base::NodeId from, TokenMessage token, Operational& state);
  void on_presence(Instant now, const PresenceMessage& presence, Operational& state);
  void on_join(Instant now, const JoinMessage& join, Operational& state);
  void watch_progress(Instant now, const Ring& ring, std::vector<Progress>& progress_of,
                      Sequence sequence);
  void send_presence(Instant now, Operational& state);
  bool listens(Instant now, const Processor& stranger,
               const std::vector<base::NodeId>& heard_by_stranger);

  // gather.cc
  void enter_gather(Instant now, Reason reason, const Processor& by = {},
                    const JoinMessage* join = nullptr);
  bool take_join(Instant now, const JoinMessage& join);
  void screen_newcomers(Instant now, const Processor& sender, const std::vector<Candidate>& before);
  bool deserves_another_try(Duration now, const Gather& state) const;
  void start_round(const std::vector<Processor>& proposed);
  void on_packet(Instant now, PacketMessage packet, Gather& state);
  void on_join(Instant now, const JoinMessage& join, Gather& state);
  void on_commit(Instant now, base::NodeId from, CommitMessage commit, Gather& state);
  void on_join_timeout(Instant now, Gather& state);
  void on_consensus_timeout(Instant now, Gather& state);
  void after_join(Instant now, Gather& state);
  void force_failure(Instant now, Gather& state);
  void send_join(Instant now, Gather& state);
  bool stale(const JoinMessage& join) const;

  // commit.cc
  void enter_commit(Instant now, CommitMessage commit);
  void on_join(Instant now, const JoinMessage& join, Commit& state);
  void on_commit(Instant now, base::NodeId from, CommitMessage commit, Commit& state);
  bool rejects_attempt(const JoinMessage& join, const CommitMessage& attempt) const;
  CommitEntry freeze() const;

  // recovery.cc
  void enter_recovery(Instant now, CommitMessage commit);
  void on_join(Instant now, const JoinMessage& join, Recovery& state);
  void on_commit(Instant now, base::NodeId from, const CommitMessage& commit, Recovery& state);
  void on_token(Instant now, base::NodeId from, TokenMessage token, Recovery& state);
  void on_packet(Instant now, PacketMessage packet, Recovery& state);
  void visit(Instant now, Recovery& state, TokenMessage token);
  void exchange(Recovery& state, TokenMessage& token, Allowance& left);
  bool exchange_done(Recovery& state);
  void set_recovered(Recovery& state, const TokenMessage& token);

  // install.cc
  void install(Instant now, TokenMessage token);
  void deliver_transitional(MemberMask deliver);
  void announce_transitional(Instant now, const RingId& next, std::vector<Processor> members);
  void announce_regular(Instant now);

  Config config_;  // Constant but for what the public functions set.
  const Processor self_;
  base::Random random_;

  // The ring of the regular configuration last installed: the old ring, once a new one is being
  // formed.
  std::optional<Ring> ring_;
  Configuration regular_;
  TokenEvidence evidence_;
  Candidates candidates_;
  std::uint64_t ring_sequence_ = 0;  // The highest heard of.

  // Of the present attempt: who agreed on it, and how many tokens this member passed on in it.
  std::vector<Processor> agreed_;
  std::uint32_t forwarded_ = 0;
  std::uint32_t retries_ = 0;  // Repeated attempts of the same members since the last install.

  Statistics statistics_;
  Acquaintances acquaintances_{config_.nodes};
  SendQueue send_queue_{config_.send_queue_bytes_max};
  Outbox outbox_{config_, self_};
  Deliveries deliveries_{statistics_};
  Reporter reporter_;
  TokenHandler tokens_{config_, outbox_, reporter_, statistics_};
  Health health_{config_, self_, ring_, candidates_, outbox_, reporter_, statistics_};

  State state_{Left{}};

#ifdef RINGLOCK_MUTABLE
  friend class PlantedBugs;
  PlantedBugs bugs_{*this};
#endif
};

}  // namespace evs
