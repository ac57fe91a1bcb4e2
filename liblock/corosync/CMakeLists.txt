# corosync's client libraries over lockd: binary drop-ins, so they have the names, the versions and the versions of
# symbols that programs look for. Each has all that it needs inside, and none needs another one.

# They have a folder of their own, since programs that find them use them.
set(own_folder ${CMAKE_INSTALL_LIBDIR}/ringlock-corosync)

# What all handles have in common, and what of ../api/ they need.
ringlock_library(corosync_handle SOURCES handle.cc ../api/default_label.cc ../api/defaults.cc LINKS liblock_core base)

function(corosync_library name version node functions)
  set(map ${CMAKE_CURRENT_BINARY_DIR}/lib${name}.map)
  file(CONFIGURE OUTPUT ${map} CONTENT "${node} { global: ${functions}; local: *; };\n")
  set(library lib${name})
  add_library(${library} SHARED ${ARGN})
  set_target_properties(${library} PROPERTIES
    OUTPUT_NAME ${name} VERSION ${version} LINK_DEPENDS ${map})
  string(REGEX REPLACE "\\..*" "" soversion ${version})
  set_target_properties(${library} PROPERTIES SOVERSION ${soversion})
  target_link_options(${library} PRIVATE
    -Wl,--version-script=${map} -Wl,--exclude-libs,ALL -Wl,--gc-sections)
  target_link_libraries(${library} PRIVATE corosync_handle ringlock_warnings)
  ringlock_install_library(${own_folder} ${library})
endfunction()

corosync_library(cpg 4.1.0 COROSYNC_CPG_1.0 "cpg_*" cpg.cc)
corosync_library(quorum 5.1.0 COROSYNC_QUORUM_1.0 "quorum_*" quorum.cc)
corosync_library(votequorum 8.0.0 COROSYNC_VOTEQUORUM_1.0 "votequorum_*" votequorum.cc)
corosync_library(cmap 4.1.0 COROSYNC_CMAP_1.0 "cmap_*" cmap.cc cmap_handle.cc cmap_keys.cc)
corosync_library(cfg 7.3.0 COROSYNC_CFG_0.82 "corosync_cfg_*" cfg.cc link_status.cc reload.cc)
corosync_library(corosync_common 4.0.0 "" "cs_strerror; qb_to_cs_error; hdb_error_to_cs" common.cc)
