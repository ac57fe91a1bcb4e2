// Feeds one end of an agent link. The first byte selects the end and the size of each read.
#include <set>

#include "lockd/agent_link/link.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::agent_link {

namespace {

using lockd::Link;

// Echoes the data of each channel, and checks the order of the events.
class End {
 public:
  explicit End(Link::Side side) : side_(side), link_(side, {lockd::kLinkVersion, "fuzz"}, now_) {}

  void receive(base::Bytes bytes) {
    link_.receive(bytes);
    drain();
    link_.sent(link_.unsent().size());
    now_ += std::chrono::milliseconds(20);
    if (link_.next_timeout() <= now_) link_.handle_timeout(now_);
    drain();
  }

  void close() {
    link_.end("the input has ended");
    drain();
    require(open_.empty(), "every channel ends with its link");
  }

 private:
  void drain() {
    while (const auto event = link_.poll_event())
      std::visit([this](const auto& one) { on(one); }, *event);
  }

  void on(const lockd::LinkHello&) {
    require(!std::exchange(is_greeted_, true), "there is only one hello");
    if (side_ == Link::Side::node) return link_.let_in();
    open_ = {link_.open({}), link_.open({})};
  }
  void on(const lockd::ChannelOpened& event) {
    require(is_greeted_ && side_ == Link::Side::node, "only an admitted agent opens channels");
    require(open_.insert(event.channel).second, "a channel is opened once");
  }
  void on(const lockd::ChannelBytes& event) {
    require(open_.contains(event.channel), "data belongs to an open channel");
    link_.write(event.channel, event.bytes);
    link_.make_room(event.channel, event.bytes.size());
  }
  void on(const lockd::ChannelWritable& event) {
    require(open_.contains(event.channel), "only an open channel becomes writable");
  }
  void on(const lockd::ChannelEnded& event) {
    require(open_.erase(event.channel) == 1, "only an open channel ends");
  }
  void on(const auto&) const {
    require(side_ == Link::Side::agent, "only a node sends members and certificates");
  }

  Link::Side side_;
  base::Duration now_ = std::chrono::hours(1);
  Link link_;
  bool is_greeted_ = false;
  std::set<lockd::ChannelId> open_;
};

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  const std::uint8_t choice = input.u8();
  End end(choice % 2 == 0 ? Link::Side::node : Link::Side::agent);
  while (!input.empty()) end.receive(input.bytes(1 + choice / 2U));
  end.close();
}

}  // namespace fuzz::agent_link
