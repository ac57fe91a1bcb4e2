ringlock_library(evs_net MUTABLE
  SOURCES
    address.cc
    alarm.cc
    embedded_member.cc
    entropy.cc
    key_file.cc
    keyring.cc
    links.cc
    mbedtls_aead.cc
    member.cc
    opener.cc
    openssl_aead.cc
    peer.cc
    psa_aead.cc
    record.cc
    repeater.cc
    sealer.cc
    self_test.cc
    send_queue.cc
    udp_socket.cc
  LINKS base evs PkgConfig::LIBUV mbedcrypto)

# The package that programs embed a ring member with: one archive with all that it stands on inside,
# the headers that evs/net/embedded_member.h and evs/node.h are made of, and no others.
add_library(ringlock_evs STATIC
  $<TARGET_OBJECTS:base> $<TARGET_OBJECTS:evs> $<TARGET_OBJECTS:evs_net> $<TARGET_OBJECTS:older_runtime>)
set_target_properties(ringlock_evs PROPERTIES LINKER_LANGUAGE CXX)
target_include_directories(ringlock_evs INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_features(ringlock_evs INTERFACE cxx_std_20)
target_link_libraries(ringlock_evs INTERFACE PkgConfig::LIBUV mbedcrypto)
add_library(ringlock::evs ALIAS ringlock_evs)  # For programs that fetch Ringlock.
ringlock_install(ringlock_evs)

set(embedded_include ${CMAKE_INSTALL_INCLUDEDIR}/ringlock)
foreach(header
    base/bytes.h
    base/ids.h
    base/random.h
    base/time.h
    evs/config.h
    evs/event.h
    evs/explanation.h
    evs/flight_recorder.h
    evs/net/embedded_member.h
    evs/link_grade.h
    evs/node.h
    evs/node_mask.h
    evs/node_status.h
    evs/result.h
    evs/statistics.h
    evs/trace.h)
  get_filename_component(folder ${header} DIRECTORY)
  install(FILES ${PROJECT_SOURCE_DIR}/${header} DESTINATION ${embedded_include}/${folder})
endforeach()

include(CMakePackageConfigHelpers)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/ringlock)
file(RELATIVE_PATH RINGLOCK_LIBRARY ${CMAKE_INSTALL_PREFIX} ${CMAKE_INSTALL_FULL_LIBDIR}/liblock.so)
file(RELATIVE_PATH RINGLOCK_ARCHIVE ${CMAKE_INSTALL_PREFIX} ${CMAKE_INSTALL_FULL_LIBDIR}/libringlock_evs.a)
file(RELATIVE_PATH RINGLOCK_INCLUDE ${CMAKE_INSTALL_PREFIX} ${CMAKE_INSTALL_FULL_INCLUDEDIR}/ringlock)
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/ringlock-config.cmake.in
  ringlock-config.cmake
  INSTALL_DESTINATION ${package} PATH_VARS RINGLOCK_LIBRARY RINGLOCK_ARCHIVE RINGLOCK_INCLUDE)
write_basic_package_version_file(ringlock-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES
  ${CMAKE_CURRENT_BINARY_DIR}/ringlock-config.cmake
  ${CMAKE_CURRENT_BINARY_DIR}/ringlock-config-version.cmake
  DESTINATION ${package})
