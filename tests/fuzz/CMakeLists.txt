# Targets for a fuzzer. With RINGLOCK_FUZZ (clang, preset `fuzz`) each is a libFuzzer program; without, a program that
# replays inputs, which a test runs over the corpus.
add_custom_target(fuzz_targets)
set(CORPUS ${CMAKE_CURRENT_BINARY_DIR}/corpus)
add_custom_command(OUTPUT ${CORPUS}.unpacked DEPENDS corpus.tar.xz
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${CORPUS}
  COMMAND ${CMAKE_COMMAND} -E make_directory ${CORPUS}
  COMMAND ${CMAKE_COMMAND} -E chdir ${CORPUS} ${CMAKE_COMMAND} -E tar xf ${CMAKE_CURRENT_SOURCE_DIR}/corpus.tar.xz
  COMMAND ${CMAKE_COMMAND} -E touch ${CORPUS}.unpacked)
if(NOT RINGLOCK_FUZZ)
  add_compile_options(-O0)  # Compiling them takes longer than replaying the corpus.
endif()
add_custom_target(fuzz_corpus DEPENDS ${CORPUS}.unpacked)
function(ringlock_fuzz name)
  cmake_parse_arguments(ARG "" "" "LINKS" ${ARGN})
  if(RINGLOCK_FUZZ)
    add_executable(fuzz_${name} ${name}.cc)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_executable(fuzz_${name} ${name}.cc replay.cc)
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} ${CORPUS}/${name})
  endif()
  add_dependencies(fuzz_${name} fuzz_corpus)
  add_dependencies(fuzz_targets fuzz_${name})
  target_link_libraries(fuzz_${name} PRIVATE ${ARG_LINKS} ringlock_warnings)
endfunction()

# Before the seal is opened, and the handshake behind it.
ringlock_fuzz(record LINKS evs_net)
# Behind the seal: the ring, what travels on it, and the replicas.
ringlock_fuzz(ring_message LINKS evs)
ringlock_fuzz(ring_node LINKS evs)
ringlock_fuzz(frames LINKS evs)
ringlock_fuzz(replica_message LINKS lockd_core)
ringlock_fuzz(snapshot LINKS lockd_core)
ringlock_fuzz(daemon LINKS lockd_core)
# Clients and their daemon.
ringlock_fuzz(client_request LINKS liblock_protocol)
ringlock_fuzz(client_response LINKS liblock_protocol)
ringlock_fuzz(client_machine LINKS liblock_core)

# Writes inputs to begin with, by the encoders.
if(NOT RINGLOCK_FUZZ)
  ringlock_program(fuzz_seeds SOURCES seeds.cc LINKS lockd_core evs_net)
endif()
