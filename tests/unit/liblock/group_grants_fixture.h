// An ideal group whose members get their grants from the real table of copies.
#pragma once

#include <map>

#include "lockd/state/group_copies.h"
#include "tests/unit/liblock/group_member_fixture.h"

namespace liblock::group::test {

class GrantingGroup : public IdealGroup {
 public:
  // The table learns that the copy is gone.
  void end_entry(const Program& program) {
    table.update({{}, {}, {{copies_.at(&program).number, 0}}});
  }

  std::uint64_t generation() const { return generation_; }

  lockd::GroupCopies table;
  bool has_outdated_member = false;  // Views then do not use grants.
  std::map<const Program*, CopyStatus> statuses;
  bool holds_claims = false;
  bool has_table = true;

 private:
  using Outcome = GrantVerdict::Outcome;

  bool uses_grants() const override { return !has_outdated_member; }

  void on_entry(Program& program) override {
    ++copies_.try_emplace(&program, base::CopyId{copies_.size() + 1}).first->second.connection;
    const Outcome record = table.find({}) != nullptr ? Outcome::listed : Outcome::unlisted;
    program.member.handle(now(), GrantVerdict{{}, has_table ? record : Outcome::unknown});
  }

  bool serve(Program& program) override {
    const auto request = holds_claims ? std::nullopt : program.member.poll_request();
    if (!request) return false;
    if (const auto* claim = std::get_if<GrantClaim>(&*request)) {
      program.member.handle(now(), judge(program, *claim));
    } else {
      statuses[&program] = std::get<CopyStatus>(*request);
    }
    return true;
  }

  GrantVerdict judge(const Program& program, const GrantClaim& claim) {
    using Judged = lockd::ClaimJudgement::Outcome;
    if (table.find({}) == nullptr && claim.purpose != GrantClaim::Purpose::create)
      return {claim.view, Outcome::unlisted};
    lockd::ClaimGroup command{
        {}, claim.view, claim.position, claim.last_seen, claim.knows_higher, program.peer.id,
        0,  {}};
    for (const Program* one : with(program)) {
      if (has_state(one->peer))
        command.copies.push_back({copies_.at(one), one->peer.id, 1, "",
                                  std::ranges::count(claim.heard, one->peer.id) > 0});
    }
    const lockd::ClaimJudgement judged = table.judge(command, claim.view.configuration);
    if (claim.purpose == GrantClaim::Purpose::ask || judged.outcome == Judged::unheard) {
      lockd::UpdateCopies given_up;
      for (const lockd::CopyEntry* entry : judged.missing)
        given_up.ends.push_back({entry->id.number, 0});
      if (claim.gives_up) table.update(given_up);
      return {claim.view, Outcome::refused, 0, false, "a copy is missing"};
    }
    if (judged.outcome == Judged::grantable) table.grant(command, judged, ++generation_);
    return {claim.view, Outcome::granted, generation_, table.find({})->is_gap};
  }

  std::map<const Program*, base::CopyId> copies_;
  std::uint64_t generation_ = 0;
};

}  // namespace liblock::group::test
