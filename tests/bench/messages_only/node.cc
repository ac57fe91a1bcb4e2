// A server that passes the messages of a replicated request, without a lock table, ordering or
// encryption. Its speed is the limit for a lock service that waits for all nodes.
//
//   messages_only_node all|sender SOCKET OWN_PORT OTHER_PORT...
//
// A node announces its clients' requests in one datagram, and replies when every other node has
// acknowledged it. Acknowledgements go to `all` other nodes, or only to the `sender`. Each client
// has one request in flight, and each node one batch, so no buffer overflows on loopback.
#include <netinet/in.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "tests/bench/messages_only/sockets.h"

namespace tests::messages_only {
namespace {

enum class Port : std::uint16_t {};

struct Datagram {
  Port origin{};
  bool is_acknowledgement = false;
  std::array<std::byte, 125> payload{};
};

sockaddr_in loopback_address(Port port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

template <typename Address>
int bound_socket(int family, int type, const Address& address) {
  const int fd = checked(socket(family, type, 0), "socket");
  checked(bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address), "bind");
  return fd;
}

// It runs until the process is killed. It does not use load::Loop, whose every wait sets a timer.
class Node {
 public:
  Node(bool acknowledges_to_all, const std::string& path, Port own, std::vector<Port> others)
      : acknowledges_to_all_(acknowledges_to_all),
        own_(own),
        others_(std::move(others)),
        udp_(bound_socket(AF_INET, SOCK_DGRAM, loopback_address(own))),
        listener_(bound_socket(AF_UNIX, SOCK_STREAM, unix_address(path))) {
    checked(listen(listener_, SOMAXCONN), "listen");
    watch(udp_);
    watch(listener_);
  }

  [[noreturn]] void serve() {
    std::array<epoll_event, 128> events{};
    for (;;) {
      const int count = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), -1);
      if (count < 0 && errno == EINTR) continue;
      checked(count, "epoll_wait");
      for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(count)))
        handle_input(event.data.fd);
      if (acknowledgements_missing_ == 0) start_next_batch();
    }
  }

 private:
  void watch(int fd) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    checked(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event), "epoll_ctl");
  }

  void handle_input(int fd) {
    if (fd == udp_)
      receive_datagram();
    else if (fd == listener_)
      watch(checked(accept(listener_, nullptr, nullptr), "accept"));
    else if (receive_frame(fd))
      queued_.push_back(fd);
    else
      close(fd);
  }

  void receive_datagram() {
    Datagram datagram;
    checked(recv(udp_, &datagram, sizeof datagram, 0), "recv");
    if (datagram.is_acknowledgement) {
      if (datagram.origin == own_) --acknowledgements_missing_;
      return;
    }
    datagram.is_acknowledgement = true;
    send_to(datagram.origin, datagram);
    if (!acknowledges_to_all_) return;
    for (const Port other : others_)
      if (other != datagram.origin) send_to(other, datagram);
  }

  void start_next_batch() {
    for (const int client : batch_) send_frame(client);
    batch_.clear();
    if (queued_.empty()) return;
    batch_.swap(queued_);
    acknowledgements_missing_ = others_.size();
    for (const Port other : others_) send_to(other, {.origin = own_});
  }

  void send_to(Port port, const Datagram& datagram) const {
    const sockaddr_in address = loopback_address(port);
    checked(sendto(udp_, &datagram, sizeof datagram, 0, reinterpret_cast<const sockaddr*>(&address),
                   sizeof address),
            "sendto");
  }

  bool acknowledges_to_all_;
  Port own_;
  std::vector<Port> others_;
  int udp_;
  int listener_;
  int epoll_ = checked(epoll_create1(0), "epoll_create1");
  std::vector<int> batch_;   // The clients whose requests the other nodes must acknowledge.
  std::vector<int> queued_;  // The clients that wait for the next batch.
  std::size_t acknowledgements_missing_ = 0;
};

Port port_of(const std::string& word) {
  return static_cast<Port>(load::count_of(word, 1, UINT16_MAX));
}

void run(const std::vector<std::string>& words) {
  if (words.size() < 4 || (words[0] != "all" && words[0] != "sender"))
    throw load::Usage("all|sender SOCKET OWN_PORT OTHER_PORT...");
  std::vector<Port> others;
  for (const std::string& word : std::span(words).subspan(3)) others.push_back(port_of(word));
  Node(words[0] == "all", words[1], port_of(words[2]), std::move(others)).serve();
}

}  // namespace
}  // namespace tests::messages_only

int main(int argc, char** argv) {
  return tests::load::run_program("messages_only_node", argc, argv, tests::messages_only::run);
}
