// GCC 16 emits calls to these two functions, which the C++ runtime of GCC 12 does not export. The
// installed static libraries contain them, so that the compiler of Debian 12 can link programs with
// those libraries. Both are weak, so they do not clash with the definitions in a newer runtime.
#include <cxxabi.h>

#include <cstddef>
#include <exception>
#include <string>

#if _GLIBCXX_RELEASE >= 13
template void std::basic_string<char>::_M_replace_cold(char*, std::size_t, const char*, std::size_t,
                                                       std::size_t);
#endif

// This is called when an exception reaches a function that is noexcept.
extern "C" [[gnu::weak, noreturn]] void __cxa_call_terminate(void* exception) noexcept {
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}
