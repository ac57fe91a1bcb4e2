#include "liblock/evs/member_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/os/shared_memory.h"

namespace liblock {

base::Result<void, int> MemberSocket::connect() {
  for (std::size_t tried = 1;; ++tried) {
    ++attempts_;
    auto connected = connected_to(last_path());
    if (connected) {
      socket_ = std::move(*connected);
      return {};
    }
    if (tried == paths_.size()) return base::error(connected.error());
  }
}

void MemberSocket::disconnect() {
  // The field is cleared first, so that a child forked meanwhile cannot close a reused number.
  const Descriptor closing = std::move(socket_);
  if (closing) ::shutdown(closing.get(), SHUT_RDWR);
  drop_unwritten();
}

MemberSocket::Input MemberSocket::read() {
  constexpr std::size_t kReceiveBytesMax = std::size_t{256} * 1024;
  received_.resize(read_bytes_);
  int descriptor = -1;
  const ssize_t count = base::receive_with_descriptor(fd(), received_, descriptor);
  Input input;
  input.has_ended = count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
  if (const Descriptor attached{descriptor}) {
    if (auto memory = base::map_shared_memory(attached.get(), sizeof(protocol::Trays)))
      input.trays = protocol::trays_in(std::move(memory));
  }
  if (count > 0) input.bytes = base::Bytes(received_).first(static_cast<std::size_t>(count));
  if (input.bytes.size() == read_bytes_) read_bytes_ = std::min(2 * read_bytes_, kReceiveBytesMax);
  return input;
}

void MemberSocket::write(base::Buffer bytes) {
  if (bytes.empty()) return;
  unwritten_bytes_ += unwritten_.emplace_back(std::move(bytes)).size();
  if (unwritten_.size() == 1) flush();
}

void MemberSocket::flush() {
  while (!unwritten_.empty()) {
    const base::Bytes rest = base::Bytes(unwritten_.front()).subspan(front_offset_);
    const ssize_t count = ::send(fd(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count < 0) {
      ::shutdown(fd(), SHUT_RDWR);  // No later bytes may follow the gap.
      return drop_unwritten();
    }
    front_offset_ += static_cast<std::size_t>(count);
    unwritten_bytes_ -= static_cast<std::size_t>(count);
    if (front_offset_ < unwritten_.front().size()) return;
    unwritten_.pop_front();
    front_offset_ = 0;
  }
}

void MemberSocket::drop_unwritten() {
  unwritten_.clear();
  front_offset_ = unwritten_bytes_ = 0;
}

}  // namespace liblock
