#include "lockd/shell/log/event_log.h"

#include <string>
#include <vector>

namespace lockd {

namespace {

std::string list(const std::vector<base::Processor>& processors) {
  std::string text;
  for (const base::Processor& one : processors) {
    if (!text.empty()) text += ' ';
    text += base::to_string(one.node);
  }
  return text;
}

// Clients can cause these at any rate.
void write_one(Log& log, const ClientRefused& event) {
  if (!event.peer.is_local()) {
    return log.repeated(LogLevel::warning, "client of an agent refused",
                        {{"advice", event.advice},
                         {"agent", event.peer.agent},
                         {"uid", event.peer.claimed_uid},
                         {"pid", event.peer.pid}});
  }
  log.repeated(LogLevel::warning, "client refused",
               {{"advice", event.advice}, {"uid", event.peer.uid}, {"pid", event.peer.pid}});
}

void write_one(Log& log, const ClientDropped& event) {
  if (!event.peer.is_local()) {
    return log.repeated(LogLevel::warning, "disconnected a client of an agent",
                        {{"cause", event.why},
                         {"agent", event.peer.agent},
                         {"uid", event.peer.claimed_uid},
                         {"pid", event.peer.pid},
                         {"session", event.session ? base::value(*event.session) : 0}});
  }
  log.repeated(LogLevel::warning, "disconnected a client",
               {{"cause", event.why},
                {"uid", event.peer.uid},
                {"pid", event.peer.pid},
                {"session", event.session ? base::value(*event.session) : 0}});
}

void write_one(Log& log, const RequestDenied& event) {
  const Peer& peer = event.peer;
  if (!peer.is_local()) {
    return log.repeated(LogLevel::warning, "request of an agent denied",
                        {{"agent", peer.agent},
                         {"uid", peer.claimed_uid},
                         {"pid", peer.pid},
                         {"lockspace", event.lockspace},
                         {"name", event.name},
                         {"cause", event.why}});
  }
  log.repeated(LogLevel::warning, "request denied",
               {{"uid", peer.uid},
                {"pid", peer.pid},
                {"lockspace", event.lockspace},
                {"name", event.name},
                {"cause", event.why}});
}

void write_one(Log& log, const SessionLost& event) {
  log.repeated(LogLevel::warning, "session lost",
               {{"cause", event.why}, {"session", base::value(event.session)}, {"uid", event.uid}});
}

void write_one(Log& log, const ExpiredOrphans& event) {
  log.warning(event.some_retained ? "orphan locks were lost because their node failed"
                                  : "orphan locks were freed because their node failed",
              {{"node", base::value(event.node)},
               {"pid", event.pid},
               {"program", event.program},
               {"locks", event.locks},
               {"lockspace", event.lockspace},
               {"name", event.resource}});
}

void write_one(Log& log, const LostLocks& event) {
  const SessionProcess& holder = event.holder;
  for (const LostLocks::Lock& lock : event.named) {
    log.in_bulk(LogLevel::warning, "lock lost",
                {{"lockspace", lock.lockspace},
                 {"name", lock.resource},
                 {"token", base::value(lock.token)},
                 {"cause", event.cause},
                 {"node", base::value(holder.node)},
                 {"uid", holder.uid},
                 {"pid", holder.pid},
                 {"program", holder.program}});
  }
  if (event.count <= event.named.size()) return;
  log.in_bulk(LogLevel::warning, event.named.empty() ? "locks lost" : "more locks lost",
              {{"count", event.count - event.named.size()},
               {"cause", event.cause},
               {"node", base::value(holder.node)},
               {"uid", holder.uid},
               {"pid", holder.pid},
               {"program", holder.program}});
}

void write_one(Log& log, const RevokedGrant& event) {
  const bool is_hold = event.holder.node == base::NodeId{};
  log.warning(is_hold ? "minimum hold revoked" : "lock revoked",
              {{"lockspace", event.lock.lockspace},
               {"name", event.lock.resource},
               {"token", base::value(event.lock.token)},
               {"by_node", base::value(event.author.node)},
               {"by_uid", event.author.uid},
               {"by_pid", event.author.pid},
               {"by_program", event.author.program},
               {"node", base::value(event.holder.node)},
               {"pid", event.holder.pid},
               {"program", event.holder.program}});
}

void write_one(Log& log, const NewFailure& event) {
  const std::string advice =
      "see lockctl failures show " + std::to_string(base::value(event.failure));
  if (event.cause == base::FailureCause::cold_start) {
    return log.warning("lockspace grants only recovery requests after a cold start",
                       {{"failure", base::value(event.failure)},
                        {"lockspace", event.lockspace},
                        {"advice", advice}});
  }
  log.in_bulk(LogLevel::warning, "locks retained",
              {{"failure", base::value(event.failure)},
               {"lockspace", event.lockspace},
               {"cause", base::to_string(event.cause)},
               {"node", base::value(event.holder.node)},
               {"uid", event.holder.uid},
               {"pid", event.holder.pid},
               {"program", event.holder.program},
               {"advice", advice}});
}

std::string_view statement_in(const RecoveryStep& step) {
  using Kind = FailureChanged::Kind;
  if (step.kind == Kind::fenced) return "the machine was fenced";
  if (step.kind == Kind::tokens_checked) return "the resource checks fencing tokens";
  if (step.kind == Kind::holder_stopped) return "the holder has stopped";
  return "the locks were adopted, or need no repair";
}

void write_one(Log& log, const RecoveryStep& event) {
  const std::string_view message =
      event.kind == FailureChanged::Kind::ended ? "failure ended" : "failure confirmed";
  if (event.kind == FailureChanged::Kind::vouched) {
    return log.in_bulk(LogLevel::info, message,
                       {{"failure", base::value(event.failure)},
                        {"statement", "the holder's own node has shown that it has stopped"}});
  }
  if (event.author.node == base::NodeId{})
    return log.in_bulk(LogLevel::info, message, {{"failure", base::value(event.failure)}});
  log.in_bulk(LogLevel::warning, message,
              {{"failure", base::value(event.failure)},
               {"statement", statement_in(event)},
               {"by_node", base::value(event.author.node)},
               {"by_uid", event.author.uid},
               {"by_pid", event.author.pid},
               {"by_program", event.author.program}});
}

void write_one(Log& log, const ConfigurationChanged& event) {
  const evs::Configuration& to = event.change.configuration;
  const std::string ring = base::to_string(to.id);
  if (to.kind == evs::ConfigurationKind::transitional) {
    // Nobody departs when rings merge: the next line says all.
    if (event.change.departed.empty()) return;
    log.info(
        "members left the ring",
        {{"departed", list(event.change.departed)}, {"staying", list(to.members)}, {"ring", ring}});
  } else {
    log.info(
        "ring formed",
        {{"members", list(to.members)}, {"joined", list(event.change.joined)}, {"ring", ring}});
  }
}

void write_one(Log& log, const PhaseChanged& event) {
  const ReplicaStatus& to = event.to;
  const std::string epoch = to.epoch ? to_string(*to.epoch) : "";
  const std::string votes =
      std::to_string(to.votes_present) + "/" + std::to_string(to.votes_needed);
  switch (to.phase) {
    case ReplicaPhase::active:
      log.info("active: locks are granted",
               {{"epoch", epoch}, {"votes", votes}, {"cold", to.cold}, {"orphans", to.orphans}});
      break;
    case ReplicaPhase::inactive:
      // Every start begins so; what lasts is an alarm (lockd/shell/log/advice_log.h).
      log.info("not active: no locks are granted", {{"votes", votes}});
      break;
    case ReplicaPhase::loading:
      log.info("loading the lock table from another member", {{"epoch", epoch}});
      break;
    case ReplicaPhase::exchanging:
    case ReplicaPhase::activating:
      log.debug("becoming active", {{"phase", to_string(to.phase)}, {"votes", votes}});
      break;
    case ReplicaPhase::stopped:
      break;
  }
  if (to.record_full)
    log.error("the voting record is full: this node can no longer vote to activate a new epoch");
}

void write_one(Log& log, const QuorumRuleChanged& event) {
  log.info("administrative action",
           {{"action", event.change}, {"by", "node " + base::to_string(event.node)}});
}

void write_one(Log& log, const CopiesGivenUp& event) {
  std::string group = base::text_of(event.group.bytes);
  group.erase(group.find_last_not_of('\0') + 1);
  const std::string by =
      event.by ? owner_of(*event.by) + ", pid " + std::to_string(event.by->pid) : "unknown";
  const bool was_removed = event.cause == UpdateCopies::Cause::node_removed;
  log.repeated(LogLevel::warning, "giving up absent copies of a group",
               {{"group", group},
                {"copies", event.copies},
                {"by", was_removed ? "the removal of their node" : by}});
}

void write_one(Log& log, const DaemonStopping& event) {
  log.info("leaving", {{"sessions", event.sessions}});
}

void write_one(Log& log, const DaemonFailed& event) {
  log.error("stopping immediately", {{"cause", event.reason}});
}

void write_one(Log& log, const EventsDropped& event) {
  log.warning("some events were not logged", {{"count", event.count}});
}

}  // namespace

void write(Log& log, const DaemonEvent& event) {
  std::visit([&](const auto& one) { write_one(log, one); }, event);
}

}  // namespace lockd
