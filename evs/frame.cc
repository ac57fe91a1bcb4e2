#include "evs/frame.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "evs/config.h"

namespace evs {

namespace {

constexpr std::uint8_t kServiceBits = 3;
constexpr std::uint8_t kFirst = 4;
constexpr std::uint8_t kLast = 8;
constexpr std::size_t kFrameBytesMax = 0xffff;

// What is left of a packet is not worth cutting a message for if it is less than this: the frame's
// header and the second packet that the message would stand or fall with cost more.
constexpr std::size_t kFirstPieceBytesMin = 64;

// While more than so many packets wait, each is filled to its last byte all the same. The kernel
// takes datagrams of one size as one bundle, at a fraction of the cost.
constexpr std::size_t kBundledPackets = 4;

// Room that is made for a message before its length is known. A wrong guess costs no more.
constexpr std::size_t kGuessBytesMax = std::size_t{64} * 1024 + 256;

// Reads on while frames are whole messages.
FrameRow read_row(base::ByteReader& in) {
  base::ByteReader ahead = in;
  std::size_t bytes = 0;
  std::uint32_t count = 0;
  while ((ahead.u8() & ~kServiceBits) == (kFirst | kLast)) {
    ahead.bytes16();
    if (ahead.failed()) break;
    bytes = in.left() - ahead.left();
    ++count;
  }
  return {in.bytes(bytes), count};
}

}  // namespace

bool SendQueue::push(Service service, Buffer&& payload) {
  // An empty message takes room too, or the queue would have no bound.
  const std::size_t cost = payload.size() + kFrameHeaderBytes;
  if (cost > free()) return false;
  bytes_ += cost;
  messages_.push_back({service, std::move(payload)});
  return true;
}

PackedPayload SendQueue::pack(std::size_t bytes_max) {
  CHECK(!messages_.empty() && bytes_max > kFrameHeaderBytes);
  PackedPayload packed;
  packed.safe = messages_.front().service == Service::safe;
  packed.payload.reserve(std::min(bytes_max, bytes_));
  base::ByteWriter out(packed.payload);
  const bool fills = bytes_ > kBundledPackets * bytes_max;
  while (!messages_.empty()) {
    Waiting& message = messages_.front();
    if ((message.service == Service::safe) != packed.safe) break;
    if (packed.payload.size() + kFrameHeaderBytes >= bytes_max) break;
    const std::size_t left = message.payload.size() - message.packed;
    const std::size_t room = bytes_max - packed.payload.size() - kFrameHeaderBytes;
    std::size_t taken = std::min({left, room, kFrameBytesMax});
    // No frame would fit behind it, so its own end becomes one.
    if (fills && taken < room && room - taken <= kFrameHeaderBytes && taken > kFrameHeaderBytes) {
      taken -= kFrameHeaderBytes;
    }
    const bool last = taken == left;
    const bool begins = message.packed == 0;
    const bool is_scrap = begins && !last && taken < kFirstPieceBytesMin && !packed.payload.empty();
    if (is_scrap && !fills) break;
    auto flags = static_cast<std::uint8_t>(message.service);
    if (begins) flags |= kFirst;
    if (last) flags |= kLast;
    out.u8(flags);
    out.bytes16(base::Bytes(message.payload).subspan(message.packed, taken));
    message.packed += taken;
    if (!last) continue;
    ++packed.messages_ended;
    bytes_ -= message.payload.size() + kFrameHeaderBytes;
    messages_.pop_front();
  }
  return packed;
}

void SendQueue::restart_message() {
  if (!messages_.empty()) messages_.front().packed = 0;
}

void SendQueue::clear() {
  messages_.clear();
  bytes_ = 0;
}

Service FrameRow::take(Buffer& payload) {
  CHECK(count_ > 0);
  --count_;
  base::ByteReader in(base::Bytes(frames_).subspan(taken_bytes_));
  const auto service = Service{static_cast<std::uint8_t>(in.u8() & kServiceBits)};
  const base::Bytes message = in.bytes16();
  payload.assign(message.begin(), message.end());
  taken_bytes_ += static_cast<std::uint32_t>(kFrameHeaderBytes + message.size());
  return service;
}

std::optional<std::vector<Reassembled>> Reassembly::take(base::Bytes payload) {
  std::vector<Reassembled> ended;
  base::ByteReader in(payload);
  while (in.left() > 0) {
    const std::uint8_t flags = in.u8();
    const base::Bytes piece = in.bytes16();
    const bool first = (flags & kFirst) != 0;
    // A first frame while a message is open, or a later one while none is: the sender is not one of
    // ours.
    if (in.failed() || (flags & ~(kServiceBits | kFirst | kLast)) != 0 || first == open_ ||
        partial_.size() + piece.size() > kMessageBytesMax) {
      partial_.clear();
      open_ = false;
      return std::nullopt;
    }
    const bool last = (flags & kLast) != 0;
    const auto service = Service{static_cast<std::uint8_t>(flags & kServiceBits)};
    if (first && last) {
      ended.push_back({service, Buffer(piece.begin(), piece.end()), read_row(in)});
      continue;
    }
    if (first) partial_.reserve(std::max(piece.size(), bytes_before_));
    partial_.insert(partial_.end(), piece.begin(), piece.end());
    open_ = true;
    if (!last) continue;
    bytes_before_ = std::min(partial_.size(), kGuessBytesMax);
    ended.push_back({service, std::move(partial_), read_row(in)});
    partial_.clear();
    open_ = false;
  }
  return ended;
}

}  // namespace evs
