// Runs the handshakes of agents in a thread of their own, so that they never delay the ring, and
// reports their outcomes in the loop.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "liblock/api/descriptor.h"
#include "lockd/shell/agents/handshakes.h"

namespace lockd {

class HandshakeThread {
 public:
  // If the loop has not taken this many connections yet, further ones are closed.
  static constexpr std::size_t kUnreportedMax = 1024;

  // What has happened since the last report.
  struct Report {
    std::vector<SecuredConnection> secured;
    std::uint64_t failures = 0;
    std::string address;  // Of the last failure.
    std::string cause;
  };

  // `stop` is an eventfd for this object alone. From now on no other thread may begin a handshake
  // with the identity.
  HandshakeThread(uv_loop_t& loop, liblock::Descriptor listening, liblock::Descriptor stop,
                  std::shared_ptr<const TlsIdentity> identity, std::function<void(Report)> report);

  // The loop must run once more before it is closed.
  ~HandshakeThread();
  HandshakeThread(const HandshakeThread&) = delete;
  HandshakeThread& operator=(const HandshakeThread&) = delete;

 private:
  void run(liblock::Descriptor listening, std::shared_ptr<const TlsIdentity> identity);
  void deliver();

  std::function<void(Report)> report_;
  liblock::Descriptor stop_;
  uv_async_t* wake_loop_;
  std::mutex mutex_;
  Report unreported_;
  std::thread thread_;
};

}  // namespace lockd
