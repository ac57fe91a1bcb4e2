#include "lockd/state/stored_results.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/fields.h"
#include "base/mutant.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

RequestId last_executed(const Session& session) {
  return session.replies.empty() ? session.acknowledged : session.replies.back().request;
}

std::uint64_t result_digest(SessionId session, const Reply& result, RequestId stored_after) {
  return dlm::mix(reply_digest(session, result), base::value(stored_after));
}

std::uint64_t request_digest(SessionId session, RequestId request) {
  return request == RequestId{} ? 0 : dlm::mix(base::value(session), base::value(request));
}

void step_fields(auto& io, auto& step) {
  io("waits", step.waits);
  io.word("wants", step.wants, dlm::Mode::nl, dlm::Mode::ex);
  io("blocker", step.blocker);
  io.word("has", step.has, dlm::Mode::nl, dlm::Mode::ex);
  io.name("lockspace", step.lockspace, dlm::kMaxLockspaceName);
  io.name("resource", step.resource, dlm::kMaxResourceName);
}

void write_deadlock(base::ByteWriter& out, const dlm::Deadlock& deadlock) {
  base::Buffer bytes;
  base::FieldWriter fields(bytes, base::Counts::one_byte);
  fields("victim", deadlock.victim);
  fields("request", deadlock.request);
  fields.bytes().u8(static_cast<std::uint8_t>(deadlock.steps.size()));
  for (const dlm::DeadlockStep& step : deadlock.steps) step_fields(fields, step);
  out.bytes16(bytes);
}

dlm::Deadlock read_deadlock(base::ByteReader& in) {
  base::FieldReader fields(in.bytes(in.u16()), base::Counts::one_byte);
  dlm::Deadlock deadlock;
  fields("victim", deadlock.victim);
  fields("request", deadlock.request);
  deadlock.steps.resize(fields.bytes().count8(kRingLinksMax));
  for (dlm::DeadlockStep& step : deadlock.steps) step_fields(fields, step);
  if (!fields.finish()) in.fail();
  return deadlock;
}

}  // namespace

void StoredResults::add(const Session& session, const Reply& result) {
  const auto found = sessions_.find(session.id);
  const std::size_t own = found == sessions_.end() ? 0 : found->second.results.size();
  if (size_ < kResultsMax || own < kResultsReserved)
    insert(session.id, result, last_executed(session));
}

bool StoredResults::insert(SessionId session, const Reply& result, RequestId stored_after) {
  SessionResults& own = sessions_[session];
  if (!own.results.emplace(result.request, result).second) return false;
  own.oldest_first.push_back({result.request, stored_after});
  digest_ += result_digest(session, result, stored_after);
  ++size_;
  return true;
}

const Reply* StoredResults::find(SessionId session, RequestId request) const {
  const auto own = sessions_.find(session);
  if (own == sessions_.end()) return nullptr;
  const auto found = own->second.results.find(request);
  return found == own->second.results.end() ? nullptr : &found->second;
}

void StoredResults::acknowledge(const Session& session, RequestId up_to) {
  const auto own = sessions_.find(session.id);
  if (own == sessions_.end()) return;
  const auto end = std::ranges::upper_bound(session.replies, up_to, {}, &Reply::request);
  if (end == session.replies.begin()) return;
  const RequestId received = std::prev(end)->request;
  if (received <= own->second.resumed_after && !MUTANT("result_dropped_after_resume")) return;
  const std::deque<Entry>& entries = own->second.oldest_first;
  const auto kept = std::ranges::find_if(
      entries, [&](const Entry& entry) { return entry.stored_after >= received; });
  drop_oldest(session.id, static_cast<std::size_t>(kept - entries.begin()));
}

void StoredResults::on_resume(const Session& session) {
  if (sessions_.contains(session.id)) set_resumed_after(session.id, last_executed(session));
}

void StoredResults::remove(SessionId session) {
  if (sessions_.contains(session)) drop_oldest(session, sessions_.at(session).results.size());
}

void StoredResults::drop_oldest(SessionId session, std::size_t count) {
  SessionResults& own = sessions_.at(session);
  size_ -= count;
  for (; count > 0; --count) {
    const Entry entry = own.oldest_first.front();
    own.oldest_first.pop_front();
    digest_ -= result_digest(session, own.results.at(entry.request), entry.stored_after);
    own.results.erase(entry.request);
  }
  if (!own.results.empty()) return;
  set_resumed_after(session, {});
  sessions_.erase(session);
}

void StoredResults::set_resumed_after(SessionId session, RequestId request) {
  digest_ -= request_digest(session, std::exchange(sessions_.at(session).resumed_after, request));
  digest_ += request_digest(session, request);
}

void StoredResults::add(dlm::Deadlock deadlock) {
  if (deadlocks_.size() == kDeadlocksMax) {
    digest_ -= request_digest(deadlocks_.front().victim.session, deadlocks_.front().request);
    deadlocks_.pop_front();
  }
  deadlock.steps.resize(std::min(deadlock.steps.size(), kRingLinksMax));
  deadlock.steps.shrink_to_fit();
  digest_ += request_digest(deadlock.victim.session, deadlock.request);
  deadlocks_.push_back(std::move(deadlock));
}

const dlm::Deadlock* StoredResults::find_deadlock(SessionId session, RequestId request) const {
  // The parts of a request have consecutive numbers, and all of them fail together.
  for (std::size_t i = 0; i < dlm::kMaxParts; ++i) {
    const RequestId part = base::part_of(request, i);
    const Reply* result = find(session, part);
    if (i > 0 && (result == nullptr || result->status != Status::deadlock)) break;
    for (const dlm::Deadlock& deadlock : deadlocks_) {
      if (deadlock.victim.session == session && deadlock.request == part) return &deadlock;
    }
  }
  return nullptr;
}

base::Steps StoredResults::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(sessions_.size()));
  for (const auto& [id, own] : sessions_) {
    out.u64(base::value(id));
    out.u64(base::value(own.resumed_after));
    out.u32(static_cast<std::uint32_t>(own.results.size()));
    for (const Entry& entry : own.oldest_first) {
      out.u64(base::value(entry.stored_after));
      write_reply(out, own.results.at(entry.request));
      co_yield 1;
    }
  }
  out.u16(static_cast<std::uint16_t>(deadlocks_.size()));
  for (const dlm::Deadlock& deadlock : deadlocks_) write_deadlock(out, deadlock);
}

base::Steps StoredResults::read_image(base::ByteReader& in, const SessionTable& sessions) {
  SessionId last{};
  for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    const SessionId id{in.u64()};
    const RequestId resumed_after{in.u64()};
    std::uint32_t results = in.count32(kResultsMax);
    const Session* session = sessions.find(id);
    if (id <= last || results == 0 || session == nullptr || session->ended()) in.fail();
    last = id;
    for (; results > 0 && !in.failed(); --results) {
      const RequestId stored_after{in.u64()};
      if (!insert(id, read_reply(in), stored_after)) in.fail();
      co_yield 1;
    }
    if (!in.failed()) set_resumed_after(id, resumed_after);
  }
  for (std::uint32_t left = in.count16(kDeadlocksMax); left > 0 && !in.failed(); --left)
    add(read_deadlock(in));
}

}  // namespace lockd
