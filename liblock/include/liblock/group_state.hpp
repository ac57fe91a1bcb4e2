// The streams through which a C++ member saves and loads its state. See liblock/group.hpp.
#ifndef LIBLOCK_GROUP_STATE_HPP
#define LIBLOCK_GROUP_STATE_HPP
#if __cplusplus <= 201703L
#error "liblock/group_state.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/group.h>
#include <liblock/evs.hpp>

#include <array>
#include <cstddef>
#include <istream>
#include <memory>
#include <ostream>
#include <streambuf>
#include <string>
#include <utility>

namespace ringlock {

namespace detail {

inline int check_group(int result) {
  if (result >= 0) return result;
  char advice[1024] = "";
  lock_group_advice(advice, sizeof advice);
  throw group_error(result, advice);
}

// Reads and writes of at least this size bypass the streams' buffers.
inline constexpr std::streamsize state_buffer_bytes = 8192;

class state_output : public std::streambuf {
 public:
  explicit state_output(lock_group_writer* to) : writer(to) { reset(); }

  lock_group_writer* writer;
  bool cancelled = false;

 private:
  void reset() { setp(bytes_.data(), bytes_.data() + bytes_.size()); }

  void send(const char* data, std::streamsize size) {
    const int result = lock_group_write(writer, data, static_cast<std::size_t>(size));
    if (result == LOCK_ERROR_CANCELLED) cancelled = true;
    check_group(result);
  }

  int sync() override {
    if (pptr() != pbase()) send(pbase(), pptr() - pbase());
    reset();
    return 0;
  }

  int_type overflow(int_type next) override {
    sync();
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }

  std::streamsize xsputn(const char* data, std::streamsize size) override {
    if (size < state_buffer_bytes) return std::streambuf::xsputn(data, size);
    sync();
    send(data, size);
    return size;
  }

  std::array<char, state_buffer_bytes> bytes_{};
};

class state_input : public std::streambuf {
 public:
  explicit state_input(lock_group_reader* from) : reader_(from) {}

  bool cancelled = false;

 private:
  int receive(char* data, std::streamsize size) {
    const int result = lock_group_read(reader_, data, static_cast<std::size_t>(size));
    if (result == LOCK_ERROR_CANCELLED) cancelled = true;
    return check_group(result);
  }

  int_type underflow() override {
    const int count = receive(bytes_.data(), state_buffer_bytes);
    setg(bytes_.data(), bytes_.data(), bytes_.data() + count);
    return count == 0 ? traits_type::eof() : traits_type::to_int_type(bytes_.front());
  }

  std::streamsize xsgetn(char* data, std::streamsize size) override {
    if (size < state_buffer_bytes) return std::streambuf::xsgetn(data, size);
    std::streamsize done = std::streambuf::xsgetn(data, egptr() - gptr());
    while (done < size) {
      const int count = receive(data + done, size - done);
      if (count == 0) break;
      done += count;
    }
    return done;
  }

  lock_group_reader* reader_;
  std::array<char, state_buffer_bytes> bytes_{};
};

}  // namespace detail

// The stream to which `save` writes. Writing blocks while the joiners have no room, and throws
// errc::cancelled once the transfer has ended. The save fails if the stream ends in a failed state.
class state_writer : public std::ostream {
 public:
  state_writer(const state_writer&) = delete;
  state_writer& operator=(const state_writer&) = delete;
  ~state_writer() override {
    if (is_kept_) lock_group_finish_writer(output_.writer, -1);
  }

  // Continues the stream in a writer that may outlive `save` and the member, for use by another
  // thread. That writer sets badbit instead of throwing. The save fails if it is destroyed without
  // finish().
  [[nodiscard]] std::unique_ptr<state_writer> keep() {
    flush();
    std::unique_ptr<state_writer> kept(new state_writer(nullptr));
    kept->copyfmt(*this);
    kept->exceptions(goodbit);
    kept->setstate(rdstate());
    detail::check_group(lock_group_keep_writer(output_.writer, &kept->output_.writer));
    kept->is_kept_ = true;
    return kept;
  }

  // Declares that the whole state has been written. Returns false if a write has failed. Only a
  // kept writer needs this call.
  bool finish() {
    flush();
    if (std::exchange(is_kept_, false))
      lock_group_finish_writer(std::exchange(output_.writer, nullptr), fail() ? -1 : 0);
    return !fail();
  }

 private:
  friend class group_member;

  explicit state_writer(lock_group_writer* writer) : std::ostream(nullptr), output_(writer) {
    rdbuf(&output_);
    exceptions(badbit);
  }

  detail::state_output output_;
  bool is_kept_ = false;
};

// The stream from which `load` reads. It reaches end-of-file only at the end of a complete state,
// and throws errc::cancelled if the transfer ends earlier. Even if the exception is swallowed, as
// by `out << in.rdbuf()`, no view follows, and `load` is called again for the next donor. The load
// fails if an extraction has left the stream in a failed state before its end.
class state_reader : public std::istream {
 private:
  friend class group_member;

  explicit state_reader(lock_group_reader* reader) : std::istream(nullptr), input_(reader) {
    rdbuf(&input_);
    exceptions(badbit);
  }

  detail::state_input input_;
};

}  // namespace ringlock

#endif
#endif
