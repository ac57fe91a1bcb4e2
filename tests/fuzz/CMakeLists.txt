# One program contains all fuzz targets (internals/fuzzing.md). With RINGLOCK_FUZZ it uses libFuzzer. Otherwise it only replays
# inputs, and works with any compiler.
set(targets
  agent_config agent_link client_machine client_request client_response command_line corosync_conf daemon export_file
  frames http_request join_message join_token node_config record replica_message ring_message ring_node secret_files
  small_messages snapshot stored_files tls tunnel typed_text)

list(TRANSFORM targets APPEND .cc OUTPUT_VARIABLE sources)
ringlock_program(fuzz SOURCES ${sources} targets.cc LINKS lockd_agent_parts web_locks lockctl_parts relay_parts)
list(JOIN targets ")TARGET(" table)
target_compile_definitions(fuzz PRIVATE "FUZZ_TARGETS=TARGET(${table})")
# The targets make calls that may be refused, and check the state afterwards instead of the results.
# The options come from a library, because they must follow -Wall.
add_library(ignored_results INTERFACE)
target_compile_options(ignored_results INTERFACE -Wno-unused-result -Wno-unused-value)
target_link_libraries(fuzz PRIVATE ignored_results)
if(RINGLOCK_FUZZ)
  target_sources(fuzz PRIVATE libfuzzer.cc)
  target_link_options(fuzz PRIVATE -fsanitize=fuzzer)
  set(only_replay -runs=0)
else()
  target_sources(fuzz PRIVATE replay.cc)
endif()

set(corpus ${CMAKE_CURRENT_BINARY_DIR}/corpus)
file(GLOB inputs CONFIGURE_DEPENDS inputs/*/*)
add_custom_command(OUTPUT ${corpus}.unpacked DEPENDS corpus.tar.xz ${inputs}
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${corpus}
  COMMAND ${CMAKE_COMMAND} -E copy_directory ${CMAKE_CURRENT_SOURCE_DIR}/inputs ${corpus}
  COMMAND ${CMAKE_COMMAND} -E chdir ${corpus} ${CMAKE_COMMAND} -E tar xf ${CMAKE_CURRENT_SOURCE_DIR}/corpus.tar.xz
  COMMAND ${CMAKE_COMMAND} -E touch ${corpus}.unpacked)
add_custom_target(fuzz_corpus DEPENDS ${corpus}.unpacked)
add_dependencies(fuzz fuzz_corpus)
foreach(target ${targets})
  add_test(NAME fuzz_${target} COMMAND fuzz --target=${target} ${only_replay} ${corpus}/${target})
endforeach()

# Generates seeds for the ring and client protocols. It is built only on request.
ringlock_program(fuzz_seeds SOURCES seeds.cc LINKS lockd_core evs_net liblock_group)
set_target_properties(fuzz_seeds PROPERTIES EXCLUDE_FROM_ALL ON)

ringlock_compile_quickly(fuzz fuzz_seeds)
