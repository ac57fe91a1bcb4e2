#include "lockd/shell/dev_gateway.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/callers.h"
#include "evs/net/entropy.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/log/log.h"

namespace lockd {
namespace {

// The program is beside lockd when it is installed, and in ../tools in a build folder.
std::string find_web_program() {
  std::error_code ignored;
  const auto folder = std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();
  for (const char* place : {"lockd-web", "../tools/lockd-web"}) {
    if (folder.is_absolute() && access((folder / place).c_str(), X_OK) == 0) return folder / place;
  }
  return "lockd-web";
}

// Returns the line with its line break, or an empty string if the output ends first.
std::string read_url_line(int output) {
  std::string line;
  for (char letter = 0; read(output, &letter, 1) == 1;) {
    line += letter;
    if (letter != '\n') continue;
    if (line.starts_with("RINGLOCK_URL=")) return line;
    line.clear();
  }
  return "";
}

}  // namespace

base::Result<void, std::string> DevGateway::start(const Config& config,
                                                  const std::string& address) {
  const char* chosen = std::getenv("RINGLOCK_TOKEN");
  const std::string token =
      chosen != nullptr && *chosen != '\0'
          ? chosen
          : "dev-" + std::to_string(evs::net::draw_u64()) + std::to_string(evs::net::draw_u64());
  if (!base::is_caller_token(token))
    return base::error(std::string("RINGLOCK_TOKEN is not valid: ") + base::kCallerTokenAdvice);
  const std::string callers = config.state_dir + "/callers";
  std::ofstream(callers) << "dev " << token << '\n';
  chmod(callers.c_str(), S_IRUSR);

  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0)
    return base::error("cannot create a pipe: " + reason(errno));
  const liblock::Descriptor output(ends[0]);
  const std::string program = find_web_program();
  const pid_t parent = getpid();
  pid_ = fork();
  if (pid_ == 0) {
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
        dup2(ends[1], STDOUT_FILENO) >= 0) {
      execlp(program.c_str(), program.c_str(), "--socket", config.socket.c_str(), "--listen",
             "127.0.0.1:0", "--lock-listen", address.c_str(), "--callers", callers.c_str(),
             nullptr);
    }
    _exit(EXIT_FAILURE);
  }
  close(ends[1]);
  const std::string url = read_url_line(output.get());
  if (url.empty())
    return base::error(
        std::string("lockd-web did not start; install it (package ringlock-web), or give --http a "
                    "free ADDRESS:PORT"));
  variables_ = url + "RINGLOCK_TOKEN=" + token + "\n";
  return {};
}

DevGateway::~DevGateway() {
  if (pid_ <= 0 || waitpid(pid_, nullptr, WNOHANG) != 0) return;
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
}

}  // namespace lockd
