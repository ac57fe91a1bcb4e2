#include "lockd/state/http_sessions.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dlm/slots.h"
#include "lockd/state/shares.h"

namespace lockd {
namespace {

// The flags of a request in the image.
constexpr std::uint8_t kIsKept = 1;
constexpr std::uint8_t kHasLeaderValue = 2;
constexpr std::uint8_t kHasParticipant = 4;
constexpr std::uint8_t kHasHoldDetails = 8;

std::size_t weight_of(const HttpRequest& request) {
  return request.leader_value ? HttpSessions::kWeightOfCandidate : 1;
}

// The requests are digested one by one.
std::uint64_t http_digest(SessionId id, const HttpSession& session) {
  std::uint64_t digest = dlm::hash_bytes(base::value(id), base::bytes_of(session.caller));
  digest = dlm::hash_bytes(digest, base::bytes_of(session.address));
  digest = dlm::mix(digest, base::value(session.refused_up_to));
  return dlm::mix(dlm::mix(digest, session.renewed_second), session.last_event);
}

std::uint64_t http_digest(SessionId id, RequestId lock, const HttpRequest& request) {
  const std::uint64_t ended = request.ended ? 1 + static_cast<std::uint64_t>(*request.ended) : 0;
  std::uint64_t digest = dlm::mix(request.kept ? 2 : 1, base::value(id));
  for (const std::uint64_t word : {base::value(lock), request.arguments, ended, request.event})
    digest = dlm::mix(digest, word);
  if (request.has_hold_details())
    digest = dlm::mix(dlm::mix(digest, std::to_underlying(request.hold_status)),
                      request.reports_hold ? 1 : 0);
  if (request.leader_value)
    digest = dlm::hash_bytes(dlm::mix(digest, 1), base::bytes_of(*request.leader_value));
  return request.is_arrival() ? dlm::mix(digest, base::value(request.participant)) : digest;
}

}  // namespace

const HttpRequest* HttpSession::find(RequestId lock) const {
  const auto found = requests.find(lock);
  return found == requests.end() ? nullptr : &found->second;
}

const HttpSession* HttpSessions::find(SessionId id) const {
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : &found->second;
}

const HttpArrival* HttpSessions::find_arrival(SessionId participant) const {
  const auto found = arrivals_.find(participant);
  return found == arrivals_.end() ? nullptr : &found->second;
}

bool HttpSessions::has_room_for(const std::string& caller, std::size_t weight) const {
  return lets_take(kRequestsMax, requests_, weight, false, [&] {
    const auto found = requests_by_caller_.find(caller);
    return found == requests_by_caller_.end() ? 0 : found->second;
  });
}

void HttpSessions::add(SessionId id, HttpSession session) {
  digest_ += http_digest(id, session);
  const bool added = sessions_.emplace(id, std::move(session)).second;
  CHECK(added);
}

void HttpSessions::remove(SessionId id) {
  const HttpSession* session = find(id);
  if (session == nullptr) return;
  while (!session->requests.empty()) erase(id, session->requests.begin()->first);
  digest_ -= http_digest(id, *session);
  sessions_.erase(id);
}

void HttpSessions::set_renewed(SessionId id, std::uint32_t second) {
  HttpSession& session = sessions_.at(id);
  digest_ -= http_digest(id, session);
  session.renewed_second = second;
  digest_ += http_digest(id, session);
}

void HttpSessions::refuse_up_to(SessionId id, RequestId lock) {
  HttpSession& session = sessions_.at(id);
  digest_ -= http_digest(id, session);
  session.refused_up_to = std::max(session.refused_up_to, lock);
  digest_ += http_digest(id, session);
}

void HttpSessions::put(SessionId id, RequestId lock, const HttpRequest& request) {
  const auto [stored, is_new] = sessions_.at(id).requests.try_emplace(lock);
  if (!is_new) remove_from_indexes(id, lock, stored->second);
  stored->second = request;
  add_to_indexes(id, lock, request);
}

void HttpSessions::erase(SessionId id, RequestId lock) {
  if (const auto request = sessions_.at(id).requests.extract(lock))
    remove_from_indexes(id, lock, request.mapped());
}

void HttpSessions::add_to_indexes(SessionId id, RequestId lock, const HttpRequest& request) {
  HttpSession& session = sessions_.at(id);
  digest_ += http_digest(id, lock, request);
  requests_ += weight_of(request);
  requests_by_caller_[session.caller] += weight_of(request);
  if (request.event != 0) session.events.emplace(request.event, lock);
  if (!request.is_arrival()) return;
  session.participants.insert(request.participant);
  arrivals_.emplace(request.participant, HttpArrival{id, lock});
}

void HttpSessions::remove_from_indexes(SessionId id, RequestId lock, const HttpRequest& request) {
  HttpSession& session = sessions_.at(id);
  digest_ -= http_digest(id, lock, request);
  requests_ -= weight_of(request);
  const auto count = requests_by_caller_.find(session.caller);
  count->second -= weight_of(request);
  if (count->second == 0) requests_by_caller_.erase(count);
  session.events.erase(request.event);
  session.participants.erase(request.participant);
  arrivals_.erase(request.participant);
}

void HttpSessions::erase_ended(SessionId id, RequestId after, RequestId up_to) {
  const auto& requests = sessions_.at(id).requests;
  for (auto next = requests.upper_bound(after); next != requests.end() && next->first <= up_to;) {
    const auto& [lock, request] = *next++;
    if (request.ended) erase(id, lock);
  }
}

void HttpSessions::add_event(SessionId id, RequestId lock) {
  HttpSession& session = sessions_.at(id);
  HttpRequest request = session.requests.at(lock);
  digest_ -= http_digest(id, session);
  request.event = ++session.last_event;
  digest_ += http_digest(id, session);
  put(id, lock, request);
}

base::Steps HttpSessions::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(sessions_.size()));
  for (const auto& [id, session] : sessions_) {
    out.u64(base::value(id));
    out.bytes16(base::bytes_of(session.caller));
    out.bytes16(base::bytes_of(session.address));
    out.u32(session.renewed_second);
    out.u64(session.last_event);
    out.u64(base::value(session.refused_up_to));
    out.u32(static_cast<std::uint32_t>(session.requests.size()));
    for (const auto& [lock, request] : session.requests) {
      out.u64(base::value(lock));
      out.u64(request.arguments);
      out.u8(request.ended ? 1 : 0);
      if (request.ended) out.u8(static_cast<std::uint8_t>(*request.ended));
      out.u8(static_cast<std::uint8_t>((request.kept ? kIsKept : 0) |
                                       (request.leader_value ? kHasLeaderValue : 0) |
                                       (request.is_arrival() ? kHasParticipant : 0) |
                                       (request.has_hold_details() ? kHasHoldDetails : 0)));
      out.u64(request.event);
      if (request.has_hold_details()) {
        out.u8(std::to_underlying(request.hold_status));
        out.u8(request.reports_hold ? 1 : 0);
      }
      if (request.leader_value) out.bytes16(base::bytes_of(*request.leader_value));
      if (request.is_arrival()) out.u64(base::value(request.participant));
      co_yield 1;
    }
    co_yield 1;
  }
}

base::Steps HttpSessions::read_image(base::ByteReader& in) {
  SessionId last{};
  for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    const SessionId id{in.u64()};
    HttpSession session{in.text16(base::kCallerNameBytesMax),
                        in.text16(liblock::protocol::kHttpAddressBytesMax), in.u32(), in.u64(),
                        RequestId{in.u64()}};
    if (id <= std::exchange(last, id)) in.fail();
    if (in.failed()) break;
    add(id, std::move(session));
    co_yield base::elements_of(read_requests(in, id));
    co_yield 1;
  }
}

base::Steps HttpSessions::read_requests(base::ByteReader& in, SessionId id) {
  const HttpSession& session = sessions_.at(id);
  RequestId last{};
  for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    const RequestId lock{in.u64()};
    HttpRequest request{in.u64()};
    if (in.count8(1) == 1)
      request.ended = static_cast<Status>(in.count8(static_cast<std::uint32_t>(kLastStatus)));
    const std::uint32_t flags = in.count8(kIsKept | kHasLeaderValue | kHasHoldDetails);
    request.kept = (flags & kIsKept) != 0;
    request.event = in.u64();
    if ((flags & kHasHoldDetails) != 0) {
      request.hold_status = static_cast<Status>(in.count8(std::to_underlying(kLastStatus)));
      request.reports_hold = in.count8(1) == 1;
      if (!request.kept || !request.has_hold_details()) in.fail();
    }
    if ((flags & kHasParticipant) != 0 && flags != kHasParticipant) in.fail();
    if ((flags & kHasLeaderValue) != 0)
      request.leader_value = in.text16(liblock::protocol::kHttpLabelBytesMax);
    if (flags == kHasParticipant) {
      request.participant = SessionId{in.u64()};
      if (!request.is_arrival() || arrivals_.contains(request.participant) ||
          session.participants.size() == kArrivalsPerSessionMax)
        in.fail();
    }
    if (lock <= std::exchange(last, lock) || request.event > session.last_event ||
        session.events.contains(request.event) || requests_ + weight_of(request) > kRequestsMax) {
      in.fail();
    }
    put(id, lock, request);
    co_yield 1;
  }
}

}  // namespace lockd
