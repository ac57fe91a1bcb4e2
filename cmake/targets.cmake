# Replaces each library with its mutable variant, if it has one.
function(ringlock_mutable_links result)
  set(links)
  foreach(link ${ARGN})
    if(TARGET ${link}_mutable)
      list(APPEND links ${link}_mutable)
    else()
      list(APPEND links ${link})
    endif()
  endforeach()
  set(${result} ${links} PARENT_SCOPE)
endfunction()

# ringlock_library(name SOURCES... LINKS...): the one target of a folder. MUTABLE adds the variant
# <name>_mutable, with planted bugs that can be switched in (base/mutant.h), which only tests link.
# With sanitizers no bug is planted, and nothing is compiled twice. COUNTED adds the objects <name>_counted, which
# are mutable and also count the basic blocks that they execute (tests/sim/work_counter.h).
function(ringlock_library name)
  cmake_parse_arguments(ARG "MUTABLE;COUNTED" "" "SOURCES;LINKS" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ringlock_warnings PUBLIC ${ARG_LINKS})
  if(ARG_MUTABLE AND NOT RINGLOCK_SANITIZE)
    ringlock_mutable_links(mutable_links ${ARG_LINKS})
    add_library(${name}_mutable STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
    target_compile_definitions(${name}_mutable PUBLIC RINGLOCK_MUTABLE)
    target_link_libraries(${name}_mutable PRIVATE ringlock_warnings PUBLIC ${mutable_links})
    if(ARG_COUNTED)
      add_library(${name}_counted OBJECT EXCLUDE_FROM_ALL ${ARG_SOURCES})
      target_compile_definitions(${name}_counted PRIVATE RINGLOCK_MUTABLE)
      target_compile_options(${name}_counted PRIVATE -fsanitize-coverage=trace-pc)
      target_link_libraries(${name}_counted PRIVATE ringlock_warnings ${mutable_links})
    endif()
  endif()
endfunction()

# ringlock_program(name SOURCES... LINKS...): a program at build/<folder>/<name>.
# MUTABLE links the variants with planted bugs, if the build has them.
function(ringlock_program name)
  cmake_parse_arguments(ARG "MUTABLE" "" "SOURCES;LINKS" ${ARGN})
  if(ARG_MUTABLE)
    ringlock_mutable_links(ARG_LINKS ${ARG_LINKS})
  endif()
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ringlock_warnings ${ARG_LINKS})
endfunction()

# ringlock_compile_quickly(TARGET...) is for code that takes longer to compile than to run. It includes mutable variants.
# GCC finishes sooner with -Og than with -O0, because it emits fewer functions, but it then warns about values that are
# in fact initialised. For clang, -Og means -O1.
function(ringlock_compile_quickly)
  set(options -O0)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT CMAKE_BUILD_TYPE STREQUAL Debug)
    set(options -Og -Wno-maybe-uninitialized)
  endif()
  ringlock_mutable_links(variants ${ARGN})
  foreach(target ${ARGN} ${variants})
    target_compile_options(${target} PRIVATE ${options})
  endforeach()
endfunction()

# Builds all of the following; CTest knows them by the label unit.
add_custom_target(unit_tests)

# ringlock_test(name SOURCES... LINKS...): a doctest program, known to CTest under the same name. It belongs to the short run.
# MUTABLE adds the program <name>_mutable, in which the environment's RINGLOCK_MUTANT switches a planted bug in.
# What holds no tests, such as a fake, is compiled by itself: it may need the CHECK of base/check.h, which doctest hides.
function(ringlock_test name)
  cmake_parse_arguments(ARG "MUTABLE" "" "SOURCES;LINKS" ${ARGN})
  ringlock_program(${name} SOURCES ${ARG_SOURCES} LINKS ${ARG_LINKS} doctest_main)
  if(ARG_MUTABLE AND NOT RINGLOCK_SANITIZE)
    ringlock_program(${name}_mutable MUTABLE SOURCES ${ARG_SOURCES} LINKS ${ARG_LINKS} mutant_of_environment doctest_main)
    set_property(GLOBAL APPEND PROPERTY RINGLOCK_MUTABLE_TESTS $<TARGET_FILE:${name}_mutable>)
  endif()
  ringlock_compile_quickly(${name})
  foreach(source ${ARG_SOURCES})
    if(NOT source MATCHES "_test\\.cc$")
      set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
  endforeach()
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS "unit;short")
  add_dependencies(unit_tests ${name})
endfunction()
