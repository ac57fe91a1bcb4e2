# Collects the dependencies that were not found, so that one message can name all of them.

# ringlock_require(NAME VARIABLE...): NAME, a row of packages.txt, is missing unless all of these variables are true.
function(ringlock_require name)
  foreach(variable ${ARGN})
    if(NOT ${variable})
      set_property(GLOBAL APPEND PROPERTY RINGLOCK_MISSING ${name})
      return()
    endif()
  endforeach()
endfunction()

# Stops the configuration if anything is missing.
function(ringlock_report_missing)
  get_property(missing GLOBAL PROPERTY RINGLOCK_MISSING)
  if(NOT missing)
    return()
  endif()
  foreach(distribution debian fedora arch)
    set(${distribution} "")
  endforeach()
  file(STRINGS ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/packages.txt rows REGEX "^[^#]")
  foreach(row ${rows})
    string(REGEX MATCH "^([^ ]+) +([^ ]+) +([^ ]+) +([^ ]+)$" row "${row}")
    if(CMAKE_MATCH_1 IN_LIST missing)
      string(APPEND debian " ${CMAKE_MATCH_2}")
      string(APPEND fedora " ${CMAKE_MATCH_3}")
      string(APPEND arch " ${CMAKE_MATCH_4}")
    endif()
  endforeach()
  list(JOIN missing ", " names)
  message(FATAL_ERROR " Ringlock needs these dependencies, which were not found: ${names}.\n"
    " Install them as root, and try again:\n"
    "   Debian:  apt-get install${debian}\n"
    "   Fedora:  dnf install${fedora}\n"
    "   Arch:    pacman -S${arch}\n"
    " If they are installed under another prefix, add that to the environment variable CMAKE_PREFIX_PATH.")
endfunction()
