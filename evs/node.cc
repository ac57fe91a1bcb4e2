#include "evs/node.h"

#include <utility>

#include "evs/member.h"

namespace evs {

class Node::Impl : public Member {
 public:
  using Member::Member;
};

Node::Node(const Config& config, base::Incarnation incarnation, base::Random random, Instant now,
           TraceSink* trace)
    : impl_(std::make_unique<Impl>(config, incarnation, random, now, trace)) {}
Node::~Node() = default;

void Node::handle_datagram(Instant now, base::NodeId from, base::Bytes datagram) {
  impl_->handle_datagram(now, from, datagram);
}
void Node::handle_timeout(Instant now) {
  impl_->handle_timeout(now);
}
Result<void, MulticastError> Node::multicast(Instant now, Service service, base::Bytes payload) {
  const auto queued = queue(service, payload);
  if (queued) send_queued(now);
  return queued;
}
Result<void, MulticastError> Node::queue(Service service, base::Bytes payload) {
  return queue(service, Buffer(payload.begin(), payload.end()));
}
Result<void, MulticastError> Node::queue(Service service, Buffer&& payload) {
  return impl_->queue(service, std::move(payload));
}
void Node::send_queued(Instant now) {
  impl_->send_queued(now);
}
void Node::leave(Instant now) {
  impl_->leave(now);
}
void Node::finish(Instant now) {
  impl_->finish(now);
}
void Node::set_nodes(Instant now, const std::vector<base::NodeId>& nodes) {
  impl_->set_nodes(now, nodes);
}
void Node::set_datagram_bytes_max(std::size_t bytes) {
  impl_->set_datagram_bytes_max(bytes);
}
void Node::let_floor_move(bool may) {
  impl_->let_floor_move(may);
}
void Node::set_passive(bool passive) {
  impl_->set_passive(passive);
}

void Node::set_congested(bool congested) {
  impl_->set_congested(congested);
}

bool Node::is_behind() const {
  return impl_->is_behind();
}

void Node::collect_acknowledgements_from(std::size_t members) {
  impl_->collect_acknowledgements_from(members);
}
void Node::use_heartbeats(Instant now, bool use) {
  impl_->use_heartbeats(now, use);
}
void Node::set_votes(const Votes& votes) {
  impl_->set_votes(votes);
}
void Node::form_anew(Instant now) {
  impl_->form_anew(now);
}
std::optional<Transmit> Node::poll_transmit() {
  return impl_->poll_transmit();
}
std::optional<Event> Node::poll_event() {
  std::optional<Event> next(std::in_place);
  if (!impl_->poll_event(*next)) next.reset();
  return next;
}
bool Node::poll_event(Event& next) {
  return impl_->poll_event(next);
}
std::size_t Node::events_waiting() const {
  return impl_->events_waiting();
}
std::optional<Duration> Node::next_timeout() const {
  return impl_->next_timeout();
}
Processor Node::self() const {
  return impl_->self();
}
NodeState Node::state() const {
  return impl_->state();
}
const Configuration& Node::regular() const {
  return impl_->regular();
}
const TokenEvidence& Node::evidence() const {
  return impl_->evidence();
}
std::size_t Node::send_room() const {
  return impl_->send_room();
}
const Statistics& Node::statistics() const {
  return impl_->statistics();
}
NodeStatus Node::status(Instant now) const {
  return impl_->status(now);
}
const FlightRecorder& Node::recorder() const {
  return impl_->recorder();
}
const Config& Node::config() const {
  return impl_->config();
}
void Node::check_invariants() const {
  impl_->check_invariants();
}

}  // namespace evs
