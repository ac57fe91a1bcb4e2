#include "tests/sim/group_trace.h"

#include <iterator>

#include "liblock/group/control.h"

namespace sim {

namespace {

std::string view_text(const group::View& view) {
  std::string text = view_name(view.id) + (view.transitional ? " transitional" : "");
  if (view.is_undecided) text += " undecided";
  if (view.may_have_lost) text += " may_have_lost";
  text += " epoch " + std::to_string(view.epoch) + " {";
  for (const group::Peer& peer : view.members)
    text += " " + peer.name + ":" + std::to_string(peer.side);
  return text + " }";
}

std::string position_text(const group::StatePosition& position) {
  return std::to_string(position.generation) + ":" +
         (position.is_whole() ? "all" : std::to_string(position.messages));
}

std::string verdict_text(const group::GrantVerdict& verdict) {
  constexpr const char* kOutcomes[] = {"unknown",   "unlisted", "listed",
                                       "postponed", "refused",  "granted"};
  return std::string("verdict ") + kOutcomes[base::value(verdict.outcome)] + " for " +
         view_name(verdict.view) + " " + verdict.advice;
}

std::string control_text(const group::Control& control) {
  if (const auto* bid = std::get_if<group::Bid>(&control)) {
    return "bid for " + view_name(bid->view) + " copy " + std::to_string(base::value(bid->copy)) +
           " position " + position_text(bid->lineage.effective()) + " highest " +
           position_text(bid->highest) + (bid->rank ? " rank " + std::to_string(*bid->rank) : "") +
           (bid->is_final ? " final" : "");
  }
  if (const auto* granted = std::get_if<group::Granted>(&control)) {
    return "granted " + view_name(granted->view) + " generation " +
           std::to_string(granted->generation) + (granted->is_gap ? " gap" : "");
  }
  if (const auto* refused = std::get_if<group::Refused>(&control))
    return "refused " + view_name(refused->view);
  if (const auto* accept = std::get_if<group::Accept>(&control))
    return "accept " + view_name(accept->view);
  if (std::holds_alternative<group::Appeal>(control)) return "appeal";
  if (const auto* decide = std::get_if<group::Decide>(&control))
    return "decide " + view_name(decide->view);
  if (const auto* chunk = std::get_if<group::Chunk>(&control))
    return (chunk->is_last ? "last chunk at " : "chunk at ") + std::to_string(chunk->offset);
  if (const auto* abort = std::get_if<group::Abort>(&control))
    return "abort " + view_name(abort->view) + " reason " + std::to_string(base::value(abort->why));
  if (std::holds_alternative<group::Credit>(control)) return "credit";
  return std::holds_alternative<group::Retry>(control) ? "retry" : "resume";
}

std::string message_text(const group::Message& message, const GroupStreamChecker& streams) {
  const auto control = message.control ? group::decode_control(message.payload) : std::nullopt;
  const GroupStream* sender = streams.stream_of(message.sender);
  return (control ? control_text(*control)
                  : message_name(base::ByteReader(message.payload).u64())) +
         " from " + (sender == nullptr ? "outside" : sender->peer.name) +
         (message.safe ? " safe" : "") + (message.transitional ? " transitional" : "");
}

}  // namespace

std::string trace_text(const group::StreamEvent& event, const GroupStreamChecker& streams) {
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) return view_text(**view);
  if (const auto* message = std::get_if<group::Message>(&event))
    return message_text(*message, streams);
  if (const auto* verdict = std::get_if<group::GrantVerdict>(&event)) return verdict_text(*verdict);
  return std::get<group::Receipt>(event).delivered ? "receipt" : "negative receipt";
}

std::string trace_text(const group::Event& event, const GroupStreamChecker& streams) {
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) return view_text(**view);
  if (const auto* message = std::get_if<group::Message>(&event))
    return message_text(*message, streams);
  return kind_of(event);
}

std::string trace_text(const group::DaemonRequest& request) {
  if (const auto* status = std::get_if<group::CopyStatus>(&request)) {
    return "is complete in " + std::to_string(status->complete_in) +
           (status->needs_pause ? " and needs a pause" : "");
  }
  const auto& claim = std::get<group::GrantClaim>(request);
  return "claims " + view_name(claim.view) + " purpose " +
         std::to_string(base::value(claim.purpose)) + " position " + position_text(claim.position) +
         " last seen " + std::to_string(claim.last_seen) + " heard " +
         std::to_string(claim.heard.size()) + (claim.knows_higher ? " knows higher" : "") +
         (claim.gives_up ? " gives up" : "");
}

std::string trace_text(const OrderedCopies& command) {
  std::string text = command.claim ? "claim of " + view_name(*command.claim) : "update";
  for (const std::uint64_t copy : command.ends) {
    text += " ends " + std::to_string(copy % kCopyNumberBase) + " by cause " +
            std::to_string(base::value(command.cause));
  }
  text += "; generation " + std::to_string(command.record.generation) + " {";
  for (const CopyRecord::Entry& entry : command.record.entries)
    text +=
        " " + std::to_string(entry.copy % kCopyNumberBase) + ":" + std::to_string(entry.generation);
  return text + " }";
}

const char* kind_of(const group::Event& event) {
  constexpr const char* kKinds[] = {"view",        "message",       "save",
                                    "load",        "rank",          "superseded",
                                    "save_failed", "undeliverable", "unknown_outcome",
                                    "disconnected"};
  static_assert(std::size(kKinds) == std::variant_size_v<group::Event>);
  return kKinds[event.index()];
}

}  // namespace sim
