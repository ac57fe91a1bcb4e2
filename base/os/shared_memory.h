// Memory shared by two processes. One creates it and passes the descriptor to the other.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>
#include <memory>

#include "base/bytes.h"
#include "base/mutant.h"

namespace base {

inline constexpr std::size_t kSharedPageBytes = 4096;

// Returns null if the descriptor is unsuitable: memory that can shrink could crash this process on
// access. A forked child does not inherit the mapping, and may reuse its address. The caller keeps
// ownership of the descriptor.
inline std::shared_ptr<void> map_shared_memory(int descriptor,
                                               std::size_t bytes = kSharedPageBytes) {
  struct stat status {};
  const int seals = fcntl(descriptor, F_GET_SEALS);
  if (seals < 0 || (seals & F_SEAL_SHRINK) == 0 || fstat(descriptor, &status) != 0 ||
      status.st_size != static_cast<off_t>(bytes)) {
    return nullptr;
  }
  void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
  if (memory == MAP_FAILED) return nullptr;
  if (!MUTANT("loan_follows_fork")) madvise(memory, bytes, MADV_DONTFORK);
  return {memory, [bytes, owner = getpid()](void* mapped) {
            if (getpid() == owner) munmap(mapped, bytes);
          }};
}

// Returns the descriptor of a new zero-filled region, or a negative value on failure.
inline int make_shared_memory(std::size_t bytes = kSharedPageBytes) {
  const int descriptor = memfd_create("ringlock", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (descriptor < 0) return -1;
  if (ftruncate(descriptor, static_cast<off_t>(bytes)) == 0 &&
      fcntl(descriptor, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0) {
    return descriptor;
  }
  close(descriptor);
  return -1;
}

// Like send() and recv() on a Unix socket. The descriptor accompanies the first byte; -1 means
// none.
inline ssize_t send_with_descriptor(int socket, Bytes bytes, int descriptor, int flags) {
  if (descriptor < 0) return send(socket, bytes.data(), bytes.size(), flags);
  iovec data{const_cast<std::byte*>(bytes.data()), bytes.size()};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  cmsghdr* header = CMSG_FIRSTHDR(&message);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof(int));
  std::memcpy(CMSG_DATA(header), &descriptor, sizeof descriptor);
  return sendmsg(socket, &message, flags);
}

inline ssize_t receive_with_descriptor(int socket, Buffer& bytes, int& descriptor) {
  descriptor = -1;
  iovec data{bytes.data(), bytes.size()};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))];
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  const ssize_t size = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
  const cmsghdr* header = size >= 0 ? CMSG_FIRSTHDR(&message) : nullptr;
  if (header != nullptr && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS &&
      header->cmsg_len == CMSG_LEN(sizeof(int))) {
    std::memcpy(&descriptor, CMSG_DATA(header), sizeof descriptor);
  }
  return size;
}

}  // namespace base
