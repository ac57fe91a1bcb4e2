#include "lockd/state/machine_rules.h"

#include "base/mutant.h"
#include "lockd/state/members_only.h"

namespace lockd {
namespace {

constexpr Host kRemote{0, 0, true};

}  // namespace

void MachineRules::on(const Step& step, const Locate& locate) {
  const Session* session = sessions_.living(locate.session, locate.generation);
  if (session == nullptr || session->at != step.origin) return;
  if (!locate.is_local) {
    if (!MUTANT("forwarded_is_local")) sessions_.set_host(session->id, kRemote);
  } else if (session->host == Host{}) {
    sessions_.set_host(session->id, host_of(*session));
  }
}

void MachineRules::note_presence(base::NodeId node, const NodePresent& present) {
  if (present.machine != 0 && state_.membership()->in_force->find(node) != nullptr)
    machines_.announce(node, {present.machine, present.boot});
}

Host MachineRules::host_of(const Session& session) const {
  return session.agent().empty() ? machines_.of(session.at.node).announced : Host{};
}

bool MachineRules::note_resume(const Session& session, base::NodeId node) {
  if (session.host.machine == 0 || session.host == machines_.of(node).announced ||
      MUTANT("moved_session_keeps_machine"))
    return true;
  if (holds_where_only_members_may(state_, session.id)) return false;
  sessions_.set_host(session.id, kRemote);
  return true;
}

}  // namespace lockd
