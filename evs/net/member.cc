#include "evs/net/member.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "base/random.h"
#include "evs/codec.h"
#include "evs/net/aead.h"
#include "evs/net/close.h"
#include "evs/net/entropy.h"

namespace evs::net {
namespace {

// Bounds of one turn, so that the rest of the loop gets its time. What is left over is for the next
// turn.
constexpr int kBatchesPerTurn = 16;
constexpr int kEventsPerTurn = 1024;  // Of those that the listener causes.
constexpr base::Duration kRefusalPause = std::chrono::milliseconds(200);

std::unique_ptr<Aead> create_offered(Offer offer, Aead& aead) {
  if (offer == Offer::never) return nullptr;
  return offer == Offer::always ? create_fastest_aead(Cipher::aes_256_gcm)
                                : create_faster_aead(aead);
}

constexpr const char* kNoKey = "the key in use is not among the keys; add it, or use another one";

// What every node does whose key, cipher, version or id is another one's.
bool is_of_setup(Refusal why) {
  return why == Refusal::forged || why == Refusal::wrong_cipher || why == Refusal::wrong_key_id ||
         why == Refusal::wrong_version || why == Refusal::unproved;
}

// The other messages change neither the node's state nor its evidence, so they concern the listener
// only if they deliver something or make room in the queue.
bool can_change_ring(MessageKind kind) {
  return kind != MessageKind::heartbeat && kind != MessageKind::packet &&
         kind != MessageKind::acknowledgement && kind != MessageKind::passive_acknowledgement &&
         kind != MessageKind::token_receipt && kind != MessageKind::floor_wanted &&
         kind != MessageKind::wake;
}

}  // namespace

base::Result<std::unique_ptr<Member>, std::string> Member::create(uv_loop_t& loop,
                                                                  const MemberConfig& config,
                                                                  Listener& listener,
                                                                  TraceSink* trace) {
  if (const auto valid = config.ring.validate(); !valid) return base::error(valid.error());
  if (!config.keys.valid()) return base::error(std::string(kNoKey));
  std::unique_ptr<Aead> aead = create_fastest_aead(config.cipher);
  if (const auto sound = self_test(*aead); !sound) {
    return base::error("refusing to start: " + sound.error() +
                       "; the installed mbedTLS library is broken, reinstall it");
  }
  std::unique_ptr<Aead> offered = create_offered(config.offer, *aead);
  auto links = std::make_unique<Links>(loop, config.ring.self, config.offload, config.multicast);
  if (const auto bound = links->set_nodes(config.ring.nodes, config.nodes); !bound) {
    return base::error(bound.error());
  }
  auto alarm = Alarm::create(loop);
  if (!alarm)
    return base::error("cannot create a timer: " + std::string(std::strerror(alarm.error())));
  Parts parts{std::move(aead), std::move(offered), std::move(links), std::move(*alarm)};
  std::unique_ptr<Member> member(
      new Member(loop, config, std::move(parts), draw_salt(), listener, trace));
  return member;
}

Member::Member(uv_loop_t& loop, const MemberConfig& config, Parts parts, const Salt& salt,
               Listener& listener, TraceSink* trace)
    : listener_(listener),
      nodes_(config.ring.nodes),
      aead_(std::move(parts.aead)),
      offered_(std::move(parts.offered)),
      links_(std::move(parts.links)),
      sealer_(*aead_, config.keys.sealing(), config.ring.self, salt, 1, offered_.get()),
      opener_(*aead_, config.keys, config.ring.self, salt, config.ring.nodes, offered_.get()),
      repeater_(config.redundancy, mask_of(config.ring.self)),
      now_(base::read_clocks()),
      node_(config.ring, base::Incarnation{draw_u64()}, base::Random(draw_u64()), now_, trace),
      alarm_(std::move(parts.alarm)),
      ready_([this] { turn(); }),
      soon_(new uv_idle_t) {
  CHECK(uv_idle_init(&loop, soon_) == 0);
  alarm_->on_due([this] { turn(); });
  soon_->data = this;
  health_.set_nodes(now_.boot, nodes_of(links_->twofold()));
  wait();
}

Member::~Member() {
  CHECK(!in_turn_);
  close_and_delete(soon_);
}

Result<void, MulticastError> Member::multicast(Service service, base::Bytes payload) {
  const auto queued = queue(service, payload);
  if (queued) send_queued();
  return queued;
}

// If it neither delivers anything nor makes room that somebody may wait for, no turn is needed.
void Member::send_queued() {
  const std::uint64_t delivered = node_.statistics().messages_delivered;
  const bool crowded =
      node_.send_room() + node_.config().datagram_bytes_max < node_.config().send_queue_bytes_max;
  now_ = base::read_clocks();
  node_.send_queued(now_);
  transmit();
  unsettled_ = unsettled_ || crowded || node_.statistics().messages_delivered != delivered;
  if (!in_turn_) wait();
}

void Member::shed_memory() {
  CHECK(!in_turn_);
  for (const std::shared_ptr<Ear>& ear : links_->ears()) ear->socket->shed_memory();
}

void Member::leave() {
  now_ = base::read_clocks();
  node_.leave(now_);
  transmit();
  unsettled_ = true;
  if (!in_turn_) wait();
}

std::vector<Event> Member::finish() {
  node_.finish(base::read_clocks());
  std::vector<Event> events;
  while (auto event = node_.poll_event()) events.push_back(std::move(*event));
  return events;
}

base::Result<void, std::string> Member::use_keys(const Keyring& keys) {
  if (!keys.valid()) return base::error(std::string(kNoKey));
  opener_.use(keys);
  sealer_.use(keys.sealing());
  now_ = base::read_clocks();
  opener_.challenge_all(now_);
  send_handshakes();
  links_->flush();
  if (!in_turn_) wait();
  return {};
}

base::Result<void, std::string> Member::set_nodes(std::vector<NodeAddresses> nodes) {
  std::ranges::sort(nodes, {}, &NodeAddresses::id);
  std::vector<base::NodeId> ids;
  for (const NodeAddresses& node : nodes) ids.push_back(node.id);
  if (auto bound = links_->set_nodes(ids, nodes); !bound) return bound;
  opener_.set_nodes(ids);
  repeater_.renumber(nodes_, ids);
  nodes_ = ids;
  now_ = base::read_clocks();
  health_.set_nodes(now_.boot, nodes_of(links_->twofold()));
  node_.set_nodes(now_, ids);
  transmit();
  unsettled_ = true;
  if (!in_turn_) wait();
  return {};
}

std::string Member::wrong_address(const std::string& address, std::size_t link) const {
  const auto parsed = Address::parse(address);
  if (!parsed) return parsed.error();
  const bool is_free = link > 0 && links_->twofold() == 0;
  const bool ipv6 = links_->socket(link).is_ipv6();
  if (is_free || parsed->is_ipv6() == ipv6) return "";
  return "address \"" + address +
         "\" is not in the same address family as the ring's addresses, which are " +
         (ipv6 ? "IPv6" : "IPv4");
}

std::string Member::wrong_own_address(const std::string& address, std::size_t link) const {
  std::string wrong = wrong_address(address, link);
  return wrong.empty() ? links_->cannot_listen(*Address::parse(address)) : wrong;
}

void Member::form_anew() {
  now_ = base::read_clocks();
  node_.form_anew(now_);
  transmit();
  unsettled_ = true;
  if (!in_turn_) wait();
}

void Member::set_passive(bool passive) {
  node_.set_passive(passive);
  transmit();
  if (!in_turn_) wait();
}

void Member::use_heartbeats(bool use) {
  node_.use_heartbeats(now_, use);
  if (!in_turn_) wait();
}

void Member::notify(const std::vector<std::string>& addresses, base::Bytes text, std::size_t link,
                    const std::optional<ClusterId>& ancestor) {
  UdpSocket& socket = links_->socket(link);
  base::Buffer datagram;
  if (ancestor) {
    sealer_.seal_notice_for(*ancestor, text, datagram);
  } else {
    sealer_.seal(RecordType::notice, text, datagram);
  }
  for (const std::string& one : addresses) {
    const auto address = Address::parse(one);
    if (!address || address->is_ipv6() != socket.is_ipv6()) continue;
    const UdpSocket::Outgoing outgoing{&*address, datagram};
    static_cast<void>(socket.send({&outgoing, 1}));
  }
}

LinkStatistics Member::statistics() const {
  LinkStatistics statistics;
  statistics.received = received_ + from_group_;
  statistics.from_group = from_group_;
  statistics.opened = opener_.opened();
  statistics.sealed = sealer_.sealed();
  statistics.as_offered = sealer_.sealed_as_offered();
  statistics.copies = repeater_.copies();
  statistics.dropped = dropped_;
  statistics.by_both = by_both_;
  statistics.waiting = links_->waiting();
  for (const std::shared_ptr<Ear>& ear : links_->ears()) {
    statistics.send_errors += ear->socket->send_errors();
    statistics.bundles_refused += ear->socket->bundles_refused();
    statistics.receive_errors += ear->socket->receive_errors();
  }
  statistics.last_send_error = links_->socket(0).last_send_error();
  return statistics;
}

// One turn of the loop, whatever woke it: what has arrived comes first, so that a token which waits
// in the socket is not declared lost.
void Member::turn() {
  in_turn_ = true;
  for (std::size_t i = 0; i < links_->ears().size(); ++i) {
    const std::shared_ptr<Ear> ear = links_->ears()[i];  // What is delivered may change them.
    receive(*ear);
  }
  now_ = base::read_clocks();
  if (const auto due = node_.next_timeout(); due && *due <= now_.boot) {
    node_.handle_timeout(now_);
    unsettled_ = true;
  }
  if (unsettled_) settle();
  if (links_->twofold() != 0 && sign_at_ <= now_.boot) give_sign();
  repeat();
  links_->flush();
  in_turn_ = false;
  wait();
}

void Member::receive(const Ear& ear) {
  UdpSocket& socket = *ear.socket;
  std::uint64_t& count = ear.of_group ? from_group_ : received_;
  for (int batch = 0; batch < kBatchesPerTurn; ++batch) {
    const auto datagrams = socket.receive();
    now_ = base::read_clocks();  // After the receive [safety rule 2].
    count += datagrams.size();
    const std::uint64_t acknowledged = node_.statistics().acknowledgements_sent;
    for (const base::Bytes datagram : datagrams) {
      const auto opened = opener_.open(now_, datagram);
      if (!opened && is_of_setup(opened.error()) && now_.boot >= refusal_told_at_ + kRefusalPause) {
        refusal_told_at_ = now_.boot;
        listener_.on_refusal(now_, opened.error(), socket.source(datagram).to_string());
      }
      if (links_->twofold() != 0) hear(ear, !opened && opened.error() == Refusal::replayed);
      send_handshakes();
      if (!opened || !*opened) continue;
      if ((*opened)->of_ancestor) {
        listener_.on_ancestor_notice(now_, (*opened)->plaintext);
        continue;
      }
      if ((*opened)->header.type == RecordType::notice) {
        if ((*opened)->plaintext.empty()) continue;  // A sign of life.
        listener_.on_notice(now_, (*opened)->sender(), (*opened)->plaintext);
        continue;
      }
      const auto kind = kind_of((*opened)->plaintext);
      const std::size_t room = node_.send_room();
      node_.handle_datagram(now_, (*opened)->sender(), (*opened)->plaintext);
      unsettled_ = unsettled_ || can_change_ring(kind) || node_.events_waiting() > 0 ||
                   node_.send_room() != room;
      transmit();  // A token does not wait for what came behind it.
    }
    if (node_.statistics().acknowledgements_sent != acknowledged) listener_.on_acknowledged();
    if (unsettled_) settle();
    if (!socket.more()) return;
  }
}

// Brings out all that the node's last input has caused: the token has gone on already, and brings
// more. A listener that multicasts at each event can keep this going for ever, so that is cut off
// and goes on in the next turn.
void Member::settle() {
  auto events_left = static_cast<std::ptrdiff_t>(node_.events_waiting()) + kEventsPerTurn;
  do {
    unsettled_ = false;
    transmit();
    for (Event event; node_.poll_event(event);) {
      listener_.on_event(now_, std::move(event));
      if (--events_left <= 0) {
        unsettled_ = true;
        return;
      }
    }
    listener_.on_progress(now_);
  } while (unsettled_ && --events_left > 0);
}

// Each datagram is sealed once, for all its receivers.
void Member::transmit() {
  while (auto transmit = node_.poll_transmit()) {
    if (transmit->to != 0) send(RecordType::ring, transmit->to, transmit->datagram);
    // The successor works while what comes behind the token is sealed.
    if (kind_of(transmit->datagram) == MessageKind::token) links_->flush();
  }
  links_->flush();
}

void Member::send_handshakes() {
  for (const HandshakeRecord& record : opener_.to_send()) {
    send(record.type, mask_of(record.to), record.text);
  }
}

void Member::send(RecordType type, NodeMask to, base::Bytes text) {
  if (!links_->has_room()) {
    ++dropped_;
    return;
  }
  base::Buffer& datagram = links_->begin(to);
  const bool offered = type == RecordType::ring && opener_.may_seal_as_offered(text, nodes_, to);
  sealer_.seal(type, text, datagram, offered);
  repeater_.add(now_.boot, type, to, text, datagram);
  links_->finish();
}

// A copy of something accepted comes by the other link as a rule.
void Member::hear(const Ear& ear, bool replayed) {
  const auto& from = opener_.heard();
  if (!from || (mask_of(*from) & links_->twofold()) == 0) return;
  if (replayed) ++by_both_;
  health_.hear(now_.boot, *from, ear.link);
}

void Member::give_sign() {
  send(RecordType::notice, links_->twofold(), {});
  health_.judge(now_.boot);
  sign_at_ = now_.boot + LinkHealth::kSignInterval;
}

// Copies give way: what the queue has no room for waits, or is left out.
void Member::repeat() {
  while (links_->has_room()) {
    const auto copy = repeater_.poll(now_.boot);
    if (!copy) return;
    links_->begin(copy->to) = *copy->datagram;
    links_->finish();
  }
}

NodeMask Member::mask_of(base::NodeId node) const {
  return evs::mask_of(nodes_, node);
}

std::vector<base::NodeId> Member::nodes_of(NodeMask mask) const {
  return evs::nodes_of(nodes_, mask);
}

void Member::wait() {
  links_->watch(ready_);

  // What is left over is for the next turn of the loop.
  if (unsettled_) {
    uv_idle_start(soon_, [](uv_idle_t* soon) { static_cast<Member*>(soon->data)->turn(); });
    return;
  }
  uv_idle_stop(soon_);
  auto due = node_.next_timeout();
  if (const auto copy = repeater_.next_due(); copy && (!due || *copy < *due)) due = copy;
  if (links_->twofold() != 0 && (!due || sign_at_ < *due)) due = sign_at_;
  alarm_->set(due);
}

}  // namespace evs::net
