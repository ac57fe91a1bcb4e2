// Drops the persistent locks that ended processes have left behind, at a client's request. State
// handles their adoption.
#pragma once

#include <cstddef>

#include "lockd/state/state_context.h"

namespace lockd {

class OrphanRules : private StateContext {
 public:
  OrphanRules(const StateContext& context, PendingDrops& drops, dlm::Table& locks,
              dlm::Effects& changes)
      : StateContext(context), drops_(drops), locks_(locks), changes_(changes) {}

  void on(const Step& step, const DropOrphans& drop);

  // Continues the first pending drop, which must exist. It returns the number of changes, and at
  // least 1.
  std::size_t drop_some(std::size_t budget, Effects& effects);

 private:
  PendingDrops& drops_;
  dlm::Table& locks_;
  dlm::Effects& changes_;
};

}  // namespace lockd
