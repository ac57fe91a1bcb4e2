#include "tools/lockctl/run/executable.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string_view>

namespace tools::lockctl {
namespace {

constexpr std::streamsize kFirstLineMax = 256;  // The kernel reads no more of a script.

int file_error(const std::string& path) {
  struct stat file {};
  if (stat(path.c_str(), &file) != 0) return errno;
  const bool denied = faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) != 0 && errno == EACCES;
  return denied || !S_ISREG(file.st_mode) ? EACCES : 0;
}

// Returns the path after "#!", or an empty string.
std::string interpreter_of(const std::string& path) {
  using namespace std::string_view_literals;
  std::string line(kFirstLineMax, '\0');
  std::ifstream(path).read(line.data(), kFirstLineMax);
  if (!line.starts_with("#!")) return {};
  const std::size_t begin = line.find_first_not_of(" \t", 2);
  const std::size_t end = line.find_first_of(" \t\n\0"sv, begin);
  return end == std::string::npos ? "" : line.substr(begin, end - begin);
}

int program_error(const std::string& path) {
  if (const int error = file_error(path)) return error;
  const std::string interpreter = interpreter_of(path);
  return interpreter.empty() ? 0 : file_error(interpreter);
}

}  // namespace

int predict_exec_error(const std::string& program) {
  if (program.empty() || program.contains('/')) return program_error(program);
  const char* search_path = std::getenv("PATH");
  std::istringstream folders(
      std::string(search_path != nullptr ? search_path : "/usr/local/bin:/bin:/usr/bin") + ":");
  bool denied = false;
  for (std::string folder; std::getline(folders, folder, ':');) {
    const int error = program_error((folder.empty() ? "." : folder) + "/" + program);
    if (error == 0) return 0;
    denied = denied || error == EACCES;
  }
  return denied ? EACCES : ENOENT;
}

}  // namespace tools::lockctl
