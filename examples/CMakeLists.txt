# Builds the examples against an installed Ringlock: all whose dependencies are found, or a single named target.
#   export PKG_CONFIG_PATH=/usr/local/lib/pkgconfig
#   cmake -S examples -B build-examples -DCMAKE_PREFIX_PATH=/usr/local
#   cmake --build build-examples --target long_job
cmake_minimum_required(VERSION 3.25...4.4)
project(examples LANGUAGES C CXX)
set(CMAKE_C_STANDARD 99)
set(CMAKE_CXX_STANDARD 20)

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(LIBLOCK IMPORTED_TARGET liblock)
if(LIBLOCK_FOUND)
  add_executable(long_job_c long_job/long_job.c)
  target_link_libraries(long_job_c PRIVATE PkgConfig::LIBLOCK)
  add_executable(long_job long_job/long_job.cc)
  target_link_libraries(long_job PRIVATE PkgConfig::LIBLOCK Threads::Threads)

  add_executable(count_up shared_value/count_up.c)
  target_link_libraries(count_up PRIVATE PkgConfig::LIBLOCK)
  add_executable(follow_count shared_value/follow_count.cc)
  target_link_libraries(follow_count PRIVATE PkgConfig::LIBLOCK Threads::Threads)

  add_executable(replicated_store replicated_store/store.cc)
  target_link_libraries(replicated_store PRIVATE PkgConfig::LIBLOCK)

  add_executable(file_store file_store/file_store.cc)
  target_link_libraries(file_store PRIVATE PkgConfig::LIBLOCK Threads::Threads)

  file(GLOB journal_recovery CONFIGURE_DEPENDS journal_recovery/*.cc)
  add_executable(journal_recovery ${journal_recovery})
  target_link_libraries(journal_recovery PRIVATE PkgConfig::LIBLOCK Threads::Threads)
endif()

# Debian has it as libsqlite3-dev.
pkg_check_modules(SQLITE IMPORTED_TARGET sqlite3)
if(LIBLOCK_FOUND AND SQLITE_FOUND)
  add_executable(sql_table sql_table/sql_table.cc)
  target_link_libraries(sql_table PRIVATE PkgConfig::LIBLOCK PkgConfig::SQLITE)
endif()

# A ring member in a program of its own. It needs libuv and mbedTLS, too.
find_package(ringlock QUIET COMPONENTS evs)
if(TARGET ringlock::evs)
  add_executable(chat chat/chat.cc)
  target_link_libraries(chat PRIVATE ringlock::evs)
endif()
