// What the tests of real processes ask the system, with deadlines.
#pragma once

#include <poll.h>
#include <sys/types.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <sstream>
#include <string>

namespace tools {

// What is in a file, empty if it is not there.
std::string contents(const std::string& path);

// A new folder, removed with all it holds at the end.
class TemporaryFolder {
 public:
  TemporaryFolder();
  ~TemporaryFolder();
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  std::string operator/(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

// True as soon as `condition` is; false if it is not within ten seconds.
inline bool eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    poll(nullptr, 0, 2);
  }
  return true;
}

// Whether a process of this number runs (a zombie does not).
inline bool is_running(pid_t pid) {
  const std::string stat = contents("/proc/" + std::to_string(pid) + "/stat");
  const std::size_t name_end = stat.rfind(')');
  return name_end != std::string::npos && stat.substr(name_end + 2, 1) != "Z";
}

inline std::string contents(const std::string& path) {
  // Unlike an iterator, this does not throw if the process of a file in /proc ends meanwhile.
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

inline TemporaryFolder::TemporaryFolder() {
  std::string path = std::filesystem::temp_directory_path() / "tools_test.XXXXXX";
  path_ = mkdtemp(path.data()) != nullptr ? path : "";
}

inline TemporaryFolder::~TemporaryFolder() {
  if (!path_.empty()) std::filesystem::remove_all(path_);
}

}  // namespace tools
