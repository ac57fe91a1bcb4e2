// Keeps all possible holders of a lockspace for members only on machines that the member set
// records, so that a cold start can account for them [safety rule 135].
#pragma once

#include <string>

#include "lockd/state/state.h"

namespace lockd {

// A change of the member set that is under way counts too.
bool is_for_members_only(const State& table, base::Bytes lockspace);

bool admits_holder(const State& table, const Session& session, base::Bytes lockspace);

bool holds_where_only_members_may(const State& table, SessionId session);

// Explains why the member set must not change to `next`. The result is empty if it may.
std::string why_change_hides_holders(const State& table, const MemberSet& next);

// Enters the machines on which the members' daemons have run last, as far as that hides no holder.
// It returns whether anything has changed.
bool record_machines(const State& table, MemberSet& next);

}  // namespace lockd
