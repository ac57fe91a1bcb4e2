# The command below would refuse an older CMake too, but without a remedy.
if(CMAKE_VERSION VERSION_LESS 4.4)
  message(FATAL_ERROR " Ringlock needs CMake 4.4 or later, but ${CMAKE_COMMAND} has version ${CMAKE_VERSION}.\n"
    " Install a newer one, or let this command provide all tools: PATH=$(${CMAKE_CURRENT_LIST_DIR}/tools/toolchain)")
endif()
cmake_minimum_required(VERSION 4.4)
project(ringlock VERSION 0.12.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_C_STANDARD 23)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

if(PROJECT_IS_TOP_LEVEL)
  option(BUILD_TESTING "Build the tests" ON)
endif()

include(GNUInstallDirs)
include(cmake/compiler.cmake)
include(cmake/dependencies.cmake)
include(cmake/targets.cmake)
include(cmake/install.cmake)

# One target per folder, lowest layer first. Who may include whom is tests/layers_test.py's business.
add_subdirectory(base)
add_library(older_runtime OBJECT base/os/older_runtime.cc)  # For the static libraries that are installed.
target_link_libraries(older_runtime PRIVATE ringlock_warnings)
if(RINGLOCK_EVS)
  add_subdirectory(evs)
  add_subdirectory(evs/net)
endif()
add_subdirectory(liblock)
if(NOT PROJECT_IS_TOP_LEVEL)
  return()  # A program that fetches Ringlock needs its libraries only.
endif()

add_subdirectory(liblock/compat)
add_subdirectory(liblock/corosync)
add_subdirectory(liblock/reports)
add_subdirectory(dlm)
add_subdirectory(barrier)
add_subdirectory(lockd)
add_subdirectory(tools)
include(cmake/profile.cmake)
if(BUILD_TESTING)
  enable_testing()
  add_subdirectory(tests)
endif()
