// Planted bugs, for judging the checkers. MUTANT("name") is false in everything that ships; in the
// `mutable` variant of a library, which only tests and the simulator link, it is true while one of
// them runs that mutant. tests/sim/mutants.cc lists them.
#pragma once

#ifdef RINGLOCK_MUTABLE
namespace base {
// Defined by whoever links it. The answer is fixed before the first use.
bool mutant_active(const char* name);
}  // namespace base
#define MUTANT(name)                                        \
  ([] {                                                     \
    static const bool active = ::base::mutant_active(name); \
    return active;                                          \
  }())
#define IF_MUTABLE(...) __VA_ARGS__
#else
#define MUTANT(name) false
#define IF_MUTABLE(...) static_cast<void>(0)
#endif

// Runs the statement while the mutant is active. Shipped programs do not compile it, so it can call
// a longer planted bug that stands behind #ifdef RINGLOCK_MUTABLE.
#define MUTATE(name, ...) IF_MUTABLE(if (MUTANT(name)) { __VA_ARGS__; })
