# What the load programs for all systems share.
ringlock_library(load_parts
  SOURCES
    barrier_load/uses.cc
    load/program.cc
    lock_load/cycles.cc
  LINKS base)

# Load for Ringlock, which tests/bench/locks_vs_peers and barriers_vs_zookeeper run; that for the others is below.
# lock_load uses the shared library, so that a release can take its place.
ringlock_program(lock_load SOURCES lock_load/main.cc lock_load/ringlock_locks.cc LINKS load_parts liblock)
ringlock_program(barrier_load SOURCES barrier_load/main.cc barrier_load/ringlock_party.cc LINKS load_parts liblock_static)
ringlock_program(held_locks SOURCES held_locks.cc LINKS load_parts liblock_static)
ringlock_program(request_flood SOURCES flood/floods.cc flood/main.cc LINKS liblock_protocol)
add_test(NAME flood_types COMMAND request_flood)

find_package(Threads REQUIRED)
ringlock_program(two_mutexes SOURCES two_mutexes.cc LINKS liblock Threads::Threads)
ringlock_program(deadlock_search SOURCES deadlock_search.cc LINKS dlm lockd_core)
ringlock_program(many_sessions SOURCES many_sessions.cc LINKS lockd_core)
ringlock_program(longest_step SOURCES longest_step.cc worst_shapes.cc LINKS lockd_state)
ringlock_program(range_requests SOURCES range_requests.cc LINKS lockd_state)
ringlock_program(agent_swarm SOURCES agent_swarm.cc LINKS lockd_agent_parts)
# No test needs these: whoever measures builds them by name.
set_target_properties(two_mutexes deadlock_search many_sessions longest_step range_requests agent_swarm
  PROPERTIES EXCLUDE_FROM_ALL ON)

# The programs of tests/bench/groups. They use the shared library, so that a release can take its place.
set(evs_load ${PROJECT_SOURCE_DIR}/tools/evs_load)
ringlock_program(evs_load_shared SOURCES ${evs_load}/load.cc ${evs_load}/main.cc ${evs_load}/ringlock_bus.cc LINKS base liblock)
ringlock_program(evs_load_member SOURCES ${evs_load}/load.cc ${evs_load}/main.cc group_load/member_bus.cc LINKS base liblock)
ringlock_program(group_transfer SOURCES group_load/transfer.cc LINKS liblock Threads::Threads)
ringlock_program(group_crowd SOURCES group_load/crowd.cc LINKS liblock Threads::Threads)
set(group_programs evs_load_shared evs_load_member group_transfer group_crowd)
set_target_properties(${group_programs} PROPERTIES EXCLUDE_FROM_ALL ON)
add_custom_target(bench_groups)
add_dependencies(bench_groups ${group_programs} lockd lockctl)

ringlock_test(load_test SOURCES load_test.cc LINKS load_parts)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
ringlock_pytest(lock_figures benches_test.py -k "not (locks_vs_peers or Arithmetic or Programs)")
ringlock_pytest(locks_vs_peers benches_test.py -k locks_vs_peers)
ringlock_pytest(barriers_vs_zookeeper benches_test.py -k "Arithmetic or Programs")

option(RINGLOCK_BENCH_PEERS "Build the load programs for other systems" OFF)
if(NOT RINGLOCK_BENCH_PEERS)
  return()
endif()

# Load programs for other systems. tools/install-deps --bench installs what they need; a system whose client library is
# missing is left out.
add_custom_target(bench_peers)

# ringlock_peer(name SOURCES... LINKS...): a program that bench_peers builds.
function(ringlock_peer name)
  ringlock_program(${name} ${ARGN})
  add_dependencies(bench_peers ${name})
endfunction()

ringlock_peer(messages_only_node SOURCES messages_only/node.cc LINKS load_parts)
ringlock_peer(lock_load_messages SOURCES lock_load/main.cc messages_only/client.cc LINKS load_parts)

find_path(POSTGRES_INCLUDE_DIR postgresql/libpq-fe.h)
find_library(POSTGRES_LIBRARY pq)
if(POSTGRES_INCLUDE_DIR AND POSTGRES_LIBRARY)
  ringlock_peer(lock_load_postgres SOURCES lock_load/main.cc peers/postgres_locks.cc LINKS load_parts ${POSTGRES_LIBRARY})
endif()

pkg_check_modules(openssl REQUIRED IMPORTED_TARGET libssl)
add_library(peer_stream STATIC peers/stream.cc)
target_link_libraries(peer_stream PRIVATE base ringlock_warnings PkgConfig::openssl)

find_package(Protobuf)
pkg_check_modules(nghttp2 IMPORTED_TARGET libnghttp2)
if(Protobuf_FOUND AND nghttp2_FOUND)
  protobuf_generate_cpp(etcd_sources etcd_headers peers/etcd.proto)
  add_library(etcd_messages STATIC ${etcd_sources} ${etcd_headers})
  target_include_directories(etcd_messages SYSTEM INTERFACE ${CMAKE_CURRENT_BINARY_DIR})
  target_link_libraries(etcd_messages PUBLIC protobuf::libprotobuf-lite)
  ringlock_peer(lock_load_etcd
    SOURCES lock_load/main.cc peers/etcd_locks.cc peers/grpc.cc
    LINKS load_parts peer_stream etcd_messages PkgConfig::nghttp2)
endif()

pkg_check_modules(hiredis IMPORTED_TARGET hiredis)
if(hiredis_FOUND)
  ringlock_peer(lock_load_redis
    SOURCES lock_load/main.cc peers/redis_locks.cc
    LINKS load_parts peer_stream PkgConfig::hiredis)
endif()

find_path(ZOOKEEPER_INCLUDE_DIR zookeeper/zookeeper.h)
find_library(ZOOKEEPER_LIBRARY zookeeper_st)
if(ZOOKEEPER_INCLUDE_DIR AND ZOOKEEPER_LIBRARY)
  ringlock_peer(lock_load_zookeeper
    SOURCES lock_load/main.cc peers/zookeeper.cc peers/zookeeper_locks.cc
    LINKS load_parts ${ZOOKEEPER_LIBRARY})
  ringlock_peer(barrier_load_zookeeper
    SOURCES barrier_load/main.cc peers/zookeeper.cc peers/zookeeper_party.cc
    LINKS load_parts ${ZOOKEEPER_LIBRARY})
endif()

pkg_check_modules(cpg IMPORTED_TARGET libcpg libcorosync_common)
if(cpg_FOUND)
  ringlock_peer(evs_load_corosync
    SOURCES
      ${PROJECT_SOURCE_DIR}/tools/evs_load/load.cc
      ${PROJECT_SOURCE_DIR}/tools/evs_load/main.cc
      peers/corosync_bus.cc
    LINKS base PkgConfig::cpg)
endif()
