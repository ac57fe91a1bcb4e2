# Scenarios: schedules written down, each played on ring members and compared line by line. The runner links the
# mutable variant of the ring, so that a scenario can be shown to fail under the planted bugs that it is about.
# The short run plays all scenarios on the ordinary ring, with ringlock-scenario-plain.
ringlock_library(scenario_stage MUTABLE
  SOURCES conditions.cc rules.cc stage.cc transcript.cc words.cc
  LINKS test_ring evs sim_mutants sim_evs_checker)
ringlock_program(ringlock-scenario MUTABLE SOURCES scenario_main.cc LINKS scenario_stage)
ringlock_program(ringlock-scenario-plain SOURCES scenario_main.cc LINKS scenario_stage)
ringlock_compile_quickly(scenario_stage ringlock-scenario ringlock-scenario-plain)
ringlock_test(scenario_test SOURCES scenario_test.cc LINKS scenario_stage)
target_compile_definitions(scenario_test PRIVATE RINGLOCK_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.scenario)
foreach(file ${files})
  cmake_path(GET file STEM subject)
  ringlock_short_test(scenarios_${subject} $<TARGET_FILE:ringlock-scenario-plain> ${file})
  file(STRINGS ${file} lines REGEX "^(scenario|finds) ")
  foreach(line ${lines})
    string(REGEX MATCH "^([a-z]+) +([a-z0-9_]+)" line ${line})
    if(CMAKE_MATCH_1 STREQUAL scenario)
      set(name ${CMAKE_MATCH_2})
      add_test(NAME scenario_${name} COMMAND ringlock-scenario ${file} ${name})
    elseif(NOT RINGLOCK_SANITIZE)
      add_test(NAME scenario_${name}_finds_${CMAKE_MATCH_2}
        COMMAND ringlock-scenario ${file} ${name} --mutant ${CMAKE_MATCH_2} --must-fail)
    endif()
  endforeach()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endforeach()
