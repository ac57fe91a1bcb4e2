// Follows the frames that a node sends to one client of an agent. An EVS instance ends with its
// link, and the agent can then append the reason, provided that no frame is half sent.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "liblock/protocol/codec.h"

namespace lockd {

class ResponseTracker {
 public:
  void pass(base::Bytes bytes) {
    while (!bytes.empty() && is_instance_.value_or(true)) {
      std::size_t taken = 1;
      if (header_bytes_ < liblock::protocol::kFrameHeaderBytes) {
        missing_ |= std::to_integer<std::size_t>(bytes.front()) << (8 * header_bytes_++);
      } else {
        if (!is_instance_) is_instance_ = bytes.front() == type_of_evs_welcome();
        taken = std::min(missing_, bytes.size());
        missing_ -= taken;
        if (missing_ == 0) header_bytes_ = 0;
      }
      bytes = bytes.subspan(taken);
    }
  }

  bool is_instance_between_frames() const {
    return is_instance_.value_or(false) && header_bytes_ == 0;
  }

 private:
  static std::byte type_of_evs_welcome() {
    base::Buffer frame;
    liblock::protocol::encode(liblock::protocol::Response(liblock::protocol::EvsWelcome{}), frame);
    return frame.at(liblock::protocol::kFrameHeaderBytes);
  }

  std::optional<bool> is_instance_;
  std::size_t header_bytes_ = 0;  // So much of the current frame's length has passed.
  std::size_t missing_ = 0;
};

}  // namespace lockd
