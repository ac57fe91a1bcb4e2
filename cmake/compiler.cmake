# An older compiler would fail later, with pages of errors.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR " Ringlock needs GCC ${oldest_GNU} or later, or clang ${oldest_Clang} or later,"
    " but ${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}.\n"
    " CMake remembers the compiler, so remove the directory ${CMAKE_BINARY_DIR}.\n"
    " Then name a newer one, as in CC=gcc-16 CXX=g++-16, or unset both variables and let this command provide it:"
    " PATH=$(${PROJECT_SOURCE_DIR}/tools/toolchain)")
endif()

# Sanitizers come by preset.
set(RINGLOCK_SANITIZE "" CACHE STRING "Value for -fsanitize, e.g. address,undefined")

# Coverage that libFuzzer steers by, in everything, and the programs of tests/fuzz/ made for it. Needs clang.
option(RINGLOCK_FUZZ "Build the targets of tests/fuzz/ for libFuzzer" OFF)
if(RINGLOCK_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# For .ci/lint and editors.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

find_program(RINGLOCK_CCACHE ccache)
if(RINGLOCK_CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${RINGLOCK_CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${RINGLOCK_CCACHE})
endif()

# Where CMAKE_UNITY_BUILD is on, the sources of a target are compiled as one file.
if(NOT PROJECT_IS_TOP_LEVEL)
  set(CMAKE_UNITY_BUILD ON)  # Who fetches Ringlock changes nothing in it, and waits for all of it.
endif()
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)  # Takes it for a header.
  # These large files need more than 512 MB anyway, so earlier garbage collections only cost time.
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:--param=ggc-min-heapsize=524288>)
endif()

# Nobody replaces a function of ours at run time. Without this g++ inlines none in position-independent code.
if(NOT RINGLOCK_SANITIZE)
  add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-semantic-interposition>)
endif()

add_library(ringlock_warnings INTERFACE)
# A request is its header and what it asks for, written as one list: without braces of their own.
if(PROJECT_IS_TOP_LEVEL)
  target_compile_options(ringlock_warnings INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wno-missing-braces)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # GCC does not see that the destructor of dlm::Pages clears the pointer to it. It also warns about the unused error in a
  # successful base::Result<void, int>.
  target_compile_options(ringlock_warnings INTERFACE -Wno-dangling-pointer -Wno-maybe-uninitialized)
endif()
# Each new compiler has new warnings, and they must not stop a user's build. CI and the developers' presets turn this on.
option(RINGLOCK_STRICT "Treat warnings as errors" OFF)
if(RINGLOCK_STRICT)
  target_compile_options(ringlock_warnings INTERFACE -Werror)
endif()

if(RINGLOCK_SANITIZE)
  add_compile_options(-fsanitize=${RINGLOCK_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${RINGLOCK_SANITIZE})
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND RINGLOCK_SANITIZE MATCHES undefined)
    # These need a part of clang's runtime that C programs do not link.
    add_compile_options(-fno-sanitize=vptr,function)
  endif()
endif()

# A GCC outside /usr has a newer C++ runtime than the distribution. Programs that contain that runtime also run in the
# distribution's containers, and on machines without this compiler.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT RINGLOCK_SANITIZE)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.a OUTPUT_VARIABLE cxx_runtime)
  if(cxx_runtime MATCHES "^/" AND NOT cxx_runtime MATCHES "^/usr/lib")
    add_link_options(-static-libstdc++ -static-libgcc)
  endif()
endif()

# LD_LIBRARY_PATH must be able to select another liblock, but some linkers write a search path that takes precedence.
# The user's LDFLAGS follow this option, so they can override it.
if(PROJECT_IS_TOP_LEVEL)
  string(PREPEND CMAKE_EXE_LINKER_FLAGS "-Wl,--enable-new-dtags ")
  string(PREPEND CMAKE_SHARED_LINKER_FLAGS "-Wl,--enable-new-dtags ")
endif()

include_directories(${PROJECT_SOURCE_DIR})
