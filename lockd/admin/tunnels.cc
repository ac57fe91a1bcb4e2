#include "lockd/admin/tunnels.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/fields.h"

namespace lockd {

using liblock::protocol::AdminAnswer;
using liblock::protocol::AdminCall;
using liblock::protocol::AdminCallKind;
using liblock::protocol::AdminOutcome;

// A call has the outcome `pending`. Its response has another one, and names the caller's node.
struct Tunnels::Envelope {
  AdminOutcome outcome = AdminOutcome::pending;
  std::string by;
  AdminCall call;

  static void fields(auto& io, auto& v) {
    io.word("outcome", v.outcome, AdminOutcome::refused, AdminOutcome::busy);
    io.text("by", v.by, liblock::protocol::kTextBytesMax);
    io("call", v.call);
  }
};

AdminAnswer Tunnels::answer(const AdminCall& call, const std::string& by) {
  const bool has_response = call.kind == AdminCallKind::exchange;
  const Exchange exchange{call.node, call.tunnel, call.step};
  const auto known = std::ranges::find(calls_, exchange, &Call::exchange);
  if (has_response && known != calls_.end())
    return {call.query, known->answer.outcome, known->answer.data};
  if (!send({AdminOutcome::pending, by, call})) return {call.query, AdminOutcome::pending, ""};
  if (!has_response) return {call.query, AdminOutcome::done, ""};
  if (calls_.size() == kCallsMax) calls_.pop_front();
  calls_.push_back({exchange, {call.query, AdminOutcome::pending, ""}});
  return calls_.back().answer;
}

Tunnels::Event Tunnels::handle_delivery(base::Duration now, base::NodeId sender,
                                        base::Bytes payload) {
  base::FieldReader in(payload, base::Counts::two_bytes);
  Envelope envelope;
  in("", envelope);
  if (!in.finish()) {
    ++malformed_;
    return {};
  }
  const AdminCall& call = envelope.call;
  if (call.kind == AdminCallKind::announce) return Announcement{envelope.by, call.data};
  if (call.node != self_) return {};
  const Exchange exchange{sender, call.tunnel, call.step};
  if (envelope.outcome != AdminOutcome::pending) {
    const auto known = std::ranges::find(calls_, exchange, &Call::exchange);
    if (known != calls_.end()) known->answer = {0, envelope.outcome, call.data};
    return {};
  }
  if (call.kind == AdminCallKind::exchange) return accept(now, exchange, envelope);
  if (is_open(exchange)) open_->is_closed = true;
  return {};
}

bool Tunnels::is_open(const Exchange& exchange) const {
  return open_ && !open_->is_closed && open_->last.other == exchange.other &&
         open_->last.tunnel == exchange.tunnel;
}

Tunnels::Event Tunnels::accept(base::Duration now, const Exchange& exchange,
                               const Envelope& envelope) {
  const bool is_first = exchange.step == 0;
  const bool is_taken =
      open_ && (open_->awaits_reply || (!open_->is_closed && now - open_->idle_since < kIdleMax));
  if (is_first && is_taken) {
    respond(exchange, AdminOutcome::busy,
            "another command, started by " + open_->by +
                ", is changing the key or the agents; try again when it has finished, or ten "
                "seconds after it was interrupted");
    return {};
  }
  if (!is_first &&
      (!is_open(exchange) || open_->awaits_reply || exchange.step != open_->last.step + 1)) {
    respond(exchange, AdminOutcome::refused,
            "node " + base::to_string(self_) +
                " has restarted, or another command has taken over; run the command again");
    return {};
  }
  open_ = OpenTunnel{exchange, envelope.by};
  return Input{is_first, envelope.by, envelope.call.data};
}

void Tunnels::reply(base::Duration now, const std::string& data) {
  CHECK(open_ && open_->awaits_reply);
  open_->awaits_reply = false;
  open_->idle_since = now;
  respond(open_->last, AdminOutcome::done, data);
}

// If the queue is full, the caller gets no response and times out.
void Tunnels::respond(const Exchange& exchange, AdminOutcome outcome, const std::string& data) {
  send({outcome,
        "",
        {0, AdminCallKind::exchange, exchange.other, exchange.tunnel, exchange.step, data}});
}

bool Tunnels::send(const Envelope& envelope) {
  if (unsent_.size() == kCallsMax) return false;
  base::FieldWriter(unsent_.emplace_back(), base::Counts::two_bytes)("", envelope);
  return true;
}

std::optional<base::Buffer> Tunnels::poll_multicast(std::size_t room) {
  if (unsent_.empty() || unsent_.front().size() > room) return std::nullopt;
  base::Buffer message = std::move(unsent_.front());
  unsent_.pop_front();
  return message;
}

}  // namespace lockd
