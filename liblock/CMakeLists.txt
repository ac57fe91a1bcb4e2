# The codec, shared with lockd.
ringlock_library(liblock_protocol SOURCES protocol/codec.cc protocol/messages.cc LINKS base)

# State transfer and rejoining for the members of groups. This is pure, and independent of the client protocol.
ringlock_library(liblock_group MUTABLE
  SOURCES
    group/claimant.cc
    group/contest.cc
    group/control.cc
    group/donor.cc
    group/download.cc
    group/event_queue.cc
    group/events.cc
    group/history.cc
    group/member.cc
    group/offers.cc
    group/outbox.cc
    group/replica.cc
    group/roster.cc
    group/synchroniser.cc
  LINKS base)

# The machines of a client, for locks and for groups: pure, linked by the library and by the simulator. One file a line, sorted.
ringlock_library(liblock_core MUTABLE
  SOURCES
    client/barriers.cc
    client/client_machine.cc
    client/conversions.cc
    client/daemon_connection.cc
    client/grants.cc
    client/holder_notes.cc
    client/lent_locks.cc
    client/locks.cc
    client/lockspaces.cc
    client/outcome_parts.cc
    client/participations.cc
    client/questions.cc
    client/requests.cc
    client/session.cc
    client/succession.cc
    client/unconfirmed_locks.cc
    evs/evs_machine.cc
    evs/member_connection.cc
  LINKS liblock_group liblock_protocol base)

# The C library, shared (`liblock`) and static (`liblock_static`), with all that it stands on inside.
add_library(liblock_objects OBJECT
  api/barrier.cc
  api/client.cc
  api/client_barriers.cc
  api/client_dispatch.cc
  api/client_events.cc
  api/client_locks.cc
  api/client_renewal.cc
  api/deadlock_log.cc
  api/default_label.cc
  api/defaults.cc
  api/due.cc
  api/failure_queries.cc
  api/holder_queries.cc
  api/link.cc
  api/lock.cc
  api/lock_pages.cc
  api/lockspace.cc
  api/loss_alarm.cc
  api/members.cc
  api/note_files.cc
  api/owner.cc
  api/query.cc
  api/recovery.cc
  api/refusals.cc
  api/renewal.cc
  api/repair.cc
  api/request.cc
  api/watch.cc
  evs/evs.cc
  evs/evs_instance.cc
  evs/group.cc
  evs/group_dispatcher.cc
  evs/member_driver.cc
  evs/member_errors.cc
  evs/member_socket.cc
  fence/fence.cc
  fence/fence_file.cc
  fence/fence_record.cc
  fence/fence_table.cc)
# These stay apart, so that a program that links the archive gets them only if it uses them.
add_library(liblock_tickets OBJECT
  ticket/acquisition.cc
  ticket/connection.cc
  ticket/group.cc
  ticket/leader_watch.cc
  ticket/member_items.cc
  ticket/membership.cc
  ticket/operation.cc
  ticket/registry.cc
  ticket/showing.cc
  ticket/ticket.cc)
set_target_properties(liblock_objects liblock_tickets PROPERTIES
  CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
add_library(liblock SHARED $<TARGET_OBJECTS:liblock_objects> $<TARGET_OBJECTS:liblock_tickets>)
target_link_options(liblock PRIVATE
  -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/liblock.map -Wl,--exclude-libs,ALL)
set_target_properties(liblock PROPERTIES
  SOVERSION 0 VERSION ${PROJECT_VERSION} LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/liblock.map)

# The archive holds everything, so that -llock is enough.
add_library(liblock_static STATIC $<TARGET_OBJECTS:liblock_objects> $<TARGET_OBJECTS:liblock_tickets>
  $<TARGET_OBJECTS:liblock_core> $<TARGET_OBJECTS:liblock_group> $<TARGET_OBJECTS:liblock_protocol> $<TARGET_OBJECTS:base>
  $<TARGET_OBJECTS:older_runtime>)

foreach(library liblock_objects liblock_tickets liblock liblock_static)
  target_include_directories(${library} PUBLIC include)
  target_link_libraries(${library} PRIVATE ringlock_warnings)
endforeach()
set_target_properties(liblock liblock_static PROPERTIES OUTPUT_NAME lock LINKER_LANGUAGE CXX)
target_link_libraries(liblock PRIVATE liblock_core)
target_link_libraries(liblock_static PRIVATE Threads::Threads)
add_library(ringlock::lock ALIAS liblock_static)  # For programs that fetch Ringlock.

ringlock_install(liblock liblock_static)
install(DIRECTORY include/liblock DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
ringlock_install_pkgconfig(liblock.pc.in liblock)
