#include "tests/sim/group_trace.h"

#include <iterator>

#include "liblock/group/control.h"

namespace sim {

namespace {

std::string view_text(const group::View& view) {
  std::string text = view_name(view.id) + (view.transitional ? " transitional" : "");
  text += " epoch " + std::to_string(view.epoch) + " {";
  for (const group::Peer& peer : view.members)
    text += " " + peer.name + ":" + std::to_string(peer.side);
  return text + " }";
}

std::string control_text(const group::Control& control) {
  if (const auto* offer = std::get_if<group::Offer>(&control)) {
    return "offer for " + view_name(offer->view) + " copy " +
           std::to_string(base::value(offer->copy)) + " epoch " +
           std::to_string(offer->history.quorate_epoch) + " messages " +
           std::to_string(offer->history.messages);
  }
  if (const auto* decide = std::get_if<group::Decide>(&control))
    return "decide " + view_name(decide->view);
  if (const auto* chunk = std::get_if<group::Chunk>(&control))
    return (chunk->is_last ? "last chunk at " : "chunk at ") + std::to_string(chunk->offset);
  if (const auto* abort = std::get_if<group::Abort>(&control))
    return "abort " + view_name(abort->view) + " reason " + std::to_string(base::value(abort->why));
  if (std::holds_alternative<group::Resume>(control)) return "resume";
  return std::holds_alternative<group::Retry>(control) ? "retry" : "credit";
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
  return std::get<group::Receipt>(event).delivered ? "receipt" : "negative receipt";
}

std::string trace_text(const group::Event& event, const GroupStreamChecker& streams) {
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) return view_text(**view);
  if (const auto* message = std::get_if<group::Message>(&event))
    return message_text(*message, streams);
  return kind_of(event);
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
