# Finds the libraries, static or shared. packages.txt says what each is for, and which package has it.
include(${CMAKE_CURRENT_LIST_DIR}/missing.cmake)

# ringlock_find_headers(NAME VARIABLE HEADER): makes the headers of a library visible to all targets.
function(ringlock_find_headers name variable header)
  find_path(${variable} ${header})
  ringlock_require(${name} ${variable})
  if(${variable})
    include_directories(SYSTEM ${${variable}})
  endif()
endfunction()

# ringlock_find_module(NAME PREFIX MODULE): defines the target PkgConfig::PREFIX.
function(ringlock_find_module name prefix module)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${prefix} QUIET IMPORTED_TARGET GLOBAL ${module})
  endif()
  ringlock_require(${name} PKG_CONFIG_FOUND ${prefix}_FOUND)
  if(TARGET PkgConfig::${prefix} AND "${${prefix}_LINK_LIBRARIES}" MATCHES "^[^;]*\\.a(;|$)")
    # An archive does not bring the libraries that it depends on.
    target_link_libraries(PkgConfig::${prefix} INTERFACE ${${prefix}_STATIC_LDFLAGS})
  endif()
endfunction()

# ringlock_find_beside(VARIABLE LIBRARY NAME...): searches only the folder of LIBRARY, so that versions are not mixed.
function(ringlock_find_beside variable library)
  get_filename_component(folder "${library}" DIRECTORY)
  find_library(${variable} NAMES ${ARGN} PATHS ${folder} NO_DEFAULT_PATH)
endfunction()

find_package(Threads REQUIRED)

# The rest is for the ring. A program that fetches Ringlock for ringlock::lock does without.
option(RINGLOCK_EVS "Also build ringlock::evs when Ringlock is a subproject (needs libuv and mbedTLS)" OFF)
if(PROJECT_IS_TOP_LEVEL)
  set(RINGLOCK_EVS ON)
elseif(NOT RINGLOCK_EVS)
  ringlock_report_missing()
  return()
endif()

find_package(PkgConfig QUIET)
ringlock_require(pkg-config PKG_CONFIG_FOUND)
ringlock_find_module(libuv LIBUV libuv)

find_path(MBEDTLS_INCLUDE_DIR mbedtls/version.h)
set(crypto_name mbedcrypto)
if(EXISTS ${MBEDTLS_INCLUDE_DIR}/tf-psa-crypto)
  set(crypto_name tfpsacrypto)  # mbedTLS 4 has renamed this library.
endif()
find_library(MBEDCRYPTO_LIBRARY ${crypto_name})
add_library(mbedcrypto INTERFACE)
target_include_directories(mbedcrypto SYSTEM INTERFACE ${MBEDTLS_INCLUDE_DIR})
if(NOT PROJECT_IS_TOP_LEVEL)
  ringlock_require(mbedTLS MBEDTLS_INCLUDE_DIR MBEDCRYPTO_LIBRARY)
  ringlock_report_missing()
  target_link_libraries(mbedcrypto INTERFACE ${MBEDCRYPTO_LIBRARY})
  return()
endif()

# Certificates and TLS, for links to machines outside the ring.
find_library(MBEDX509_LIBRARY mbedx509)
find_library(MBEDTLS_LIBRARY mbedtls)
ringlock_require(mbedTLS MBEDTLS_INCLUDE_DIR MBEDCRYPTO_LIBRARY MBEDX509_LIBRARY MBEDTLS_LIBRARY)

ringlock_find_module(libmicrohttpd MICROHTTPD libmicrohttpd)
ringlock_find_module(GnuTLS GNUTLS gnutls)

# lockctl prefers archives, so that it can be copied to other machines. Some builds of ncurses have no separate tinfo.
find_path(NCURSES_INCLUDE_DIR curses.h)
find_library(NCURSES_LIBRARY NAMES libncursesw.a ncursesw NAMES_PER_DIR)
ringlock_require(ncurses NCURSES_INCLUDE_DIR NCURSES_LIBRARY)

ringlock_find_headers(CLI11 CLI11_INCLUDE_DIR CLI/CLI.hpp)
ringlock_find_headers(toml++ TOML_INCLUDE_DIR toml++/toml.h)
ringlock_find_headers(nlohmann-json JSON_INCLUDE_DIR nlohmann/json.hpp)
if(BUILD_TESTING)
  ringlock_find_headers(doctest DOCTEST_INCLUDE_DIR doctest/doctest.h)
endif()
find_package(Python3 QUIET COMPONENTS Interpreter)
ringlock_require(python3 Python3_FOUND)
if(Python3_FOUND AND Python3_VERSION VERSION_LESS 3.15)
  message(FATAL_ERROR " Ringlock needs Python 3.15 or later to build, but ${Python3_EXECUTABLE} has version ${Python3_VERSION}.\n"
    " CMake remembers the interpreter, so remove the directory ${CMAKE_BINARY_DIR}.\n"
    " Then put a newer one on the PATH, or let this command provide it: PATH=$(${PROJECT_SOURCE_DIR}/tools/toolchain)")
endif()

ringlock_report_missing()

# A program with the property PORTABLE links the archives of mbedTLS, if the system has them.
ringlock_find_beside(MBEDTLS_ARCHIVE ${MBEDTLS_LIBRARY} libmbedtls.a)
ringlock_find_beside(MBEDX509_ARCHIVE ${MBEDX509_LIBRARY} libmbedx509.a)
ringlock_find_beside(MBEDCRYPTO_ARCHIVE ${MBEDCRYPTO_LIBRARY} lib${crypto_name}.a)
set(portable 0)
if(MBEDTLS_ARCHIVE AND MBEDX509_ARCHIVE AND MBEDCRYPTO_ARCHIVE)
  set(portable $<BOOL:$<TARGET_PROPERTY:PORTABLE>>)
endif()
add_library(mbedx509 INTERFACE)
add_library(mbedtls INTERFACE)
target_link_libraries(mbedtls INTERFACE $<IF:${portable},${MBEDTLS_ARCHIVE},${MBEDTLS_LIBRARY}> mbedx509)
target_link_libraries(mbedx509 INTERFACE $<IF:${portable},${MBEDX509_ARCHIVE},${MBEDX509_LIBRARY}> mbedcrypto)
target_link_libraries(mbedcrypto INTERFACE $<IF:${portable},${MBEDCRYPTO_ARCHIVE},${MBEDCRYPTO_LIBRARY}>)

if(NCURSES_LIBRARY MATCHES "\\.a$")
  ringlock_find_beside(TINFO_LIBRARY ${NCURSES_LIBRARY} libtinfow.a libtinfo.a tinfow tinfo)
else()
  ringlock_find_beside(TINFO_LIBRARY ${NCURSES_LIBRARY} tinfow tinfo)
endif()
add_library(ncurses INTERFACE)
target_include_directories(ncurses SYSTEM INTERFACE ${NCURSES_INCLUDE_DIR})
target_link_libraries(ncurses INTERFACE ${NCURSES_LIBRARY})
if(TINFO_LIBRARY)
  target_link_libraries(ncurses INTERFACE ${TINFO_LIBRARY})
endif()
