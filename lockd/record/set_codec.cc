#include "lockd/record/set_codec.h"

#include <algorithm>

#include "base/check.h"
#include "lockd/record/record.h"

namespace lockd {

void SetWriter::set(const MemberSetPtr& set) {
  if (set == nullptr) return out_.u8(0);
  auto at = std::find_if(sets_.begin(), sets_.end(),
                         [&](const MemberSetPtr& other) { return *other == *set; });
  if (at == sets_.end()) at = sets_.insert(at, set);
  out_.u8(static_cast<std::uint8_t>(at - sets_.begin() + 1));
}

void SetWriter::attempt(const Attempt& attempt) {
  write_attempt(out_, attempt);
  basis(attempt.basis);
}

void SetWriter::basis(const BasisPtr& found) {
  out_.u8(found != nullptr ? 1 : 0);
  if (found == nullptr) return;
  const Basis& basis = *found;
  set(basis.set);
  out_.u8(basis.by_all ? 1 : 0);
  write_epoch(out_, basis.last_active);
  set(basis.last_set);
  out_.u8(static_cast<std::uint8_t>(basis.in_doubt.size()));
  for (const Epoch& epoch : basis.in_doubt) write_epoch(out_, epoch);
}

void SetWriter::finish(base::ByteWriter& to) const {
  to.u8(static_cast<std::uint8_t>(sets_.size()));
  for (const MemberSetPtr& set : sets_) write_member_set(to, *set);
  to.bytes(buffer_);
}

SetReader::SetReader(base::ByteReader& in, std::size_t most) : in_(in) {
  for (std::uint32_t left = in_.count8(static_cast<std::uint32_t>(most)); left > 0; --left) {
    sets_.push_back(std::make_shared<const MemberSet>(read_member_set(in_)));
  }
}

MemberSetPtr SetReader::set() {
  const std::uint32_t place = in_.count8(static_cast<std::uint32_t>(sets_.size()));
  return place == 0 ? nullptr : sets_[place - 1];
}

Attempt SetReader::attempt() {
  Attempt attempt = read_attempt(in_);
  attempt.basis = basis();
  return attempt;
}

BasisPtr SetReader::basis() {
  if (in_.count8(1) == 0) return nullptr;
  auto basis = std::make_shared<Basis>();
  basis->set = set();
  basis->by_all = in_.count8(1) == 1;
  basis->last_active = read_epoch(in_);
  basis->last_set = set();
  basis->in_doubt.resize(in_.count8(kRecordAttemptsMax));
  for (Epoch& epoch : basis->in_doubt) epoch = read_epoch(in_);
  if (basis->set == nullptr) in_.fail();
  return basis;
}

}  // namespace lockd
