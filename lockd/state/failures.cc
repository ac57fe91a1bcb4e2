#include "lockd/state/failures.h"

#include "base/check.h"
#include "base/fields.h"
#include "base/hash.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

using base::SessionId;

template <typename Record>
base::Buffer bytes_of_record(SessionId id, const Record& record) {
  base::Buffer bytes;
  base::FieldWriter out(bytes, base::Counts::one_byte);
  out("id", id);
  out("record", record);
  if constexpr (requires { record.has_details(); }) {
    if (record.has_details()) Record::details(out, record);
  }
  return bytes;
}

template <typename Record>
std::uint64_t digest_of_record(SessionId id, const Record& record) {
  return base::hash_bytes(0, bytes_of_record(id, record));
}

template <typename Record>
base::Steps write_records(base::ByteWriter& out, const std::map<SessionId, Record>& records) {
  out.u32(static_cast<std::uint32_t>(records.size()));
  for (const auto& [id, record] : records) {
    out.bytes16(bytes_of_record(id, record));
    co_yield 1;
  }
}

template <typename Record>
std::generator<std::pair<SessionId, Record>> read_records(base::ByteReader& in) {
  std::optional<SessionId> last;
  for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    base::FieldReader fields(in.bytes16(), base::Counts::one_byte);
    SessionId id{};
    Record record;
    fields("id", id);
    fields("record", record);
    if constexpr (requires { record.has_details(); }) {
      const bool has_details = fields.bytes().left() > 0;
      if (has_details) Record::details(fields, record);
      if (has_details != record.has_details() || (record.gathers && !record.open)) in.fail();
    }
    if (!fields.finish() || id <= std::exchange(last, id)) in.fail();
    if (!in.failed()) co_yield std::pair(id, std::move(record));
  }
}

}  // namespace

const Failure* Failures::find(SessionId id) const {
  const auto found = failures_.find(id);
  return found == failures_.end() ? nullptr : &found->second;
}

std::optional<SessionId> Failures::find_open(SessionId holder, const std::string& lockspace) const {
  const auto found = open_.find({holder, lockspace});
  return found == open_.end() ? std::nullopt : std::optional(found->second);
}

void Failures::put(SessionId id, const Failure& failure) {
  remove(id);
  digest_ += digest_of_record(id, failure);
  if (failure.open) open_[{failure.holder, failure.lockspace}] = id;
  failures_.emplace(id, failure);
}

void Failures::remove(SessionId id) {
  const auto removed = failures_.extract(id);
  if (!removed) return;
  const Failure& failure = removed.mapped();
  digest_ -= digest_of_record(id, failure);
  if (failure.open) open_.erase({failure.holder, failure.lockspace});
}

std::vector<SessionId> Failures::open_of(SessionId holder) const {
  std::vector<SessionId> found;
  for (auto at = open_.lower_bound({holder, {}}); at != open_.end() && at->first.first == holder;
       ++at)
    found.push_back(at->second);
  return found;
}

Suspect Failures::suspect(SessionId id) const {
  const auto found = suspects_.find(id);
  return found == suspects_.end() ? Suspect{} : found->second;
}

void Failures::put(SessionId id, const Suspect& suspect) {
  remove_suspect(id);
  digest_ += digest_of_record(id, suspect);
  suspects_.emplace(id, suspect);
}

void Failures::remove_suspect(SessionId id) {
  if (const auto removed = suspects_.extract(id)) digest_ -= digest_of_record(id, removed.mapped());
}

void Failures::set_stopped(base::NodeId node, bool stopped) {
  const std::uint64_t term = dlm::mix(1, base::value(node));
  if (stopped && stopped_.insert(node).second) digest_ += term;
  if (!stopped && stopped_.erase(node) > 0) digest_ -= term;
}

base::Steps Failures::write_image(base::ByteWriter& out) const {
  co_yield base::elements_of(write_records(out, failures_));
  co_yield base::elements_of(write_records(out, suspects_));
  out.u8(static_cast<std::uint8_t>(stopped_.size()));
  for (const base::NodeId node : stopped_) out.node(node);
}

base::Steps Failures::read_image(base::ByteReader& in) {
  for (const auto& [id, failure] : read_records<Failure>(in)) {
    if (failure.open && find_open(failure.holder, failure.lockspace)) in.fail();
    put(id, failure);
    co_yield 1;
  }
  for (const auto& [id, suspect] : read_records<Suspect>(in)) {
    put(id, suspect);
    co_yield 1;
  }
  for (std::uint32_t left = in.u8(); left > 0; --left) {
    const base::NodeId node = in.node();
    if (!stopped_.empty() && node <= *stopped_.rbegin()) in.fail();
    set_stopped(node, true);
  }
}

}  // namespace lockd
