#include "tools/lockctl/admin/join_server.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include <algorithm>
#include <list>
#include <thread>

#include "tools/lockctl/admin/admission.h"
#include "tools/lockctl/admin/invitations.h"
#include "tools/lockctl/admin/join_connection.h"
#include "tools/lockctl/common/proc.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

namespace {

class JoinServer {
 public:
  JoinServer(const LocalNode& node, std::string address)
      : node_(node), address_(std::move(address)), invitations_(node) {}

  // Returns false if another server has the port.
  base::Result<bool, Failure> claim_port() {
    const std::string& folder = node_.own.state_dir;
    lock_ = liblock::Descriptor(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock_) return not_written(folder, errno);
    if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) return false;
    auto listening = listen_for_joins(address_);
    if (!listening) return base::error(listening.error());
    listening_ = std::move(*listening);
    return true;
  }

  [[noreturn]] void run() {
    detach();
    // An invitation that is added just before the port is released starts no server of its own.
    do {
      while (has_invitations()) turn();
      release_port();
    } while (has_invitations() && claim_port().value_or(false));
    _exit(kOk);
  }

 private:
  using Clock = std::chrono::steady_clock;

  static constexpr std::size_t kHandshakesMax = 256;  // One more displaces another.
  static constexpr std::size_t kAcceptsPerTurn = 16;
  static constexpr std::size_t kAdmissionsMax = 64;  // Further machines wait in the kernel's queue.
  static constexpr int kTurnMs = 200;
  static constexpr int kNiceness = 5;

  struct Handshake {
    JoinConnection connection;
    Clock::time_point deadline;
    bool has_spoken = false;
  };

  // A caller that reads the output of lockctl to its end must not wait for this process.
  void detach() const {
    setsid();
    prctl(PR_SET_NAME, "lockctl-join");
    setpriority(PRIO_PROCESS, 0, kNiceness);
    close_all_except({lock_.get(), listening_.get()});
    for (int i = 0; i <= STDERR_FILENO; ++i) open("/dev/null", O_RDWR);
    const auto account = node_.daemon_account();
    if (chdir("/") != 0 || (account && !become(*account))) _exit(kPermission);
  }

  bool has_invitations() const { return !invitations_.outstanding(1).empty(); }

  void release_port() {
    handshakes_.clear();
    listening_.close();
    lock_.close();
  }

  void turn() {
    while (admissions_ > 0 && waitpid(-1, nullptr, WNOHANG) != 0) --admissions_;
    std::vector<pollfd> sockets = {
        {admissions_ < kAdmissionsMax ? listening_.get() : -1, POLLIN, 0}};
    for (const Handshake& one : handshakes_)
      sockets.push_back({one.connection.descriptor(), POLLIN, 0});
    poll(sockets.data(), sockets.size(), kTurnMs);
    auto polled = sockets.begin() + 1;
    for (auto at = handshakes_.begin(); at != handshakes_.end(); ++polled) {
      const bool stays = (polled->revents == 0 || advance(*at)) && Clock::now() < at->deadline;
      at = stays ? std::next(at) : handshakes_.erase(at);
    }
    if (sockets.front().revents != 0) accept_some();
  }

  // Returns whether the handshake goes on. A machine with a valid token gets a process of its own.
  bool advance(Handshake& handshake) {
    handshake.has_spoken = true;
    if (!handshake.connection.advance(std::chrono::seconds(0))) return false;
    if (!handshake.connection.tls().is_established()) return true;
    const pid_t child = fork();
    if (child > 0) ++admissions_;
    if (child != 0) return false;
    JoinConnection connection = std::move(handshake.connection);
    release_port();
    admit(node_.folder, connection);
    _exit(kOk);
  }

  void accept_some() {
    const auto secret_of = [this](const std::string& id) {
      const auto invitation = invitations_.find(id);
      return invitation ? std::optional(invitation->token.secret) : std::nullopt;
    };
    for (std::size_t i = 0; i < kAcceptsPerTurn; ++i) {
      liblock::Descriptor socket(
          accept4(listening_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (!socket) return;
      if (handshakes_.size() == kHandshakesMax) displace_one();
      handshakes_.push_back({{std::move(socket), std::make_unique<lockd::PskTls>(secret_of)},
                             Clock::now() + JoinConnection::kHandshakeTimeout});
    }
  }

  // A silent connection goes first, unless it is too young to have had its turn.
  void displace_one() {
    const auto young = std::next(handshakes_.begin(), kHandshakesMax / 2);
    const auto silent =
        std::ranges::find(handshakes_.begin(), young, false, &Handshake::has_spoken);
    handshakes_.erase(silent != young ? silent : handshakes_.begin());
  }

  const LocalNode& node_;
  std::string address_;
  Invitations invitations_;
  liblock::Descriptor lock_;
  liblock::Descriptor listening_;
  std::list<Handshake> handshakes_;  // The oldest comes first.
  std::size_t admissions_ = 0;
};

}  // namespace

base::Result<void, Failure> start_join_server(const LocalNode& node, const std::string& address) {
  JoinServer server(node, address);
  const auto claimed = server.claim_port();
  if (!claimed) return base::error(claimed.error());
  if (!*claimed) return {};
  const pid_t child = fork();
  if (child == 0) server.run();
  if (child < 0)
    return refuse(kInternal, "cannot start a process; check this user's resource limits");
  return {};
}

void await_join_server_exit(const LocalNode& node) {
  const liblock::Descriptor folder(
      open(node.own.state_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  while (flock(folder.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK &&
         Invitations(node).outstanding(1).empty())
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
}

}  // namespace tools::lockctl
