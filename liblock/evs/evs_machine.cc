#include "liblock/evs/evs_machine.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "liblock/protocol/old_daemon.h"

namespace liblock {
namespace {

std::uint64_t size_of(const EvsEvent& event) {
  if (const auto* view = std::get_if<protocol::EvsView>(&event)) {
    const std::size_t processes = view->members.size() + view->left.size() + view->joined.size();
    return protocol::evs_cost(0, processes * sizeof(protocol::EvsProcess));
  }
  const auto* delivery = std::get_if<KeptDelivery>(&event);
  if (delivery == nullptr) return protocol::evs_cost(0, 0);
  return protocol::evs_cost(delivery->view().groups.size(), delivery->view().payload.size());
}

std::uint64_t size_of(const GroupEvent& event) {
  if (const auto* view = std::get_if<protocol::GroupView>(&event))
    return protocol::evs_cost(0, view->members.size() * sizeof(protocol::GroupPeer));
  const auto* delivery = std::get_if<protocol::GroupDelivery>(&event);
  return protocol::evs_cost(0, delivery == nullptr ? 0 : delivery->payload.size());
}

bool in_range(std::span<const base::GroupKey> groups) {
  return !groups.empty() && groups.size() <= protocol::kEvsGroupsMax;
}

}  // namespace

std::shared_ptr<std::byte> DeliveryMemory::allocate(std::size_t bytes) {
  constexpr std::size_t kBlockBytes = std::size_t{16} * 1024;
  constexpr std::size_t kAlignment = alignof(std::max_align_t);
  // With room for the 0 that some programs write behind a text.
  const std::size_t size = (bytes / kAlignment + 1) * kAlignment;
  if (size > kBlockBytes / 8) {
    return {static_cast<std::byte*>(::operator new(size)),
            [](void* own) { ::operator delete(own); }};
  }
  if (size > left_) {
    block_.reset(new std::byte[kBlockBytes]);
    left_ = kBlockBytes;
  }
  std::byte* const at = block_.get() + (kBlockBytes - left_);
  left_ -= size;
  return {block_, at};
}

KeptDelivery::KeptDelivery(const protocol::EvsDeliveryView& delivery, DeliveryMemory& memory)
    : bytes_(memory.allocate(delivery.groups.size_bytes() + delivery.payload.size())),
      delivery_(delivery) {
  const base::Bytes groups = std::as_bytes(delivery.groups);
  std::byte* const payload = std::copy(groups.begin(), groups.end(), bytes_.get());
  std::copy(delivery.payload.begin(), delivery.payload.end(), payload);
  delivery_.groups = base::group_keys({bytes_.get(), groups.size()});
  delivery_.payload = {payload, delivery.payload.size()};
}

EvsMachine::EvsMachine(const protocol::Instance& instance, std::string command,
                       protocol::HelloKind kind)
    : instance_(instance), command_(std::move(command)), kind_(kind) {
  command_.resize(std::min(command_.size(), protocol::kCommandBytesMax));
}

void EvsMachine::handle_connected(base::Instant now) {
  protocol::Hello hello;
  hello.kind = kind_;
  hello.instance = instance_;
  hello.command = command_;
  hello.stamp = now;
  say(std::move(hello));
}

void EvsMachine::handle_bytes(base::Bytes bytes) {
  if (end_) return;
  if (watch_ && !bytes.empty()) watch_->heard = true;
  if (taken_events_ > events_.size() / 2) {
    events_.erase(events_.begin(), events_.begin() + static_cast<std::ptrdiff_t>(taken_events_));
    taken_events_ = 0;
  }
  cutter_.lend(bytes);
  while (!end_) {
    const auto content = cutter_.next();
    if (!content) return finish({EvsEnd::Why::not_understood, {}, {}});
    if (!content->has_value()) return;
    if (const auto delivery = protocol::decode_evs_delivery(**content)) {
      on(*delivery);
      continue;
    }
    if (auto delivery = protocol::decode_group_delivery(**content)) {
      keep_group_event(std::move(*delivery));
      continue;
    }
    auto response = protocol::decode_response(**content);
    if (!response) return finish({EvsEnd::Why::not_understood, {}, {}});
    std::visit([this](auto&& one) { on(std::move(one)); }, std::move(*response));
  }
}

void EvsMachine::handle_disconnected() {
  finish({EvsEnd::Why::disconnected, {}, {}});
}

void EvsMachine::finish(EvsEnd end) {
  if (!end_) end_ = std::move(end);
}

// ---- A daemon that hangs ----

void EvsMachine::watch_daemon(base::Duration now, base::Duration answer_timeout) {
  const auto period = std::clamp<base::Duration>(answer_timeout / 2, std::chrono::milliseconds(1),
                                                 std::chrono::seconds(1));
  watch_ = Watch{answer_timeout, period, now + period};
}

std::optional<base::Duration> EvsMachine::next_timeout() const {
  return watch_ && !end_ ? std::optional(watch_->check_at) : std::nullopt;
}

void EvsMachine::handle_timeout(base::Duration now, bool is_reading) {
  if (!watch_ || end_ || now < watch_->check_at) return;
  Watch& watch = *watch_;
  watch.check_at = now + watch.period;
  if (std::exchange(watch.heard, false)) return watch.unanswered_for.reset();
  if (!is_reading && !MUTANT("unread_daemon_counts_as_hung")) return;
  if (!watch.unanswered_for) {
    watch.unanswered_for = base::Duration::zero();
    if (open()) static_cast<void>(echo());
    return;
  }
  *watch.unanswered_for += watch.period;
  if (*watch.unanswered_for < watch.timeout || MUTANT("hung_daemon_unnoticed")) return;
  finish({EvsEnd::Why::disconnected,
          {},
          "the daemon or agent has stopped responding, so the other members may have removed this "
          "one; check lockd or lockd-agent, and enter the group again",
          true});
}

// ---- What the daemon says ----

template <typename Event, typename... Parts>
void EvsMachine::keep(Parts&&... parts) {
  kept_bytes_ +=
      size_of(events_.emplace_back(std::in_place_type<Event>, std::forward<Parts>(parts)...));
  if (kept_bytes_ > kKeptBytesMax) finish({EvsEnd::Why::not_dispatched, {}, {}});
}

void EvsMachine::keep_group_event(GroupEvent&& event) {
  kept_bytes_ += size_of(group_events_.emplace_back(std::move(event)));
  if (kept_bytes_ > kKeptBytesMax) finish({EvsEnd::Why::not_dispatched, {}, {}});
}

bool EvsMachine::accepts_daemon(base::ProtocolVersion version) {
  version_ = version;
  auto refused = protocol::refusal_of_old_daemon(version);
  if (refused) on(std::move(*refused));
  return !refused;
}

void EvsMachine::on(protocol::EvsWelcome&& welcome) {
  if (!accepts_daemon(welcome.version)) return;
  self_ = welcome.self;
  window_ = welcome.window;
}

void EvsMachine::on(protocol::Welcome&& welcome) {
  if (kind_ != protocol::HelloKind::query) return finish({EvsEnd::Why::not_understood, {}, {}});
  if (accepts_daemon(welcome.version)) self_ = base::Processor{welcome.node, {}};
}

void EvsMachine::on(protocol::EvsDone&& done) {
  answered_ = std::max(answered_, done.query);
}

void EvsMachine::on(protocol::EvsDenied&& denied) {
  answered_ = std::max(answered_, denied.query);
  denied_ = denied;
  const auto entry = pending_entries_.extract(denied.query);
  if (!entry || denied.why > protocol::EvsDenial::leaving) return;
  const bool is_own = own_numbers_.contains(entry.mapped()) ||
                      std::ranges::any_of(pending_entries_, [&](const auto& other) {
                        return other.first < denied.query && other.second == entry.mapped();
                      });
  if (!is_own) denied_->why = protocol::EvsDenial::pid_in_use;
}

void EvsMachine::on(protocol::EvsCredit&& credit) {
  // More than was sent cannot have been taken.
  if (credit.taken > given_) return finish({EvsEnd::Why::not_understood, {}, {}});
  taken_ = std::max(taken_, credit.taken);
}

void EvsMachine::on(const protocol::EvsDeliveryView& delivery) {
  // The stream begins with a configuration.
  if (!configured_) return finish({EvsEnd::Why::not_understood, {}, {}});
  keep<KeptDelivery>(delivery, memory_);
}

void EvsMachine::on(protocol::EvsConfiguration&& configuration) {
  configured_ = true;
  keep<protocol::EvsConfiguration>(std::move(configuration));
}

// An instance's first view of a group is the one in which it enters.
void EvsMachine::identify(protocol::EvsView& view) {
  if (!own_numbers_.contains(view.group)) {
    const auto entry = std::ranges::find_if(
        pending_entries_, [&](const auto& pending) { return pending.second == view.group; });
    if (entry == pending_entries_.end() || view.joined.empty()) return;
    pending_entries_.erase(entry);
    own_numbers_[view.group] = view.joined.front().number;
  }
  const std::uint64_t own = own_numbers_.at(view.group);
  for (auto* list : {&view.members, &view.left, &view.joined}) {
    for (protocol::EvsProcess& process : *list) {
      process.is_self = process.node == self() && process.number == own;
    }
  }
  if (std::ranges::any_of(view.left, &protocol::EvsProcess::is_self))
    own_numbers_.erase(view.group);
}

void EvsMachine::on(protocol::EvsView&& view) {
  identify(view);
  keep<protocol::EvsView>(std::move(view));
}

void EvsMachine::on(protocol::EvsSettled&& settled) {
  keep<protocol::EvsSettled>(settled);
}

void EvsMachine::on(protocol::EvsQuorum&& quorum) {
  keep<protocol::EvsQuorum>(quorum);
}

void EvsMachine::on(protocol::VoteState&& votes) {
  keep<protocol::VoteState>(std::move(votes));
}

void EvsMachine::on(protocol::KeyChanged&& change) {
  keep<protocol::KeyChanged>(std::move(change));
}

void EvsMachine::on(protocol::Refused&& refused) {
  finish({EvsEnd::Why::refused, refused.error, std::move(refused.advice)});
}

// ---- Events ----

EvsEvent EvsMachine::take_event() {
  if (writable()) {
    wants_room_ = false;
    return EvsWritable{};
  }
  kept_bytes_ -= size_of(events_[taken_events_]);
  return std::move(events_[taken_events_++]);
}

std::optional<GroupEvent> EvsMachine::take_group_event() {
  if (group_events_.empty()) return std::nullopt;
  std::optional<GroupEvent> event = std::move(group_events_.front());
  group_events_.pop_front();
  kept_bytes_ -= size_of(*event);
  return event;
}

// ---- Requests ----

base::Result<void, EvsError> EvsMachine::send(protocol::GroupSend message) {
  if (end_) return base::error(EvsError::ended);
  if (!message.is_valid()) return base::error(EvsError::invalid);
  const std::uint64_t cost = protocol::group_cost(message.to.size(), message.payload.size());
  if (window_used() + cost > window_) {
    wants_room_ = true;
    return base::error(EvsError::try_again);
  }
  given_ += cost;
  say(std::move(message));
  return {};
}

base::Result<void, EvsError> EvsMachine::multicast(protocol::Guarantee guarantee,
                                                   std::span<const base::GroupKey> groups,
                                                   base::Bytes payload) {
  if (end_) return base::error(EvsError::ended);
  if (!in_range(groups) || payload.size() > protocol::kEvsPayloadBytesMax ||
      guarantee > protocol::Guarantee::safe) {
    return base::error(EvsError::invalid);
  }
  const std::uint64_t cost = protocol::evs_cost(groups.size(), payload.size());
  if (given_ - taken_ + cost > window_) {
    wants_room_ = true;
    return base::error(EvsError::try_again);
  }
  const protocol::EvsMulticastView message{guarantee, groups, payload};
  // A tray pays only if the daemon is busy with earlier messages, and further ones fit.
  const bool by_tray = trays_ != nullptr && !all_taken() && cost <= protocol::Tray::kBytes / 2;
  given_ += cost;
  if (by_tray) {
    frame_.clear();
    protocol::encode(message, frame_);
    if (post(frame_)) return {};
  }
  tray_filled_ = 0;
  protocol::encode(message, out_);
  return {};
}

// False if no tray has room.
bool EvsMachine::post(base::Bytes frame) {
  if (tray_filled_ > 0 && (*trays_)[tray_].add(tray_filled_, frame)) {
    tray_filled_ += frame.size();
    return true;
  }
  for (tray_ = 0; tray_ < trays_->size(); ++tray_) {
    if (!(*trays_)[tray_].add(0, frame)) continue;
    say(protocol::EvsPosted{static_cast<std::uint8_t>(tray_)});
    tray_filled_ = frame.size();
    return true;
  }
  return false;
}

// What is added to a tray after this would overtake it.
void EvsMachine::say(const protocol::Request& request) {
  if (!MUTANT("tray_overtakes")) tray_filled_ = 0;
  protocol::encode(request, out_);
}

base::Result<void, EvsError> EvsMachine::multicast_joined(protocol::Guarantee guarantee,
                                                          base::Bytes payload) {
  if (end_) return base::error(EvsError::ended);
  if (joined_.empty()) return base::error(EvsError::not_joined);
  const std::vector<base::GroupKey> groups(joined_.begin(), joined_.end());
  return multicast(guarantee, groups, payload);
}

base::Result<std::uint32_t, EvsError> EvsMachine::join(std::span<const base::GroupKey> groups) {
  if (end_) return base::error(EvsError::ended);
  if (!in_range(groups)) return base::error(EvsError::invalid);
  std::set<base::GroupKey> all = joined_;
  all.insert(groups.begin(), groups.end());
  if (all.size() > protocol::kEvsGroupsMax) return base::error(EvsError::limit);
  joined_ = std::move(all);
  say(protocol::EvsJoin{++asked_, {groups.begin(), groups.end()}});
  return asked_;
}

base::Result<std::uint32_t, EvsError> EvsMachine::leave(std::span<const base::GroupKey> groups) {
  if (end_) return base::error(EvsError::ended);
  if (!in_range(groups)) return base::error(EvsError::invalid);
  for (const base::GroupKey& group : groups) {
    if (joined_.count(group) == 0) return base::error(EvsError::not_joined);
  }
  for (const base::GroupKey& group : groups) joined_.erase(group);
  say(protocol::EvsLeave{++asked_, {groups.begin(), groups.end()}});
  return asked_;
}

// ---- Process groups ----

base::Result<std::uint32_t, EvsError> EvsMachine::enter(protocol::EvsEnter wish) {
  if (wish.name.size() > protocol::kProcessNameBytesMax ||
      wish.title.size() > protocol::kGroupTitleBytesMax) {
    return base::error(EvsError::invalid);
  }
  return question(std::move(wish));
}

base::Result<std::uint32_t, EvsError> EvsMachine::enter_as_instance(protocol::EvsEnter wish) {
  const base::GroupKey group = wish.group;
  wish.detailed = true;
  const auto query = enter(std::move(wish));
  if (query) pending_entries_[*query] = group;
  return query;
}

base::Result<std::uint32_t, EvsError> EvsMachine::exit(const base::GroupKey& group) {
  return question(protocol::EvsExit{0, group});
}

base::Result<std::uint32_t, EvsError> EvsMachine::follow() {
  return question(protocol::EvsFollow{});
}

std::optional<protocol::EvsDenial> EvsMachine::denial(std::uint32_t query) const {
  if (!denied_ || denied_->query != query) return std::nullopt;
  return denied_->why;
}

// An instance leaves no group at all.
base::Result<std::uint32_t, EvsError> EvsMachine::echo() {
  if (kind_ == protocol::HelloKind::query)
    return question(protocol::CorosyncCall{0, protocol::CorosyncAction::echo});
  return question(protocol::EvsLeave{});
}

std::optional<protocol::Response> EvsMachine::take_answer(std::uint32_t query) {
  auto answer = answers_.extract(query);
  if (answer.empty()) return std::nullopt;
  return std::move(answer.mapped());
}

void EvsMachine::close() {
  if (!end_) say(protocol::Close{});
}

}  // namespace liblock
