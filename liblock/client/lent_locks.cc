#include "liblock/client/lent_locks.h"

#include "base/moment.h"
#include "base/mutant.h"

namespace liblock {
namespace {

// The length of the first name tells where the second one begins.
std::string name_of(const std::string& lockspace, const std::string& resource) {
  std::string name(1, static_cast<char>(lockspace.size()));
  name.append(lockspace).append(resource);
  return name;
}

}  // namespace

void LentLocks::on(const protocol::Lent& lent) {
  if (!places_ || lent.place >= loans_.size()) return;
  end(lent.place);
  Loan loan{name_of(lent.lockspace, lent.resource), lent.token, lent.tokens, {lent.loan}, {}};
  by_name_[loan.name] = lent.place;
  loans_[lent.place] = std::move(loan);
}

std::optional<Granted> LentLocks::take(const operations::Acquire& asked,
                                       const std::function<Instant()>& read_clocks) {
  if (by_name_.empty() || !asked.plain() || common_.over()) return std::nullopt;
  if (locks_.full(1) && !MUTANT("lent_lock_passes_client_limit")) return std::nullopt;
  const auto found = by_name_.find(name_of(asked.lockspace, asked.resource));
  if (found == by_name_.end()) return std::nullopt;
  const std::size_t at = found->second;
  Loan& loan = *loans_[at];
  const protocol::LentWord free = loan.word;
  if (free.held || free.used >= loan.tokens) return std::nullopt;

  const RequestId id{++last_};
  protocol::LentPlace& place = (*places_)[at];
  loan.word = {free.loan, static_cast<std::uint16_t>(free.used + 1), true, asked.mode};
  place.name_holder(id, asked.owner);
  if (!place.change(free, loan.word)) {
    end(at);
    return std::nullopt;
  }
  loan.holder = id;
  MOMENT("taking_lent_lock");
  // This thread may have stood still until now: the clocks are read behind the word [safety rule
  // 69].
  if (!MUTANT("loan_clocks_before_word")) common_.now = read_clocks();
  protocol::Reply granted;
  granted.request = id;
  granted.mode = asked.mode;
  granted.token = Token{base::value(loan.token) + loan.word.used};
  granted.notes = base::grant_note::under_right;
  const Granted told = grants_.add(granted, asked.lockspace);
  grants_.find(id)->lent_at = at;
  if (session_.live()) return told;
  if (give_back(id)) return std::nullopt;
  // The daemon has ended the loan meanwhile, and counts the lock as held until it hears otherwise.
  grants_.erase(id);
  if (!MUTANT("lent_lock_leaks_after_pause")) locks_.give_back(granted);
  return std::nullopt;
}

bool LentLocks::give_back(RequestId acquire) {
  const Grant* grant = grants_.find(acquire);
  if (grant == nullptr || !grant->lent_at || grant->conversion || grant->given_up) return false;
  const std::size_t at = *grant->lent_at;
  std::optional<Loan>& loan = loans_[at];
  if (!loan || loan->holder != acquire) return false;
  const protocol::LentWord free{loan->word.loan, loan->word.used};
  if (!(*places_)[at].change(loan->word, free)) {
    end(at);
    return false;
  }
  loan->word = free;
  loan->holder = {};
  grants_.erase(acquire);
  return true;
}

// They are this connection's: another daemon, or another life of this one, knows nothing of them
// [safety rule 70].
void LentLocks::on_disconnected() {
  if (MUTANT("loan_outlives_connection")) return;
  for (std::size_t at = 0; at < loans_.size(); ++at) end(at);
  places_.reset();
}

void LentLocks::end(std::size_t place) {
  std::optional<Loan>& loan = loans_[place];
  if (!loan) return;
  const auto found = by_name_.find(loan->name);
  if (found != by_name_.end() && found->second == place) by_name_.erase(found);
  loan.reset();
}

}  // namespace liblock
