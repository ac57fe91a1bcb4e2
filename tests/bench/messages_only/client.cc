// The client of messages_only_node. It sends the requests of a cycle, but nothing is locked.
#include <unistd.h>

#include <utility>

#include "tests/bench/lock_load/cycles.h"
#include "tests/bench/messages_only/sockets.h"

namespace tests::lock_load {
namespace {

using messages_only::checked;

class MessagesOnlyClient : public Locks {
 public:
  MessagesOnlyClient(load::Loop& loop, const Client& client)
      : loop_(loop), awaits_release_(!client.hasty) {
    const sockaddr_un address = messages_only::unix_address(client.address());
    checked(connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address), "connect");
    loop_.watch(fd_, [this] {
      if (!messages_only::receive_frame(fd_)) throw std::runtime_error("the node has exited");
      std::exchange(done_, nullptr)();
    });
  }

  ~MessagesOnlyClient() override {
    loop_.forget(fd_);
    close(fd_);
  }
  MessagesOnlyClient(const MessagesOnlyClient&) = delete;
  MessagesOnlyClient& operator=(const MessagesOnlyClient&) = delete;

  void acquire(const std::string&, Done granted) override { request(std::move(granted)); }

  // At best, a release that is not awaited travels in the message of the next request.
  void release(Done released) override {
    if (!awaits_release_) return released();
    request(std::move(released));
  }

 private:
  void request(Done done) {
    done_ = std::move(done);
    messages_only::send_frame(fd_);
  }

  load::Loop& loop_;
  bool awaits_release_;
  int fd_ = checked(socket(AF_UNIX, SOCK_STREAM, 0), "socket");
  Done done_;
};

}  // namespace

std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client) {
  return std::make_unique<MessagesOnlyClient>(loop, client);
}

}  // namespace tests::lock_load
