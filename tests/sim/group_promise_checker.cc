#include "tests/sim/group_promise_checker.h"

namespace sim {

// ---- The table ----

void GroupPromiseChecker::activated(std::uint64_t epoch, std::optional<std::uint64_t> donor) {
  if (cold_starts_.contains(epoch)) return;
  cold_starts_[epoch] = donor ? cold_starts_[*donor] : ColdStart{run_.now(), grants_.size()};
  // The donor may lack the last commands of its epoch, which only a minority has applied.
  for (auto& [program, keeper] : keepers_) {
    if (keeper.listed_until && keeper.removed_in == donor) keeper.listed_until = Duration::max();
  }
  if (donor) {
    succeeded_epochs_.insert(*donor);
    return;
  }
  before_cold_start_ = grants_.size();
  if (has_keeper()) run_.count("cold_start_with_keepers");
}

bool GroupPromiseChecker::has_keeper() const {
  return std::ranges::any_of(keepers_, [this](const auto& one) { return keeps(one.second); });
}

void GroupPromiseChecker::applied(const OrderedCopies& command) {
  if (!commands_.emplace(command.epoch, command.place).second) return;
  const CopyRecord& record = command.record;
  for (auto& [program, keeper] : keepers_) {
    if (record.lists(keeper.copy)) {
      keeper.listed_until = Duration::max();
    } else if (keeper.listed_until == Duration::max() &&
               !succeeded_epochs_.contains(command.epoch)) {
      keeper.listed_until = run_.now();
      keeper.removed_in = command.epoch;
    }
  }
  for (const std::uint64_t copy : command.ends) on_end(copy, command);
  if (command.claim == record.view && !record.entries.empty() &&
      numbers_.try_emplace({record.view, record.generation}, grants_.size() + 1).second)
    on_grant(command);
}

void GroupPromiseChecker::on_grant(const OrderedCopies& command) {
  run_.count("grants");
  const CopyRecord& record = command.record;
  Grant& grant = grants_.emplace_back();
  grant.generation = record.generation;
  for (const CopyRecord::Entry& entry : record.entries) {
    if (entry.generation == record.generation) grant.members.insert(entry.member);
  }
  const ColdStart& cold = cold_starts_[command.epoch];
  const std::int64_t ppm = VirtualClock::fastest_ppm(run_.options.clocks, run_.options.drift_max());
  const bool has_waited = run_.now() - cold.at >= kReturnWindow - kReturnWindow / 1'000'000 * ppm;
  for (auto& [program, keeper] : keepers_) {
    if (has_waited && !record.lists(keeper.copy) && keeper.excused_up_to < cold.last_grant) {
      if (keeps(keeper)) run_.count("window_missed");
      keeper.excused_up_to = cold.last_grant;
    }
    if (!keeps(keeper) || keeper.loads > 0) continue;
    for (const MessageIndex write : keeper.writes) grant.kept.emplace(write, program);
  }
}

void GroupPromiseChecker::on_end(std::uint64_t copy, const OrderedCopies& command) {
  const auto program = owner_of(copy);
  if (!program) return run_.report("PROOF", 0, "shares its group with a copy that never existed");
  Keeper& keeper = keepers_.at(*program);
  switch (command.cause) {
    case OrderedCopies::Cause::exited:
      if (keeper.config.rejoins && !keeper.has_ended)
        run_.report("PROOF", *program, "is alive, but its daemon says that it has exited");
      keeper.must_end = true;
      run_.count("entry.exited");
      break;
    case OrderedCopies::Cause::given_up:
      if (!has_member_given_up_ && !given_up_.contains(copy))
        run_.report("PROOF", *program, "was given up, although nobody has asked for that");
      run_.count(given_up_.contains(copy) ? "entry.given_up" : "entry.given_up_by_member");
      break;
    case OrderedCopies::Cause::node_removed:
      if (run_.options.change_every == Duration(0))
        run_.report("PROOF", *program, "was given up, although no node has been removed");
      run_.count("entry.node_removed");
      break;
  }
  if (!command.record.lists(copy)) keeper.excused_up_to = grants_.size();
}

std::optional<ProgramIndex> GroupPromiseChecker::owner_of(std::uint64_t copy) const {
  const auto is_owner = [&](const auto& one) { return one.second.copy == copy; };
  const auto found = std::ranges::find_if(keepers_, is_owner);
  return found == keepers_.end() ? std::nullopt : std::optional(found->first);
}

bool GroupPromiseChecker::has_missed_copy(const group::View& view, Duration since) const {
  return std::ranges::any_of(keepers_, [&](const auto& one) {
    const auto is_its_member = [&](const group::Peer& peer) {
      const GroupStream& stream = *streams_.stream_of(peer.id);
      return stream.program == one.first && stream.is_open;
    };
    return one.second.listed_until >= since && std::ranges::none_of(view.members, is_its_member);
  });
}

// ---- The streams ----

void GroupPromiseChecker::observe(const GroupStream& stream, const group::StreamEvent& event) {
  Listener& listener = listeners_[&stream];
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) {
    if ((*view)->cause == group::ViewCause::ring && !has_one_side(**view)) listener.heard.clear();
  } else if (const auto* verdict = std::get_if<group::GrantVerdict>(&event)) {
    if (verdict->outcome == group::GrantVerdict::Outcome::refused) on_refusal(stream, *verdict);
  } else if (const auto* message = std::get_if<group::Message>(&event)) {
    if (message->control) on_control(stream, *message);
  }
}

void GroupPromiseChecker::on_control(const GroupStream& stream, const group::Message& message) {
  Listener& listener = listeners_[&stream];
  const group::Control control = *group::decode_control(message.payload);
  if (const auto* granted = std::get_if<group::Granted>(&control)) {
    if (!numbers_.contains({granted->view, granted->generation}))
      run_.report("GRANT", stream.program, "received a grant that no table has made");
  }
  const auto* bid = std::get_if<group::Bid>(&control);
  if (bid == nullptr) return;
  const group::StatePosition position = bid->lineage.effective();
  if (bid->view == stream.entries.back().key_view && !message.transitional &&
      bid->highest == group::StatePosition{} && position == group::StatePosition{})
    listener.heard.emplace(message.sender, run_.now());
  if (bid->copy == group::Copy::none) return;
  auto& ranked = listener.ranked[bid->view];
  if (bid->rank) ranked.emplace_back(*bid->rank, position);
  for (const auto& one : ranked) {
    const group::StatePosition& beaten = one.second;
    const auto overrules = [&](const auto& other) {
      return other.first > one.first && other.second < beaten;
    };
    if (std::ranges::any_of(ranked, overrules))
      overruled_ = std::max(overruled_.value_or(beaten), beaten);
  }
}

void GroupPromiseChecker::bids(ProgramIndex program, const group::Bid& bid) {
  group::StatePosition& offered = keepers_.at(program).offered;
  if (bid.highest < offered) run_.report("KEPT", program, "has forgotten a position that it held");
  offered = bid.highest;
}

void GroupPromiseChecker::claims(const GroupStream& stream, const group::GrantClaim& claim) {
  const Keeper& keeper = keepers_.at(stream.program);
  if (claim.gives_up && !keeper.config.give_up_after)
    run_.report("PROOF", stream.program, "gives up other copies without the option");
  has_member_given_up_ |= claim.gives_up;
  Listener& listener = listeners_[&stream];
  Claim facts;
  if (claim.purpose != group::GrantClaim::Purpose::ask) {
    if (keeper.stream == &stream && keeper.grant == number_of(stream.grants.back()))
      facts.stayed_with = keeper.grant;
    facts.has_heard_all =
        std::ranges::all_of(stream.views.back()->members, [&](const group::Peer& peer) {
          // The claim may be older than an answer that has arrived in the same turn.
          const auto answer = listener.heard.find(peer.id);
          return peer.role == base::MemberRole::stateless ||
                 (answer != listener.heard.end() && answer->second < run_.now());
        });
  }
  // A verdict can answer any of the claims for its view.
  Claim& known = listener.claims.try_emplace(claim.view, facts).first->second;
  known.has_heard_all &= facts.has_heard_all;
  if (known.stayed_with != facts.stayed_with) known.stayed_with = 0;
}

void GroupPromiseChecker::on_refusal(const GroupStream& stream,
                                     const group::GrantVerdict& verdict) {
  run_.count("refusals");
  if (verdict.view != stream.entries.back().key_view) return;
  const Claim claim = listeners_[&stream].claims[verdict.view];
  const auto report = [&](const char* what) {
    run_.report("WAITS", stream.program,
                "was refused at " + view_name(verdict.view) + what + verdict.advice);
  };
  if (claim.has_heard_all && grants_.empty()) report(", although all had answered: ");
  if (claim.stayed_with <= std::max(before_cold_start_, keepers_.at(stream.program).excused_up_to))
    return;
  for (GrantNumber later = claim.stayed_with + 1; later <= grants_.size(); ++later) {
    if (!grants_[later - 1].members.contains(stream.peer.id)) return;
  }
  report(", although its side has the last grant: ");
}

// ---- The programs ----

void GroupPromiseChecker::start(ProgramIndex program, std::uint64_t copy,
                                const group::MemberConfig& config) {
  keepers_.emplace(program, Keeper{copy, config});
}

void GroupPromiseChecker::ended(ProgramIndex program) {
  if (keepers_.contains(program)) keepers_.at(program).has_ended = true;
}

GroupPromiseChecker::GrantNumber GroupPromiseChecker::number_of(
    const GroupStream::Grant& grant) const {
  return numbers_.at({grant.view, grant.generation});
}

bool GroupPromiseChecker::keeps(const Keeper& keeper) const {
  return !keeper.has_ended && keeper.grant > keeper.excused_up_to;
}

// A state that follows this stream has the writes in `state` once it has the entry at `position`.
void GroupPromiseChecker::keep(const GroupStream& stream, std::size_t position, GrantNumber grant,
                               const Writes& state) {
  Keeper& keeper = keepers_.at(stream.program);
  const std::size_t known = keeper.stream == nullptr ? 0 : keeper.writes.size();
  keeper.writes.resize(known);
  const auto is_this = [&](const GroupStream::Grant& one) { return number_of(one) == grant; };
  const auto begin = std::find_if(stream.grants.rbegin(), stream.grants.rend(), is_this);
  std::set<MessageIndex> later;  // These have arrived under the grant.
  for (std::size_t i = begin->position; i <= position; ++i) {
    if (stream.entries[i].kind == GroupStream::Entry::Kind::multicast)
      later.insert(stream.entries[i].message);
  }
  std::uint64_t messages = later.size();
  for (std::size_t i = state.size(); i > known; --i) {
    const MessageIndex write = state[i - 1];
    const group::StatePosition here{grants_[grant - 1].generation,
                                    later.contains(write) ? messages-- : 0};
    std::optional<group::StatePosition>& first = writes_[write].position;
    first = std::min(first.value_or(here), here);
  }
  keeper.writes.insert(keeper.writes.end(), state.begin() + std::ptrdiff_t(known), state.end());
  keeper.grant = grant;
  keeper.stream = &stream;
}

void GroupPromiseChecker::begin_load(ProgramIndex program) {
  Keeper& keeper = keepers_.at(program);
  keeper.stream = nullptr;
  if (++keeper.loads > 1) keeper.excused_up_to = std::max(keeper.excused_up_to, keeper.grant);
}

void GroupPromiseChecker::on_view(const GroupStream& stream, std::size_t position,
                                  const group::View& view, const Writes& state) {
  Keeper& keeper = keepers_.at(stream.program);
  if (view.may_have_lost) {
    if (keeper.warned_at) run_.count("may_have_lost");
    keeper.warned_at = run_.now();
  }
  if (std::exchange(keeper.loads, 0) > 0) check_load(stream.program, view, state);
  const GroupStream::Grant* grant = stream.grant_of(stream.entries[position].key_view);
  if (grant != nullptr && !view.transitional) keep(stream, position, number_of(*grant), state);
}

void GroupPromiseChecker::check_load(ProgramIndex program, const group::View& view,
                                     const Writes& state) {
  Keeper& keeper = keepers_.at(program);
  const std::set<MessageIndex> loaded(state.begin(), state.end());
  const std::string at = " at " + view_name(view.id);
  std::erase_if(keeper.writes, [&](MessageIndex write) {
    if (loaded.contains(write)) return false;
    if (keeps(keeper)) absences_.push_back({"LOSS", program, write, overruled_, "kept" + at});
    if (!view.may_have_lost && keeper.grant > 0)
      absences_.push_back({"SILENT", program, write, std::nullopt, "had" + at});
    return true;
  });
}

// A grant stays live until its ring ends. Other messages wait for the next grant.
GroupPromiseChecker::GrantNumber GroupPromiseChecker::grant_for_message(
    const GroupStream& stream, std::size_t position) const {
  const auto next =
      std::ranges::upper_bound(stream.grants, position, {}, &GroupStream::Grant::position);
  const GroupStream::Entry& entry = stream.entries[position];
  if (next != stream.grants.begin()) {
    const GroupStream::Grant& last = *std::prev(next);
    const Keeper& keeper = keepers_.at(stream.program);
    const bool has_its_state = keeper.stream == &stream && keeper.grant >= number_of(last);
    if (last.view.configuration == entry.view_id.configuration &&
        (last.view == entry.key_view || has_its_state || next == stream.grants.end()))
      return number_of(last);
  }
  return next == stream.grants.end() ? 0 : number_of(*next);
}

void GroupPromiseChecker::on_confirmed(const GroupStream& stream, std::size_t position,
                                       const Writes& state) {
  const GroupStream::Entry& entry = stream.entries[position];
  Write& write = writes_[entry.message];
  const bool has_state = stream.peer.role != base::MemberRole::stateless;
  if (!has_state) {
    if (stream.first_state_at <= position)
      run_.report("GRANT", stream.program,
                  "has no state, but saw " + message_name(entry.message) + " confirmed");
    return;
  }
  write.is_confirmed = true;
  const GrantNumber grant = grant_for_message(stream, position);
  if (grant == 0)
    return run_.report("GRANT", stream.program,
                       "saw " + message_name(entry.message) + " confirmed without a grant");
  if (!grants_[grant - 1].members.contains(stream.peer.id))
    run_.report("KEPT", stream.program, "confirms writes under a grant that does not list it");
  if (write.confirmed_under == 0) run_.count("confirmed_under_grant");
  if (write.confirmed_under == 0 || grant < write.confirmed_under) write.confirmed_under = grant;
  const GroupStream::Grant* own = stream.grant_of(entry.key_view);
  if (own != nullptr && own->position <= position) check_continuation(stream.program, grant, state);
  keep(stream, position, grant, state);
}

void GroupPromiseChecker::check_continuation(ProgramIndex program, GrantNumber grant,
                                             const Writes& state) {
  Keeper& keeper = keepers_.at(program);
  if (std::exchange(keeper.checked, grant) == grant) return;
  std::set<MessageIndex> held(state.begin(), state.end());
  for (const auto& [write, other] : grants_[grant - 1].kept) {
    if (held.contains(write)) continue;
    absences_.push_back({"LOSS", program, write, overruled_,
                         "would need for generation " +
                             std::to_string(grants_[grant - 1].generation) + ", as program " +
                             std::to_string(other + 1) + " keeps it"});
  }
  continuations_.push_back({program, grant, std::move(held), keeper.warned_at});
}

// ---- The whole run ----

// A claimant passes over a grant that it has not received, because nobody can have used that.
void GroupPromiseChecker::check_announcements() {
  std::set<ViewId> announced;
  for (const auto& [stream, listener] : listeners_) {
    for (const GroupStream::Grant& grant : stream->grants) {
      if (!grant.transitional) announced.insert(grant.view);
    }
  }
  for (const auto& [stream, listener] : listeners_) {
    if (stream->peer.role == base::MemberRole::stateless) continue;
    for (const GroupStream::Entry& entry : stream->entries) {
      const ViewId& key = entry.key_view;
      if (key != stream->entries.back().key_view && announced.contains(key) &&
          stream->grant_of(key) == nullptr)
        return run_.report("KEPT", stream->program, "has missed the grant for " + view_name(key));
    }
  }
}

void GroupPromiseChecker::finish(bool is_settled) {
  for (const Absence& absence : absences_) {
    const Write& write = writes_.at(absence.write);
    if (!write.is_confirmed) continue;
    if (absence.overruled >= write.position) {
      run_.count("write_overruled");
      continue;
    }
    return run_.report(
        absence.property, absence.program,
        "lacks the confirmed " + message_name(absence.write) + ", which it " + absence.what);
  }
  for (const Continuation& from : continuations_) {
    for (const auto& [index, write] : writes_) {
      if (write.confirmed_under == 0 || write.confirmed_under >= from.grant ||
          from.state.contains(index))
        continue;
      if (from.warned_at < streams_.message(index).sent_at)
        return run_.report("SILENT", from.program,
                           "goes on without the confirmed " + message_name(index) +
                               " in generation " +
                               std::to_string(grants_[from.grant - 1].generation));
      run_.count("loss_reported");
    }
  }
  check_announcements();
  for (const auto& [program, keeper] : keepers_) {
    if (is_settled && keeper.must_end && !keeper.has_ended)
      run_.report("PROOF", program, "is still a member, but its daemon says that it has exited");
  }
}

}  // namespace sim
