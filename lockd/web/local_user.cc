#include "lockd/web/local_user.h"

#include <grp.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "liblock/api/descriptor.h"

namespace lockd::web {
namespace {

constexpr int kTcpListen = 10;
constexpr std::size_t kAccountBytesMax = 16384;
constexpr int kGroupsMax = 4096;

void copy_end(const sockaddr_in6& end, __be16& port, __be32 (&address)[4]) {
  port = end.sin6_port;  // It has the same place in both families.
  if (end.sin6_family == AF_INET6) {
    std::memcpy(address, &end.sin6_addr, sizeof end.sin6_addr);
    return;
  }
  sockaddr_in four{};
  std::memcpy(&four, &end, sizeof four);
  address[0] = four.sin_addr.s_addr;
}

std::vector<gid_t> groups_of(uid_t user) {
  std::vector<char> text(kAccountBytesMax);
  passwd account{};
  passwd* found = nullptr;
  if (getpwuid_r(user, &account, text.data(), text.size(), &found) != 0 || found == nullptr)
    return {};
  std::vector<gid_t> groups(kGroupsMax);
  int count = kGroupsMax;
  getgrouplist(account.pw_name, account.pw_gid, groups.data(), &count);
  groups.resize(static_cast<std::size_t>(std::min(count, kGroupsMax)));
  return groups;
}

}  // namespace

std::optional<uid_t> user_at_other_end(int socket) {
  sockaddr_in6 ours{};
  sockaddr_in6 theirs{};
  socklen_t our_size = sizeof ours;
  socklen_t their_size = sizeof theirs;
  if (getsockname(socket, reinterpret_cast<sockaddr*>(&ours), &our_size) != 0 ||
      getpeername(socket, reinterpret_cast<sockaddr*>(&theirs), &their_size) != 0)
    return std::nullopt;

  struct {
    nlmsghdr header;
    inet_diag_req_v2 request;
  } question{};
  question.header.nlmsg_len = sizeof question;
  question.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  question.header.nlmsg_flags = NLM_F_REQUEST;
  question.request.sdiag_family = static_cast<__u8>(ours.sin6_family);
  question.request.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = question.request.id;
  copy_end(theirs, id.idiag_sport, id.idiag_src);
  copy_end(ours, id.idiag_dport, id.idiag_dst);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  struct {
    nlmsghdr header;
    inet_diag_msg found;
  } answer{};
  const liblock::Descriptor kernel(
      ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!kernel || ::send(kernel.get(), &question, sizeof question, 0) < 0 ||
      recv(kernel.get(), &answer, sizeof answer, MSG_DONTWAIT) != sizeof answer ||
      answer.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return std::nullopt;
  // The kernel reports a closed socket as root's, and falls back to one that listens at the port.
  if (answer.found.idiag_inode == 0 || answer.found.idiag_state == kTcpListen) return std::nullopt;
  return answer.found.idiag_uid;
}

bool may_connect(uid_t user, const std::string& socket) {
  const std::vector<gid_t> groups = groups_of(user);
  const auto allows = [&](const std::filesystem::path& path, mode_t for_others) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0) return false;
    const bool in_group = std::ranges::count(groups, status.st_gid) > 0;
    const int shift = status.st_uid == user ? 6 : in_group ? 3 : 0;
    return (status.st_mode & for_others << shift) != 0;
  };
  std::error_code error;
  std::filesystem::path path = std::filesystem::canonical(socket, error);
  if (error || !allows(path, S_IWOTH)) return false;
  while (path.has_relative_path()) {
    path = path.parent_path();
    if (!allows(path, S_IXOTH)) return false;
  }
  return true;
}

}  // namespace lockd::web
