# Scenarios: schedules written down, each played on ring members and compared line by line. The runner links the
# mutable variant of the ring, so that a scenario can be shown to fail under the planted bugs that it is about.
add_library(scenario_stage STATIC conditions.cc rules.cc stage.cc transcript.cc words.cc)
target_link_libraries(scenario_stage PUBLIC test_ring evs_mutable sim_mutants sim_evs_checker PRIVATE ringlock_warnings)
ringlock_program(ringlock-scenario SOURCES scenario_main.cc LINKS scenario_stage)
ringlock_compile_quickly(scenario_stage ringlock-scenario)
ringlock_test(scenario_test SOURCES scenario_test.cc LINKS scenario_stage)
target_compile_definitions(scenario_test PRIVATE RINGLOCK_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.scenario)
foreach(file ${files})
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
