#include "liblock/evs/member_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/os/shared_memory.h"

namespace liblock {
namespace {

// The field is cleared first, so that a child forked meanwhile cannot close a reused number.
void shut_down(Descriptor& socket) {
  const Descriptor closing = std::move(socket);
  if (closing) ::shutdown(closing.get(), SHUT_RDWR);
}

}  // namespace

base::Result<void, int> MemberSocket::connect() {
  if (free_place() == nullptr) return base::error(EAGAIN);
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
  shut_down(socket_);
  drop_unwritten();
  for (Abandoned& one : abandoned_) {
    shut_down(one.socket);
    one.unwritten = base::Buffer();
  }
}

void MemberSocket::close_in_child() {
  socket_.close();
  for (Abandoned& one : abandoned_) one.socket.close();
}

void MemberSocket::abandon() {
  flush_current();
  if (unwritten_.empty()) return shut_down(socket_);
  Abandoned& place = *free_place();
  for (const base::Buffer& bytes : unwritten_) {
    const base::Bytes rest = base::Bytes(bytes).subspan(std::exchange(front_offset_, 0));
    place.unwritten.insert(place.unwritten.end(), rest.begin(), rest.end());
  }
  place.socket = std::move(socket_);
  drop_unwritten();
}

std::vector<int> MemberSocket::abandoned_fds() const {
  std::vector<int> fds;
  for (const Abandoned& one : abandoned_) {
    if (one.socket) fds.push_back(one.socket.get());
  }
  return fds;
}

MemberSocket::Abandoned* MemberSocket::free_place() {
  const auto place = std::ranges::find_if(abandoned_, [](const auto& one) { return !one.socket; });
  return place == abandoned_.end() ? nullptr : &*place;
}

MemberSocket::Input MemberSocket::read() {
  constexpr std::size_t kReceiveBytesMax = std::size_t{256} * 1024;
  received_.resize(read_bytes_);
  int descriptor = -1;
  const ssize_t count = base::receive_with_descriptor(fd(), received_, descriptor);
  Input input;
  input.has_ended = count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
  if (Descriptor attached{descriptor}) {
    if (auto memory = base::map_shared_memory(attached.get(), sizeof(protocol::Trays)))
      input.trays = protocol::trays_in(std::move(memory));
    else
      input.note = std::move(attached);
  }
  if (count > 0) input.bytes = base::Bytes(received_).first(static_cast<std::size_t>(count));
  if (input.bytes.size() == read_bytes_) read_bytes_ = std::min(2 * read_bytes_, kReceiveBytesMax);
  return input;
}

void MemberSocket::write(base::Buffer bytes) {
  if (bytes.empty()) return;
  unwritten_bytes_ += unwritten_.emplace_back(std::move(bytes)).size();
  if (unwritten_.size() == 1) flush_current();
}

void MemberSocket::flush() {
  flush_current();
  for (auto& [socket, rest] : abandoned_) {
    if (!socket) continue;
    const ssize_t count = ::send(socket.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) continue;
    if (count >= 0 && count < std::ssize(rest)) {
      rest.erase(rest.begin(), rest.begin() + count);
    } else {
      shut_down(socket);
      rest = base::Buffer();
    }
  }
}

void MemberSocket::flush_current() {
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
