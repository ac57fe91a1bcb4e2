# cmake -DFROM=BUILD -DTO=BUILD -P copy-built.cmake
#
# Copies the programs, libraries and manual pages from a finished build folder into one that has only been configured, so that
# it can be installed without compiling. Files that depend on the installation folders come from the new configuration.
file(GLOB_RECURSE scripts ${TO}/cmake_install.cmake)
foreach(script ${scripts})
  file(READ ${script} text)
  # A script also names the manifests that it writes.
  string(REPLACE "file(WRITE \"${TO}/" "" text "${text}")
  string(REPLACE "\"${TO}/" "\"@BUILD@/" text "${text}")
  string(REGEX MATCHALL "\"@BUILD@/[^\"$]+\"" paths "${text}")
  foreach(path ${paths})
    string(REGEX REPLACE "^\"@BUILD@/|/?\"$" "" path ${path})
    if(EXISTS ${TO}/${path} AND NOT IS_DIRECTORY ${TO}/${path})
      continue()
    elseif(NOT EXISTS ${FROM}/${path})
      message(FATAL_ERROR "${FROM}/${path} is not built yet. Run this first:\n  cmake --build '${FROM}' --target installed")
    endif()
    cmake_path(GET path PARENT_PATH folder)
    file(COPY ${FROM}/${path} DESTINATION ${TO}/${folder})
    if(IS_DIRECTORY ${TO}/${path} OR IS_SYMLINK ${TO}/${path})
      continue()
    endif()
    # Installed files must not look for libraries in the build folder.
    file(READ ${TO}/${path} magic LIMIT 4 HEX)
    if(magic STREQUAL 7f454c46)
      file(RPATH_REMOVE FILE ${TO}/${path})
    endif()
  endforeach()
endforeach()
