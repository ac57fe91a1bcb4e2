#include "lockd/replica/own_commands.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/lock_flags.h"
#include "base/mutant.h"

namespace lockd {
namespace {

bool concerns_life(const Command::Body& command) {
  return std::holds_alternative<Resume>(command) || std::holds_alternative<Detached>(command) ||
         std::holds_alternative<Close>(command);
}

}  // namespace

void OwnCommands::add(const Command::Body& command, std::uint32_t second) {
  Own own;
  encode(command, second, own.command);
  own.concerns_life = concerns_life(command);
  own.changes_members = std::holds_alternative<ChangeMembers>(command);
  if (const auto* acquire = std::get_if<Acquire>(&command)) {
    own.session = acquire->request.session;
    own.first = own.last = acquire->request.id;
  } else if (const auto* all = std::get_if<AcquireAll>(&command)) {
    own.session = all->request.session;
    own.first = all->request.id;
    own.last = base::part_of(all->request.id, all->parts.size() - 1);
  } else if (const auto* release = std::get_if<Release>(&command)) {
    withdraw(*release);
    if ((release->flags & base::lock_flag::keep) != 0)
      own.tokens = dlm::tokens_of_right(release->flags);
  }
  tokens_requested_ += own.tokens;
  bytes_ += own.command.size();
  const std::uint64_t number = ++last_number_;
  commands_.emplace_hint(commands_.end(), number, std::move(own));
  unsent_.insert(unsent_.end(), number);
}

void OwnCommands::withdraw(const Release& release) {
  // A request that has had its answer takes no effect again.
  if ((release.flags & base::lock_flag::force) == 0 || release.lock <= release.request.acknowledged)
    return;
  const auto found = std::find_if(unsent_.begin(), unsent_.end(), [&](std::uint64_t number) {
    const Own& own = commands_.at(number);
    return own.session == release.request.session && own.first <= release.lock &&
           release.lock <= own.last && own.last != RequestId{};
  });
  if (found != unsent_.end() && !MUTANT("own_withdrawn_sent")) settle(*found);
}

std::optional<base::Buffer> OwnCommands::next(const RingId& ring, bool only_lives,
                                              std::size_t room) {
  for (auto at = unsent_.upper_bound(only_lives ? no_life_up_to_ : 0); at != unsent_.end(); ++at) {
    const std::uint64_t number = *at;
    Own& own = commands_.at(number);
    if (only_lives && !own.concerns_life) {
      no_life_up_to_ = number;
      continue;
    }
    if (MUTANT("resent_in_reverse") && own.sent_before && number != *unsent_.rbegin()) continue;
    base::Buffer message = encode_ordered(ring, number, own.command);
    if (message.size() > room) {
      return std::nullopt;
    }
    sent_again_ += own.sent_before ? 1 : 0;
    own.sent_before = true;
    unsent_.erase(number);
    return message;
  }
  return std::nullopt;
}

void OwnCommands::applied(std::uint64_t number) {
  const auto found = commands_.find(number);
  if (found != commands_.end()) {
    found->second.applied = true;
    unsent_.erase(number);
  }
}

void OwnCommands::settle(std::uint64_t number) {
  const auto found = commands_.find(number);
  if (found != commands_.end()) {
    bytes_ -= found->second.command.size();
    tokens_requested_ -= found->second.tokens;
    commands_.erase(found);
    unsent_.erase(number);
  }
}

void OwnCommands::send_unapplied_again() {
  no_life_up_to_ = 0;
  for (const auto& [number, own] : commands_) {
    if (!own.applied) {
      unsent_.insert(number);
    }
  }
}

void OwnCommands::send_all_again() {
  no_life_up_to_ = 0;
  for (auto& [number, own] : commands_) {
    own.applied = false;
    unsent_.insert(number);
  }
}

bool OwnCommands::has_unapplied_change() const {
  return std::any_of(commands_.begin(), commands_.end(), [](const auto& one) {
    return one.second.changes_members && !one.second.applied;
  });
}

}  // namespace lockd
