// The image of a state as it is at one moment, written in steps while the state goes on. It is what
// a snapshot carries; the bytes are those of docs/internals/wire.md, "State snapshots".
#pragma once

#include <cstddef>
#include <deque>

#include "base/bytes.h"
#include "dlm/image_writer.h"
#include "lockd/state/state.h"

namespace lockd {

class State::Writer {
 public:
  // Freezes the locks, which one writer at a time can do: CHECK.
  explicit Writer(State& state);
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  // Writes everything else, and must be run before write_some(). The state may go on afterwards.
  [[nodiscard]] base::Steps write_head(const State& state) { return state.write_head(head_); }

  // Appends the next bytes, about so many (dlm/image_writer.h). True while there are more.
  bool write_some(base::ByteWriter& out, std::size_t about_bytes);

 private:
  std::deque<base::Buffer> head_;
  std::size_t head_written_ = 0;  // Of the first piece.
  const dlm::Table frozen_;
  dlm::Table::Writer locks_;
};

}  // namespace lockd
