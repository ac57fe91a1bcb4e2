// group_transfer SOCKET MEGABYTES: runs one of the three members of a measured state transfer.
//
// The first two members print "ready" and exchange messages. The third loads the state, and all
// then print their figures as JSON. The state is generated and checked block by block, so that
// resident memory shows the library's share.
#include <liblock/group.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstring>
#include <iostream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr std::streamsize kBlockBytes = 1'000'000;
constexpr std::size_t kMessageBytes = 100;
constexpr std::string_view kLoaded = "loaded";

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

// Each block has the same pattern, after its own number.
class Blocks {
 public:
  Blocks() : bytes_(kBlockBytes, 0) {
    for (std::size_t at = 0; at < bytes_.size(); ++at) bytes_[at] = static_cast<char>(at % 251);
  }

  const std::string& operator[](std::uint64_t number) {
    std::memcpy(bytes_.data(), &number, sizeof number);
    return bytes_;
  }

 private:
  std::string bytes_;
};

class Participant {
 public:
  Participant(const char* socket, std::uint64_t blocks)
      : blocks_(blocks),
        member_("transfer", {.socket_path = socket,
                             .save = [this](ringlock::state_writer& out) { save(out); },
                             .load = [this](std::istream& in) { load(in); },
                             .view = [this](const auto& view) { on_view(view); },
                             .message = [this](const auto& message) { on_message(message); }}) {}

  [[noreturn]] void run() {
    const std::jthread sampler([this](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms))
        buffered_max_ = std::max(buffered_max_.load(), member_.buffered_bytes());
    });
    for (;;) {
      member_.wait_and_dispatch(1ms);
      if (members_ < 2 || is_joiner_ || is_sending_ || Clock::now() < sent_at_ + 1ms) continue;
      sent_at_ = Clock::now();
      is_sending_ =
          member_.try_send(std::string(kMessageBytes, 'x'), ringlock::guarantee::safe).has_value();
    }
  }

 private:
  // The state becomes large with the first message, so the second member enters quickly.
  std::uint64_t state_blocks() const { return messages_ == 0 ? 0 : blocks_; }

  void save(ringlock::state_writer& out) {
    is_donor_ = state_blocks() > 0;
    out << messages_ << '\n';
    saver_ = std::jthread([kept = out.keep(), count = state_blocks()] {
      Blocks blocks;
      for (std::uint64_t number = 0; number < count; ++number) *kept << blocks[number];
      kept->finish();
    });
  }

  void load(std::istream& in) {
    (in >> messages_).ignore();
    Blocks expected;
    std::string block(kBlockBytes, 0);
    for (std::uint64_t number = 0; number < state_blocks(); ++number) {
      if (!in.read(block.data(), kBlockBytes) || block != expected[number])
        throw std::runtime_error("block " + std::to_string(number) + " of the state is wrong");
    }
    if (in.peek() != EOF) throw std::runtime_error("the state is too long");
  }

  void on_view(const ringlock::group_view& view) {
    if (members_ == 0 && view.members.size() == 3) {
      is_joiner_ = true;
      member_.send(kLoaded);
    }
    members_ = view.members.size();
  }

  void on_message(const ringlock::group_message& message) {
    if (message.data == kLoaded) return report();
    if (++messages_ == 1) std::cout << "ready\n" << std::flush;
    if (message.number == 0) return;
    is_sending_ = false;
    if (members_ == 3) latencies_.push_back(seconds_since(sent_at_));
  }

  void report() const {
    const char* role = is_joiner_ ? "joiner" : is_donor_ ? "donor" : "other";
    std::cout << R"({"role": ")" << role << R"(", "seconds": )" << seconds_since(started_at_)
              << R"(, "messages": )" << messages_ << R"(, "buffered": )" << buffered_max_
              << R"(, "latencies": [)";
    for (std::size_t at = 0; at < latencies_.size(); ++at)
      std::cout << (at == 0 ? "" : ",") << latencies_[at];
    std::cout << "]}\n" << std::flush;
  }

  std::uint64_t blocks_;
  std::uint64_t messages_ = 0;  // This count is part of the state.
  std::size_t members_ = 0;
  bool is_joiner_ = false;
  bool is_donor_ = false;
  bool is_sending_ = false;
  Clock::time_point started_at_ = Clock::now();
  Clock::time_point sent_at_;
  std::vector<double> latencies_;
  std::atomic<std::size_t> buffered_max_ = 0;
  std::jthread saver_;
  ringlock::group_member member_;
};

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 3) throw std::runtime_error("expected the arguments SOCKET MEGABYTES");
  Participant(argv[1], std::stoull(argv[2])).run();
} catch (const std::exception& error) {
  std::cerr << "group_transfer: " << error.what() << '\n';
  return 1;
}
