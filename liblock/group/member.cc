#include "liblock/group/member.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "liblock/group/backlog.h"
#include "liblock/group/synchroniser.h"

namespace liblock::group {
namespace {

constexpr base::Duration kReconnectMin = std::chrono::milliseconds(50);
constexpr base::Duration kReconnectMax = std::chrono::seconds(1);

// The senders do not wait for a program that has taken no event for this long.
constexpr base::Duration kStalledAfter = std::chrono::seconds(1);

bool is_member(const View& view, const MemberId& member) {
  return std::ranges::binary_search(view.members, member, {}, &Peer::id);
}

}  // namespace

class Member::Impl {
 public:
  explicit Impl(const MemberConfig& from) : config(from) {}

  void on(base::Duration now, ViewPtr view);
  void on(base::Duration now, Message&& message);
  void on(base::Duration now, Receipt receipt);
  void on(base::Duration now, const GrantVerdict& verdict) { claimant.on_verdict(now, verdict); }
  void advance(base::Duration now);
  void update_status(base::Duration now);
  void end_stream();
  void finish(Error why);
  void fail(Error why);
  void drop_obsolete_tasks();
  bool is_unsettled() const { return !synchroniser.is_settled() || claimant.holds_messages(); }
  bool holds_messages() const { return !is_leaving && is_unsettled(); }
  bool needs_stream() const {
    return (config.has_state ? is_unsettled() : !synchroniser.is_settled()) || donor.is_saving() ||
           replica.has_transfer() || replica.is_waiting();
  }
  // Nothing is pending, so a message of a program cannot make anything due.
  bool is_steady() const { return !tick_at && !needs_stream(); }
  bool wants_stream() const;
  std::size_t unread_bytes() const;

  const MemberConfig config;
  Outbox outbox;
  EventQueue events;
  Donor donor{config, outbox, events};
  Replica replica{config, outbox, events};
  Roster roster;
  Claimant claimant{config, outbox, replica, roster};
  Synchroniser synchroniser{config, outbox, events, donor, replica, roster, claimant};
  Backlog backlog{config};

  CopyStatus status;
  bool is_status_due = false;
  base::Duration status_sent_at{};

  std::optional<MemberId> self;  // This is set while the member is in the group.
  bool has_entered = false;
  bool is_leaving = false;
  bool has_asked_to_exit = false;
  std::optional<Error> end;
  std::uint64_t malformed = 0;

  // This message may never have been ordered, and the program does not know that yet.
  std::optional<std::uint64_t> unreported_loss;

  std::optional<base::Duration> connect_at = base::Duration::zero();
  base::Duration backoff = kReconnectMin;
  std::optional<base::Duration> tick_at;

  // The program last made progress at `active_at`, and has had a state to load since `load_due_at`.
  base::Duration active_at{};
  std::optional<base::Duration> load_due_at;
  std::optional<base::Duration> ranking_since;
};

void Member::Impl::on(base::Duration now, ViewPtr view) {
  if (!is_member(*view, view->self))
    return finish(unreported_loss ? Error::disconnected : Error::left);
  // The others follow different rules in such a view, and could confirm writes without this copy.
  if (config.has_state && !view->uses_grants && !is_leaving) return finish(Error::outdated_group);
  self = view->self;
  has_entered = true;
  backoff = kReconnectMin;
  for (const Peer& peer : view->left) donor.drop(now, peer.id);
  if (!is_leaving) synchroniser.on_view(now, std::move(view));
}

void Member::Impl::on(base::Duration now, Message&& message) {
  if (!message.control && message.sender == self) {
    if (const auto sent = outbox.confirm()) message.number = sent->number;
  }
  if (!self || (is_leaving && !message.control)) return;
  if (!message.control) return synchroniser.on_message(std::move(message));
  if (!synchroniser.on_control(now, std::move(message))) ++malformed;
}

void Member::Impl::on(base::Duration, Receipt receipt) {
  const auto sent = outbox.confirm();
  if (!sent || receipt.delivered || is_leaving) return;
  events.push(Undeliverable{sent->number, sent->to});
}

// This follows every input, except for the messages of programs while the member is steady.
void Member::Impl::advance(base::Duration now) {
  if (!end && !is_leaving) {
    if (!synchroniser.failure()) synchroniser.advance(now);
    if (const auto failure = synchroniser.failure()) {
      failure == Error::no_grant ? fail(*failure) : finish(*failure);
    } else if (unread_bytes() > config.unread_bytes_max) {
      donor.abort_all(Abort::Why::too_slow);
      // A member can wait for its program, unless a choice or a transfer holds everything.
      const bool can_wait = replica.fetching() == nullptr &&
                            unread_bytes() - events.bytes() <= config.unread_bytes_max;
      if (self && !can_wait) finish(Error::too_slow);
    }
  }
  drop_obsolete_tasks();
  // A program cannot load while its save waits for a joiner. That save has its own time-out.
  const bool is_load_due =
      replica.awaits_program() && (!donor.is_saving() || MUTANT("load_times_out_during_save"));
  load_due_at = is_load_due ? std::optional(load_due_at.value_or(now)) : std::nullopt;
  update_status(now);
  const bool has_timeouts = (self && holds_messages()) || claimant.is_busy() || donor.is_busy() ||
                            backlog.is_growing() || load_due_at || ranking_since;
  tick_at = has_timeouts ? std::optional(tick_at.value_or(now + config.tick())) : std::nullopt;
}

// A load has a time-out of its own, so the senders wait for it even between its reads.
void Member::Impl::update_status(base::Duration now) {
  if (!config.has_state) return;
  const std::size_t unread = unread_bytes();
  backlog.update(now, unread, self && !is_leaving && needs_stream());
  const bool is_stalled =
      !events.empty() && !replica.is_loading() && now - active_at > kStalledAfter;
  const CopyStatus next{replica.complete_in(), !is_stalled && backlog.needs_pause(now, unread) &&
                                                   !MUTANT("joiner_never_pauses_senders")};
  if (next == status && (!next.needs_pause || now - status_sent_at < config.keep_alive())) return;
  status = next;
  status_sent_at = now;
  is_status_due = true;
}

bool Member::Impl::wants_stream() const {
  const std::size_t unread = unread_bytes();
  return unread < backlog.read_limit() || MUTANT("member_reads_without_limit") ||
         (needs_stream() && unread <= config.unread_bytes_max);
}

void Member::Impl::end_stream() {
  self.reset();
  donor.abort_all(Abort::Why::cancelled);
  synchroniser.reset();
  std::vector<std::uint64_t> numbers = outbox.abandon();
  if (numbers.empty() || MUTANT("member_unknown_outcome_unreported")) return;
  unreported_loss = numbers.back();
  events.push(UnknownOutcome{std::move(numbers)});
}

void Member::Impl::finish(Error why) {
  end_stream();
  end = why;
}

// The program itself has failed, so its state cannot be trusted.
void Member::Impl::fail(Error why) {
  replica.invalidate();
  finish(why);
}

void Member::Impl::drop_obsolete_tasks() {
  const auto is_obsolete = [this](const Event& event) {
    if (const auto* save = std::get_if<Save>(&event)) return !donor.has(save->task);
    if (const auto* load = std::get_if<Load>(&event)) return !replica.has(load->task);
    if (const auto* rank = std::get_if<Rank>(&event)) return !synchroniser.awaits_rank(rank->task);
    return false;
  };
  while (!events.empty() && is_obsolete(events.front())) events.pop();
}

// The state that is still arriving has a limit of its own.
std::size_t Member::Impl::unread_bytes() const {
  const std::size_t window = replica.fetching() == nullptr ? 0 : replica.fetching()->bytes();
  return events.bytes() + synchroniser.bytes() + replica.bytes() - window;
}

Member::Member(const MemberConfig& config) : impl_(std::make_unique<Impl>(config)) {}

Member::~Member() = default;

// ---- The daemon ----

// A program that has fallen behind catches up before it rejoins, unless others may need its copy.
bool Member::poll_connect(base::Duration now) {
  if (impl_->end || !impl_->connect_at || now < *impl_->connect_at) return false;
  const MemberConfig& config = impl_->config;
  const bool is_keeper =
      impl_->replica.lineage().was_granted() && !MUTANT("busy_keeper_stays_away");
  const bool is_behind = !is_keeper && impl_->unread_bytes() >= config.unread_bytes;
  impl_->connect_at = is_behind ? std::optional(now + kReconnectMax) : std::nullopt;
  return !is_behind;
}

MemberRole Member::role() const {
  if (!impl_->config.has_state) return MemberRole::stateless;
  const Copy lowest = impl_->config.is_stored ? Copy::initial : Copy::outdated;
  return impl_->replica.copy() >= lowest ? MemberRole::rejoiner : MemberRole::joiner;
}

bool Member::wants_stream() const {
  return impl_->wants_stream();
}

void Member::handle(base::Duration now, StreamEvent event) {
  if (impl_->end) return;
  const auto* message = std::get_if<Message>(&event);
  const bool is_ordinary = message != nullptr && !message->control;
  std::visit([&](auto& one) { impl_->on(now, std::move(one)); }, event);
  if (!is_ordinary || !impl_->is_steady()) impl_->advance(now);
}

void Member::handle_disconnected(base::Duration now, bool may_retry) {
  Impl& impl = *impl_;
  if (impl.end) return;
  if (!may_retry || !impl.config.rejoins || !impl.has_entered || impl.is_leaving) {
    impl.finish(Error::disconnected);
  } else if (impl.self) {
    impl.replica.release();
    impl.events.push(Disconnected{});
    impl.end_stream();
  }
  impl.connect_at = now + std::exchange(impl.backoff, std::min(2 * impl.backoff, kReconnectMax));
  impl.advance(now);
}

const Outgoing* Member::next_outgoing() const {
  return impl_->self ? impl_->outbox.next(impl_->holds_messages()) : nullptr;
}

void Member::pop_outgoing() {
  impl_->outbox.pop(impl_->holds_messages());
}

std::optional<DaemonRequest> Member::poll_request() {
  Impl& impl = *impl_;
  if (!impl.self || !impl.claimant.has_verdict()) return std::nullopt;
  if (std::exchange(impl.is_status_due, false)) return impl.status;
  return impl.claimant.poll_claim();
}

bool Member::poll_exit() {
  return impl_->is_leaving && impl_->self && impl_->outbox.empty() && !is_donating() &&
         !std::exchange(impl_->has_asked_to_exit, true);
}

std::optional<base::Duration> Member::next_timeout() const {
  const Impl& impl = *impl_;
  if (impl.end) return std::nullopt;
  if (impl.connect_at && impl.tick_at) return std::min(*impl.connect_at, *impl.tick_at);
  return impl.connect_at ? impl.connect_at : impl.tick_at;
}

void Member::handle_timeout(base::Duration now) {
  Impl& impl = *impl_;
  if (impl.end || !impl.tick_at || now < *impl.tick_at) return;
  impl.tick_at.reset();
  const base::Duration overdue = now - impl.config.timeout;
  if (impl.load_due_at && std::max(*impl.load_due_at, impl.active_at) <= overdue) {
    impl.fail(Error::load_timed_out);
  } else if (impl.ranking_since && *impl.ranking_since <= overdue) {
    impl.fail(Error::rank_timed_out);
  } else {
    impl.donor.tick(now, impl.active_at);
    impl.synchroniser.tick(now, impl.wants_stream());
  }
  impl.advance(now);
}

std::optional<Error> Member::end() const {
  return impl_->end;
}

const std::string& Member::refusal() const {
  return impl_->claimant.refusal();
}

// ---- The program ----

bool Member::has_event() const {
  return (!impl_->events.empty() || impl_->synchroniser.awaits_poll()) &&
         !impl_->replica.is_loading() && !impl_->is_leaving;
}

std::optional<Event> Member::poll_event(base::Duration now) {
  if (!has_event()) return std::nullopt;
  impl_->active_at = now;
  if (impl_->events.empty()) {
    impl_->synchroniser.on_poll();
    impl_->advance(now);
    return std::nullopt;
  }
  Event event = impl_->events.pop();
  impl_->backlog.on_consumed(memory_of(event));
  if (const auto* save = std::get_if<Save>(&event)) impl_->donor.begin(now, save->task);
  if (const auto* load = std::get_if<Load>(&event)) impl_->replica.begin_load(load->task);
  if (std::holds_alternative<Rank>(event)) impl_->ranking_since = now;
  const auto* unknown = std::get_if<UnknownOutcome>(&event);
  if (unknown != nullptr && unknown->numbers.back() == impl_->unreported_loss) {
    impl_->unreported_loss.reset();
  }
  const bool is_ordinary = std::holds_alternative<Message>(event) && impl_->is_steady();
  is_ordinary ? impl_->drop_obsolete_tasks() : impl_->advance(now);
  return event;
}

base::Result<std::uint64_t, Error> Member::send(base::Bytes payload, bool safe,
                                                std::optional<MemberId> to) {
  if (impl_->end || impl_->is_leaving) return base::error(impl_->end.value_or(Error::left));
  if (payload.size() > kMessageBytesMax) return base::error(Error::too_long);
  const ViewPtr& view = impl_->synchroniser.view();
  if (to && view && !is_member(*view, *to)) return base::error(Error::no_such_member);
  if (!is_writable()) return base::error(Error::try_again);
  Outgoing message{safe, false, {}, {payload.begin(), payload.end()}};
  if (to) message.to.push_back(*to);
  const std::uint64_t number = impl_->outbox.add(std::move(message));
  // The first safe message of a group starts a claim, which needs the time.
  if (impl_->claimant.holds_messages() && !impl_->claimant.is_busy())
    impl_->tick_at = base::Duration::zero();
  return number;
}

bool Member::is_writable() const {
  return impl_->outbox.has_room();
}

void Member::leave() {
  Impl& impl = *impl_;
  if (std::exchange(impl.is_leaving, true)) return;
  MUTANT("leave_aborts_transfers") ? impl.donor.abort_all(Abort::Why::cancelled)
                                   : impl.donor.abort_waiting();
  impl.synchroniser.reset();
  impl.replica.invalidate();
  impl.load_due_at = impl.ranking_since = std::nullopt;
  impl.events = {};
  if (impl.end || impl.self) return;
  if (impl.outbox.empty() && !impl.unreported_loss) {
    impl.finish(Error::left);
  } else if (impl.has_entered) {
    impl.finish(Error::disconnected);
  }
}

bool Member::is_donating() const {
  return impl_->donor.is_busy();
}

base::Result<std::size_t, Error> Member::write_state(base::Duration now, TaskId task,
                                                     base::Bytes bytes) {
  const auto written = impl_->donor.write(now, task, bytes);
  if (written) impl_->active_at = now;
  return written;
}

base::Result<std::size_t, Error> Member::read_state(base::Duration now, TaskId task,
                                                    std::span<std::byte> buffer) {
  const auto read = impl_->replica.read(now, task, buffer);
  if (read && *read > 0) impl_->active_at = now;
  impl_->advance(now);
  return read;
}

void Member::finish_save(base::Duration now, TaskId task, bool ok) {
  impl_->donor.finish(now, task, ok);
  impl_->advance(now);
}

void Member::finish_load(base::Duration now, TaskId task, bool ok) {
  const bool counts = impl_->replica.finish_load(now, task);
  if (counts && !ok && !MUTANT("state_failed_load_ignored")) impl_->fail(Error::load_failed);
  impl_->active_at = now;
  impl_->advance(now);
}

void Member::set_rank(base::Duration now, TaskId task, std::uint64_t rank) {
  impl_->ranking_since.reset();
  impl_->synchroniser.set_rank(task, rank);
  impl_->advance(now);
}

std::size_t Member::buffered_bytes() const {
  return impl_->events.bytes() + impl_->synchroniser.bytes() + impl_->replica.bytes() +
         impl_->donor.bytes() + impl_->outbox.bytes();
}

std::uint64_t Member::malformed() const {
  return impl_->malformed;
}

}  // namespace liblock::group
