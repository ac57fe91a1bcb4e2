// The part of lockd/clients/cache/rights.h that caches locks in clients ("lending"), and recalls
// them before any other use [safety rules 68 to 70].
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "lockd/clients/cache/rights.h"

namespace lockd {

namespace protocol = liblock::protocol;
using protocol::LentWord;

namespace {

std::string lockspace_of(const std::string& name) {
  return name.substr(1, static_cast<unsigned char>(name.front()));
}

}  // namespace

std::optional<protocol::Lent> Rights::lend(Instant now, SessionSlot& slot, ByName::iterator found) {
  Right& right = found->second;
  const std::uint64_t tokens = right.tokens_end - 1 - right.last_token;
  const bool worth_it =
      right.uses_in_a_row >= config_.lent_after && right.holds.empty() && tokens > 0;
  if (!slot.borrows || !worth_it || right.mode != dlm::Mode::ex) return std::nullopt;
  if (!has_room(slot, 1)) return std::nullopt;
  const std::string lockspace = lockspace_of(found->first);
  if (replica_.last_table()->find_retaining(base::bytes_of(lockspace)) != nullptr)
    return std::nullopt;
  if (!slot.places && slot.connection) slot.places = config_.new_places(*slot.connection);
  Loan::To to{slot.id, 0};
  for (auto at = lent_.lower_bound(to); at != lent_.end() && at->first == to; ++at) ++to.place;
  if (!slot.places || to.place == slot.places->size()) return std::nullopt;

  const std::uint64_t loan = ++last_loan_;
  right.loan = {to, slot.generation, loan, right.last_token, slot.places, {loan}};
  right.loan->place().lend(loan);
  lent_.emplace(to, found);
  ++statistics_.lent;
  look_soon(now);
  return protocol::Lent{
      static_cast<std::uint32_t>(to.place), loan,      Token{right.last_token},
      static_cast<std::uint32_t>(tokens),   lockspace, found->first.substr(1 + lockspace.size())};
}

// From here on the client can take nothing by itself. What it has is held like what was granted
// here [safety rule 68].
void Rights::recall(Instant now, ByName::iterator found) {
  Right& right = found->second;
  if (!right.loan) return;
  const Loan loan = *std::exchange(right.loan, std::nullopt);
  lent_.erase(loan.to);
  protocol::LentPlace& place = loan.place();
  const LentWord word = MUTANT("loan_goes_on") ? place.look() : place.end();
  note_used(now, found, loan, word);
  const RequestId lock = place.acquire();
  if (word.loan != loan.number || !word.held || base::value(lock) < protocol::kFirstLent) return;
  const dlm::Mode mode = word.mode == dlm::Mode::nl ? right.mode : word.mode;
  hold(now, found,
       {loan.to.session, loan.generation, lock, Token{right.last_token}, mode, place.owner()});
}

// The client can write what it likes there: its tokens stay those of the right, and grow.
void Rights::note_used(Instant now, ByName::iterator found, const Loan& loan,
                       const LentWord& word) {
  Right& right = found->second;
  const std::uint64_t last = std::min(loan.before + word.used, right.tokens_end - 1);
  if (word.loan != loan.number || last <= right.last_token) return;
  statistics_.granted += last - right.last_token;
  right.last_token = last;
  use(now, found);
}

void Rights::recall(Instant now, SessionId session) {
  for (auto at = lent_.lower_bound({session, 0});
       at != lent_.end() && at->first.session == session;) {
    recall(now, (at++)->second);
  }
}

// What is used is kept; what is held for long is for the table.
void Rights::look_after_loans(Instant now) {
  for (auto at = lent_.begin(); at != lent_.end();) {
    const ByName::iterator found = (at++)->second;
    Loan& loan = *found->second.loan;
    const LentWord word = loan.place().look();
    const bool same = word == std::exchange(loan.seen, word);
    if (same && !word.held) continue;
    note_used(now, found, loan, word);
    const State* table = replica_.table();
    if (same && !MUTANT("lasting_loan_unseen")) {
      publish(now, found, statistics_.lasting);
    } else if (table == nullptr ||
               !table->lets_hold(loan.to.session, lockspace_of(found->first), 1)) {
      recall(now, found);
    }
  }
}

}  // namespace lockd
