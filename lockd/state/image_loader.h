// A state from the bytes of its image as they come, which nobody vouches for.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "dlm/image_loader.h"
#include "lockd/state/state.h"

namespace lockd {

class State::Loader {
 public:
  explicit Loader(const StateLimits& limits);
  Loader(const Loader&) = delete;
  Loader& operator=(const Loader&) = delete;

  // Takes the next bytes. It reads those of locks at once, and keeps all others for read_rest(), so
  // a call costs what it brings. After a failure nothing is looked at any more.
  void add(base::Bytes bytes);

  bool failed() const { return failed_ || locks_.failed(); }

  // To be run once, after the last bytes. It sets `state` if they were the image of one.
  [[nodiscard]] base::Steps read_rest(std::optional<State>& state);

 private:
  base::Bytes add_to_head(base::Bytes bytes, std::size_t wanted);
  base::Steps read_head(base::ByteReader& head);

  State state_;
  dlm::Table::Loader locks_;
  base::Buffer head_;
  std::optional<std::size_t> head_bytes_;  // It is known once the length has arrived.
  bool failed_ = false;
};

}  // namespace lockd
