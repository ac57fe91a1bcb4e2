#include "lockd/shell/idle_memory.h"

#include <malloc.h>

namespace lockd {

void IdleMemory::give_back() {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

}  // namespace lockd
