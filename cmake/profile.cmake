# Profile-guided and link-time optimisation with GCC. tools/releasing/optimise builds with "generate", runs the programs, and
# builds again with "use" in the same directory.
set(RINGLOCK_PROFILE "" CACHE STRING "Empty, generate or use")
if(NOT RINGLOCK_PROFILE)
  return()
elseif(NOT RINGLOCK_PROFILE MATCHES "^(generate|use)$" OR NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  message(FATAL_ERROR "RINGLOCK_PROFILE must be empty, generate or use, and the last two need GCC.")
endif()

# lockctl mostly waits for the daemon, so it is compiled only once, without a profile.
set(profiled lockd lockd-agent lockd-web dlm barrier lockd_state lockd_replica lockd_core lockd_shell lockd_agent_parts
  web_gateway web_parts web_locks)
# These are also installed in static libraries, which must work with any linker.
set(archived base evs evs_net liblock_protocol liblock_group liblock_core liblock_objects liblock_tickets)

if(RINGLOCK_PROFILE STREQUAL generate)
  foreach(target ${profiled} ${archived})
    target_compile_options(${target} PRIVATE -fprofile-generate -fprofile-update=atomic)
    target_link_options(${target} PUBLIC -fprofile-generate)
  endforeach()
  foreach(target liblock liblock_static)
    target_link_options(${target} PUBLIC -fprofile-generate)
  endforeach()

  # lockd-web ends with quick_exit(), which would not write its profile.
  file(CONFIGURE OUTPUT write_profile.c CONTENT [[
void __gcov_dump(void);
int at_quick_exit(void (*)(void));
__attribute__((constructor)) static void write_profile_at_exit(void) { at_quick_exit(__gcov_dump); }
]])
  target_sources(lockd-web PRIVATE ${PROJECT_BINARY_DIR}/write_profile.c)

  set(load load/program.cc lock_load/cycles.cc lock_load/main.cc lock_load/ringlock_locks.cc)
  list(TRANSFORM load PREPEND tests/bench/)
  ringlock_program(training_load SOURCES ${load} LINKS base liblock)
  add_custom_target(training)
  add_dependencies(training training_load evs_load lockd lockd-agent lockd-web lockctl)
else()
  # Without partial training, GCC would optimise for size whatever the training did not run, such as recovery.
  # A rare function has another control flow than in the instrumented build, and then gets no profile.
  foreach(target ${profiled} ${archived})
    target_compile_options(${target} PRIVATE -fprofile-use -fprofile-partial-training -fprofile-correction
      -Wno-error=coverage-mismatch)
  endforeach()
  set_target_properties(${profiled} ${archived} liblock PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
  foreach(target ${archived})
    target_compile_options(${target} PRIVATE -ffat-lto-objects)
  endforeach()
endif()
