#include "tests/sim/group_raw_program.h"

#include <span>

namespace sim {

void GroupRawProgram::turn() {
  if (!socket()) {
    const auto pid = static_cast<std::uint32_t>(style_ == Style::cpg ? 100 + index() : 1);
    if (!connect(pid, base::MemberRole::stateless)) return exit();
    stream_->enters = style_ != Style::non_member;
    machine_.handle_connected({clock(), clock()});
  }
  while (const auto bytes = read()) {
    if (bytes->empty()) return exit();
    machine_.handle_bytes(*bytes);
  }
  while (machine_.has_event()) {
    const liblock::EvsEvent event = machine_.take_event();
    if (const auto* delivery = std::get_if<liblock::KeptDelivery>(&event)) {
      context_.streams.received_by_raw_program(*stream_, delivery->view().payload);
    } else if (const auto* view = std::get_if<liblock::protocol::EvsView>(&event)) {
      run_.count("raw_views");
      if (std::ranges::count(view->members, stream_->peer.name,
                             &liblock::protocol::EvsProcess::name) == 0)
        return exit();
    }
  }
  if (machine_.end() || (query_ && machine_.denial(*query_))) return exit();
  if (!query_ && machine_.open()) enter();
  write(machine_.poll_transmit());
}

void GroupRawProgram::enter() {
  const liblock::protocol::EvsEnter wish{0, kSimulatedGroup, stream_->peer.pid, stream_->peer.name,
                                         ""};
  query_ = *(style_ == Style::cpg        ? machine_.enter(wish)
             : style_ == Style::instance ? machine_.enter_as_instance(wish)
                                         : machine_.join(std::span(&kSimulatedGroup, 1)));
}

void GroupRawProgram::send() {
  using liblock::protocol::Guarantee;
  if (unrest() != nullptr) return;
  const GroupMessage& message = context_.streams.message(compose(std::nullopt));
  if (machine_.multicast(message.safe ? Guarantee::safe : Guarantee::agreed,
                         std::span(&kSimulatedGroup, 1), message.payload))
    context_.streams.sent(*stream_, message.payload);
  write(machine_.poll_transmit());
}

void GroupRawProgram::leave() {
  if (unrest() != nullptr || !stream_->enters || !machine_.exit(kSimulatedGroup)) return exit();
  is_leaving_ = true;
  write(machine_.poll_transmit());
}

const char* GroupRawProgram::unrest() const {
  if (is_leaving_) return "is still leaving";
  return query_ && machine_.answered(*query_) ? nullptr : "has not entered";
}

}  // namespace sim
