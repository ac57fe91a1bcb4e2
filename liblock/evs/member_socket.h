// The non-blocking socket of a MemberDriver. Unlike Link, it needs only one descriptor, and its
// receive buffer grows with the traffic, because a process may have hundreds of members.
#pragma once

#include <array>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "liblock/api/descriptor.h"
#include "liblock/protocol/trays.h"

namespace liblock {

// One thread may call read() while another calls write().
class MemberSocket {
 public:
  static constexpr std::size_t kAbandonedMax = 8;

  explicit MemberSocket(std::vector<std::string> paths) : paths_(std::move(paths)) {}

  // Tries each path once, starting after the one that was used last. The error is an errno. It is
  // EAGAIN while kAbandonedMax connections still have unwritten bytes.
  base::Result<void, int> connect();

  // This also ends the connection if a forked child still has the descriptor.
  void disconnect();
  void close_in_child();

  // Ends the connection once flush() has sent its unwritten bytes, and allows another meanwhile.
  // disconnect() ends such connections at once.
  void abandon();
  std::vector<int> abandoned_fds() const;

  int fd() const { return socket_.get(); }
  const std::string& last_path() const { return paths_[(attempts_ - 1) % paths_.size()]; }

  struct Input {
    base::Bytes bytes;  // They are valid until the next read().
    std::shared_ptr<protocol::Trays> trays;
    Descriptor note;  // This is any other descriptor.
    bool has_ended = false;
  };
  Input read();

  // Sends what the socket accepts, and keeps the rest for flush(). The connection's window
  // limits that rest. An error shows at the next read().
  void write(base::Buffer bytes);
  std::size_t unwritten_bytes() const { return unwritten_bytes_; }
  void flush();

 private:
  struct Abandoned {
    Descriptor socket;
    base::Buffer unwritten;
  };

  Abandoned* free_place();
  void flush_current();
  void drop_unwritten();

  const std::vector<std::string> paths_;
  std::size_t attempts_ = 0;
  Descriptor socket_;
  base::Buffer received_;
  std::size_t read_bytes_ = 4096;
  std::deque<base::Buffer> unwritten_;
  std::size_t front_offset_ = 0;
  std::size_t unwritten_bytes_ = 0;
  std::array<Abandoned, kAbandonedMax> abandoned_;  // A forked child can always read an array.
};

}  // namespace liblock
