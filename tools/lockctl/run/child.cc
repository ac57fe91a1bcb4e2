#include "tools/lockctl/run/child.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

std::vector<char*> pointers_to(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

StartFailure exec_failure(const std::string& program, int error) {
  return {error == ENOENT ? kNotFound : kCannotExecute, program + ": " + std::strerror(error)};
}

Start::Start(const Command& command, pid_t group, int failure)
    : command_(command),
      group_(group),
      failure_(failure),
      arguments_(pointers_to(command.arguments)) {
  for (const auto& [name, value] : command.environment) variables_.push_back(name + "=" + value);
  environment_ = pointers_to(variables_);
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const auto replaces = [&](const auto& added) {
      return std::string(*variable).starts_with(added.first + "=");
    };
    if (std::ranges::none_of(command.environment, replaces)) {
      environment_.insert(environment_.end() - 1, *variable);
    }
  }
}

pid_t Start::operator()() const {
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid == 0) become(parent);
  if (pid < 0) tell({false, errno});
  return pid;
}

void Start::become(pid_t parent) const {
  setpgid(0, group_);
  if (command_.cgroup != nullptr) command_.cgroup->join();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(kInternal);
  command_.signals.restore();
  execvpe(arguments_[0], arguments_.data(), environment_.data());
  tell({true, errno});
  _exit(kCannotExecute);
}

void Start::tell(StartError error) const {
  if (write(failure_, &error, sizeof error) < 0) _exit(kInternal);
}

}  // namespace tools::lockctl
