# What the lock table is compared with, and its own test. It needs the standard library only.
add_library(lock_model STATIC lock_model.cc lock_model_grant.cc)
target_link_libraries(lock_model PRIVATE ringlock_warnings)
ringlock_test(lock_model_test
  SOURCES lock_model_test.cc lock_model_order_test.cc lock_model_random_test.cc
  LINKS lock_model)

# The comparison: as a library, since it is to run fast, for a test and for long random runs.
ringlock_library(table_pair MUTABLE
  SOURCES deadlock_judge.cc range_history.cc range_model.cc table_command.cc table_history.cc table_pair.cc
  LINKS lock_model dlm)
ringlock_test(table_vs_model_test MUTABLE
  SOURCES ranges_vs_model_test.cc several_locks_test.cc table_vs_model_test.cc
  LINKS table_pair)
ringlock_program(table_vs_model MUTABLE SOURCES table_vs_model.cc LINKS table_pair mutant_of_environment)

ringlock_library(stored_holds_model SOURCES stored_holds_model.cc LINKS base)
ringlock_test(stored_holds_model_test SOURCES stored_holds_model_test.cc LINKS stored_holds_model)

# Barriers: their model, which needs the standard library only, and the comparison.
add_library(barrier_model STATIC EXCLUDE_FROM_ALL barrier_model.cc)
target_link_libraries(barrier_model PRIVATE ringlock_warnings)
ringlock_library(barrier_pair MUTABLE SOURCES barrier_history.cc barrier_pair.cc LINKS barrier_model barrier)
ringlock_test(barrier_vs_model_test MUTABLE
  SOURCES barrier_vs_model_test.cc
  LINKS barrier_pair)
ringlock_program(barrier_vs_model MUTABLE SOURCES barrier_vs_model.cc LINKS barrier_pair mutant_of_environment)
