#include "lockd/agent_link/link.h"

#include <algorithm>
#include <utility>

#include "base/address.h"
#include "base/check.h"
#include "base/fields.h"
#include "base/mutant.h"

namespace lockd {

namespace {

// As long as the plain text of a TLS record.
constexpr std::size_t kDataBytesMax = std::size_t{16} * 1024;
constexpr std::size_t kWhyBytesMax = 512;
constexpr std::size_t kContentBytesMax = kDataBytesMax + 64;

// A burst's buffer is not kept.
constexpr std::size_t kKeptBytesMax = std::size_t{256} * 1024;

constexpr base::Duration kUsualLease = std::chrono::seconds(2);
constexpr base::Duration kPeriodMin = std::chrono::milliseconds(10);

base::Duration period_of(base::Duration lease) {
  const base::Duration known = lease > base::Duration::zero() ? lease : kUsualLease;
  return std::max(known / Link::kLooksInLease, kPeriodMin);
}

// ---- Messages: their types are docs/internals/wire.md's ----

struct OpenChannel {
  static constexpr std::uint8_t kType = 2;
  ChannelId channel{};
  Claim by;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("channel", v.channel);
    io("by", v.by);
  }
};

struct ChannelData {
  static constexpr std::uint8_t kType = 3;
  ChannelId channel{};
  base::Bytes bytes;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("channel", v.channel);
    io.rest("bytes", v.bytes, kDataBytesMax);
  }
};

struct ChannelRoom {
  static constexpr std::uint8_t kType = 4;
  ChannelId channel{};
  std::uint32_t bytes = 0;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("channel", v.channel);
    io("bytes", v.bytes);
  }
};

template <std::uint8_t type>
struct ChannelEnd {
  static constexpr std::uint8_t kType = type;
  ChannelId channel{};

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("channel", v.channel);
  }
};
using ChannelGone = ChannelEnd<5>;  // Every process has closed the client's socket.
using ChannelBroken =
    ChannelEnd<6>;  // The agent has no use for it, and knows nothing of the client.
using ChannelClosed = ChannelEnd<7>;  // The node hangs up, after what it has sent.

struct SignOfLife {
  static constexpr std::uint8_t kType = 8;
  bool serves = false;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("serves", v.serves);
  }
};

struct NotLetIn {
  static constexpr std::uint8_t kType = 9;
  std::string why;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io.text("why", v.why, kWhyBytesMax);
  }
};

struct ListedAddress {
  // So the longest list fits into a message.
  static constexpr std::size_t kBytesMax = 254;
  std::string text;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io.text("address", v.text, kBytesMax);
  }
};

struct AddressList {
  static constexpr std::uint8_t kType = 10;
  std::vector<ListedAddress> addresses;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io.list("addresses", v.addresses, MemberAddresses::kMax);
  }
};

struct CertificateText {
  static constexpr std::uint8_t kType = 11;
  static constexpr std::size_t kBytesMax = 4096;
  std::string pem;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io.text("pem", v.pem, kBytesMax);
  }
};

template <typename Message>
constexpr std::uint8_t type_of() {
  if constexpr (std::is_same_v<Message, LinkHello>) {
    return 1;
  } else {
    return Message::kType;
  }
}

}  // namespace

template <typename Message>
void Link::say(const Message& message) {
  if (over_) return;
  const std::size_t begin = out_.size();
  base::ByteWriter(out_).u32(0);
  const std::size_t content = out_.size();
  out_.push_back(std::byte{type_of<Message>()});
  base::FieldWriter writer(out_, base::Counts::two_bytes);
  writer("", message);
  const std::size_t size = out_.size() - content;
  CHECK(size <= kContentBytesMax);
  for (std::size_t i = begin; i < content; ++i) {
    out_[i] = static_cast<std::byte>(size >> (8 * (i - begin)));
  }
  if (unsent().size() > kUnsentMax) end("the peer is not reading its data");
}

Link::Link(Side side, const LinkHello& hello, base::Duration now)
    : side_(side),
      own_(hello),
      serves_(hello.serves),
      period_(period_of(hello.lease)),
      look_at_(now + period_),
      cutter_(kContentBytesMax) {
  if (side_ == Side::agent) introduce();
}

void Link::introduce() {
  own_.serves = serves_;
  introduced_ = true;
  say(own_);
}

void Link::let_in() {
  CHECK(side_ == Side::node && greeted_ && !introduced_);
  introduce();
}

void Link::refuse(const std::string& why) {
  say(NotLetIn{why.substr(0, kWhyBytesMax)});
  end(why);
}

void Link::tell(const MemberAddresses& members) {
  CHECK(side_ == Side::node && introduced_);
  AddressList list;
  for (const std::string& address : members.addresses) {
    if (address.size() <= ListedAddress::kBytesMax) list.addresses.push_back({address});
  }
  if (!list.addresses.empty()) say(list);
}

void Link::tell(const RenewedCertificate& certificate) {
  CHECK(side_ == Side::node && introduced_);
  say(CertificateText{certificate.pem});
}

// ---- Bytes in ----

void Link::receive(base::Bytes bytes) {
  heard_ = true;
  cutter_.append(bytes);
}

std::optional<LinkEvent> Link::poll_event() {
  while (!over_) {
    const auto content = cutter_.next();
    if (!content) return refuse_bytes("invalid message length");
    if (!content->has_value()) return std::nullopt;
    if (auto event = take(**content)) return event;
  }
  if (channels_.empty()) return std::nullopt;
  // The end of a link proves nothing of the clients behind it: they may still rely on what they
  // hold [safety rule 71].
  const ChannelId channel = channels_.begin()->first;
  channels_.erase(channels_.begin());
  return ChannelEnded{channel,
                      MUTANT("agent_end_frees_locks") ? HangUp::closed_by_client : HangUp::broken};
}

std::optional<LinkEvent> Link::refuse_bytes(const char* why) {
  malformed_ = true;
  end(std::string("protocol error on the link: ") + why);
  return poll_event();
}

std::optional<LinkEvent> Link::refuse_old_peer(const std::string& program) {
  if (side_ == Side::node) {
    refuse("lockd-agent " + program +
           " is too old for this node; update the agent to version 0.11.0 or later");
  } else {
    end("lockd " + program +
        " is too old for this agent; update the node to version 0.11.0 or later");
  }
  return std::nullopt;
}

// Of the ends of channels.
template <typename Message>
std::optional<LinkEvent> Link::on(const Message& end) {
  channels_.erase(end.channel);
  constexpr bool gone = std::is_same_v<Message, ChannelGone>;
  return ChannelEnded{end.channel, gone ? HangUp::closed_by_client : HangUp::broken};
}

template <>
std::optional<LinkEvent> Link::on(const LinkHello& hello) {
  if (hello.version == 0) return refuse_bytes("version 0 is not valid");
  if (hello.version < kOldestLinkVersion && !MUTANT("old_link_not_recognised"))
    return refuse_old_peer(hello.program);
  if ((side_ == Side::agent) != (hello.node != base::NodeId{}))
    return refuse_bytes("a link must connect a node to an agent");
  if (!hello.instance.empty() && !base::is_agent_name(hello.instance))
    return refuse_bytes("the name of the instance is not valid");
  greeted_ = true;
  if (side_ == Side::agent) {
    serves_ = hello.serves;
    look_at_ -= std::exchange(period_, period_of(hello.lease)) - period_;
  }
  return hello;
}

template <>
std::optional<LinkEvent> Link::on(const OpenChannel& open) {
  if (base::value(open.channel) != base::value(last_channel_) + 1)
    return refuse_bytes("channels must be numbered consecutively from 1");
  if (channels_.size() >= kChannelsMax) return refuse_bytes("too many channels");
  last_channel_ = open.channel;
  channels_.try_emplace(open.channel);
  return ChannelOpened{open.channel, open.by};
}

template <>
std::optional<LinkEvent> Link::on(const ChannelData& data) {
  Channel& channel = channels_.at(data.channel);
  if (data.bytes.empty() || data.bytes.size() > channel.allowed)
    return refuse_bytes("channel data is empty or exceeds the flow-control window");
  channel.allowed -= data.bytes.size();
  return ChannelBytes{data.channel, data.bytes};
}

template <>
std::optional<LinkEvent> Link::on(const ChannelRoom& room) {
  Channel& channel = channels_.at(room.channel);
  if (room.bytes == 0 || room.bytes > kWindow - channel.room)
    return refuse_bytes("invalid flow-control window update");
  channel.room += room.bytes;
  if (!std::exchange(channel.waits, false)) return std::nullopt;
  return ChannelWritable{room.channel};
}

template <>
std::optional<LinkEvent> Link::on(const SignOfLife& sign) {
  if (side_ == Side::agent) serves_ = sign.serves;
  return std::nullopt;
}

template <>
std::optional<LinkEvent> Link::on(const NotLetIn& refusal) {
  end("the node refused this agent: " + refusal.why);
  return std::nullopt;
}

template <>
std::optional<LinkEvent> Link::on(const AddressList& list) {
  MemberAddresses members;
  for (const ListedAddress& address : list.addresses) {
    if (!base::parse_address(address.text)) return refuse_bytes("an address is not valid");
    members.addresses.push_back(address.text);
  }
  return members;
}

template <>
std::optional<LinkEvent> Link::on(const CertificateText& certificate) {
  return RenewedCertificate{certificate.pem};
}

template <typename Message>
std::optional<LinkEvent> Link::read(base::Bytes content) {
  base::FieldReader in(content, base::Counts::two_bytes);
  Message message;
  in("", message);
  if (!in.finish()) return refuse_bytes("a message is too short or too long");
  // Both ends can have done with a channel at once: what was under way then is for nobody.
  if constexpr (requires { message.channel; } && !std::is_same_v<Message, OpenChannel>) {
    if (message.channel == ChannelId{} || message.channel > last_channel_)
      return refuse_bytes("a message refers to a channel that was never opened");
    if (!channels_.contains(message.channel)) return std::nullopt;
  }
  return on(message);
}

std::optional<LinkEvent> Link::take(base::Bytes content) {
  const auto type = std::to_integer<std::uint8_t>(content.front());
  if (greeted_ == (type == type_of<LinkHello>())) {
    if (type != NotLetIn::kType) return refuse_bytes("LinkHello must be sent first, and only once");
  }
  const bool of_agent = side_ == Side::node;
  const base::Bytes fields = content.subspan(1);
  switch (type) {
    case type_of<LinkHello>():
      return read<LinkHello>(fields);
    case ChannelData::kType:
      return read<ChannelData>(fields);
    case ChannelRoom::kType:
      return read<ChannelRoom>(fields);
    case SignOfLife::kType:
      return read<SignOfLife>(fields);
    case OpenChannel::kType:
      if (of_agent) return read<OpenChannel>(fields);
      break;
    case ChannelGone::kType:
      if (of_agent) return read<ChannelGone>(fields);
      break;
    case ChannelBroken::kType:
      if (of_agent) return read<ChannelBroken>(fields);
      break;
    case ChannelClosed::kType:
      if (!of_agent) return read<ChannelClosed>(fields);
      break;
    case NotLetIn::kType:
      if (!of_agent) return read<NotLetIn>(fields);
      break;
    case AddressList::kType:
      if (!of_agent) return read<AddressList>(fields);
      break;
    case CertificateText::kType:
      if (!of_agent) return read<CertificateText>(fields);
      break;
    default:
      break;
  }
  return refuse_bytes("unexpected message type");
}

// ---- Channels ----

ChannelId Link::open(const Claim& by) {
  CHECK(side_ == Side::agent && greeted_);
  last_channel_ = ChannelId{base::value(last_channel_) + 1};
  channels_.try_emplace(last_channel_);
  say(OpenChannel{last_channel_, by});
  return last_channel_;
}

Link::Channel* Link::find(ChannelId channel) {
  const auto found = channels_.find(channel);
  return found == channels_.end() || over_ ? nullptr : &found->second;
}

std::size_t Link::write(ChannelId id, base::Bytes bytes) {
  std::size_t taken = 0;
  while (Channel* channel = find(id)) {
    const std::size_t part = std::min({bytes.size() - taken, channel->room, kDataBytesMax});
    if (part == 0) {
      channel->waits = taken < bytes.size();
      break;
    }
    channel->room -= part;
    say(ChannelData{id, bytes.subspan(taken, part)});
    taken += part;
  }
  return taken;
}

// Told when it is worth a message.
void Link::make_room(ChannelId id, std::size_t bytes) {
  Channel* channel = find(id);
  if (channel == nullptr) return;
  channel->gone_on += bytes;
  CHECK(channel->allowed + channel->gone_on <= kWindow);
  if (channel->gone_on < kWindow / 2) return;
  channel->allowed += channel->gone_on;
  say(ChannelRoom{id, static_cast<std::uint32_t>(std::exchange(channel->gone_on, 0))});
}

void Link::hang_up(ChannelId id, HangUp how) {
  if (find(id) == nullptr) return;
  channels_.erase(id);
  if (side_ == Side::node) {
    say(ChannelClosed{id});
  } else if (how == HangUp::closed_by_client) {
    say(ChannelGone{id});
  } else {
    say(ChannelBroken{id});
  }
}

// ---- Bytes out, and time ----

void Link::sent(std::size_t bytes) {
  CHECK(bytes <= out_.size() - sent_);
  sent_ += bytes;
  if (sent_ == out_.size()) {
    if (out_.capacity() > kKeptBytesMax) base::Buffer().swap(out_);
    out_.clear();
    sent_ = 0;
  } else if (sent_ > out_.size() / 2) {
    out_.erase(out_.begin(), out_.begin() + static_cast<std::ptrdiff_t>(sent_));
    sent_ = 0;
  }
}

// Counts looks, and no time: this end may be the one that stood still, and reads what has come
// meanwhile before it looks again.
void Link::handle_timeout(base::Duration now) {
  if (now < look_at_ || over_) return;
  look_at_ = now + period_;
  quiet_looks_ = std::exchange(heard_, false) ? 0 : quiet_looks_ + 1;
  const bool urgent = side_ == Side::agent && greeted_;
  silent_ = quiet_looks_ >= (urgent ? kQuietLooksOfNode : kLooksInLease);
  if (silent_) return end("the peer is not responding");
  if (introduced_) say(SignOfLife{side_ == Side::node && serves_});
}

void Link::end(std::string why) {
  if (!over_) over_ = std::move(why);
}

}  // namespace lockd
