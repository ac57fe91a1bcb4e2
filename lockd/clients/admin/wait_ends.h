// Ends a wait for old leases on the word of an administrator [safety rule 117]. The caller checks
// the permission, and logs the text of a statement that is carried out.
#pragma once

#include "liblock/protocol/messages.h"
#include "lockd/replica/replica.h"

namespace lockd {

// The outcome is `done` if the end has been submitted.
liblock::protocol::ChangeAnswer end_wait(Instant now, Replica& replica,
                                         const liblock::protocol::EndColdStart& request);
liblock::protocol::ChangeAnswer end_wait(Instant now, Replica& replica,
                                         const liblock::protocol::EndSessionWait& request);

}  // namespace lockd
