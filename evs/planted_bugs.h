// The longer mutants of the ring member (base/mutant.h). Everything here is wrong on purpose, and
// none of it is compiled into a shipped program.
#pragma once

#include <optional>

#include "evs/state.h"

namespace evs {

#ifdef RINGLOCK_MUTABLE

class Member;

class PlantedBugs {
 public:
  explicit PlantedBugs(Member& member) : member_(member) {}

  bool take_old_token(const TokenMessage& token);
  void enter_recovery(Recovery& state, const CommitMessage& commit, MemberMask transitional);
  void forget_gains();
  bool installs(bool by_the_rule, const Recovery& state, const TokenMessage& token);
  void number_early(Recovery& state, TokenMessage& token, Allowance& left);
  void store_old_packet(const PacketMessage& packet);
  void acknowledge_early(Recovery& state, const PacketMessage& packet);

 private:
  Member& member_;
  bool install_overdue_ = false;
  std::optional<PacketStore> store_before_;
};

#endif

}  // namespace evs
