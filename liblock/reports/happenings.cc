#include "liblock/reports/happenings.h"

#include <algorithm>
#include <utility>

#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

namespace protocol = liblock::protocol;

// "node 1", "nodes 1, 2 and 3".
std::string nodes_in_words(const std::vector<protocol::NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (i > 0) text += i + 1 == nodes.size() ? " and " : ", ";
    text += std::to_string(value(nodes[i]));
  }
  return text;
}

std::string with_capital(std::string text) {
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z') text[0] = static_cast<char>(text[0] - 32);
  return text;
}

std::string program_of(const protocol::SessionWatched& news) {
  const std::string command = news.command.empty() ? "A program" : printable(news.command);
  return value(news.node) == 0 ? command : command + " on node " + std::to_string(value(news.node));
}

using Told = std::optional<Happening>;

struct Words {
  Told operator()(const protocol::WatchGap& gap) const {
    if (gap.resync) return std::nullopt;
    return Happening{
        0, 0, Weight::news,
        std::to_string(gap.lost) + " events were dropped because they arrived too quickly"};
  }

  Told operator()(const protocol::DeadlockWatched& news) const {
    std::string text = "A deadlock was resolved";
    if (!news.steps.empty()) {
      const protocol::DeadlockStep& step = news.steps.front();
      text += ": " + (step.waits.command.empty() ? "a program" : printable(step.waits.command)) +
              " on node " + std::to_string(value(step.waits.node)) + " did not get " +
              printable(step.resource);
    }
    return Happening{0, news.second, Weight::trouble, text};
  }

  Told operator()(const protocol::SessionWatched& news) const {
    using Change = protocol::SessionChange;
    if (news.change == Change::expired) {
      return Happening{0, news.second, Weight::trouble, program_of(news) + " lost its locks"};
    }
    if (news.change == Change::orphaned) {
      return Happening{0, news.second, Weight::trouble,
                       program_of(news) + " is disconnected; its locks expire with its lease"};
    }
    if (news.change == Change::resumed) {
      return Happening{0, news.second, Weight::news,
                       program_of(news) + " has reconnected and kept its locks"};
    }
    return std::nullopt;
  }

  // Who leaves is told with the transitional configuration, who comes with the regular one.
  Told operator()(const protocol::ConfigurationWatched& news) const {
    const std::vector<protocol::NodeId>& who = news.transitional ? news.left : news.joined;
    if (who.empty()) return std::nullopt;
    return Happening{
        0, news.second, news.transitional ? Weight::trouble : Weight::news,
        with_capital(nodes_in_words(who)) +
            (news.transitional ? " left the ring. Remaining: " : " joined the ring. Members: ") +
            nodes_in_words(news.members)};
  }

  Told operator()(const protocol::QuorumWatched& news) const {
    if (news.primary) return Happening{0, news.second, Weight::news, "Locks are granted here"};
    if (news.votes >= news.quorum)
      return Happening{0, news.second, Weight::trouble,
                       "No locks are granted here until the new ring is active"};
    return Happening{0, news.second, Weight::trouble,
                     "No locks are granted here: " + std::to_string(news.votes) +
                         " votes are present, and " + std::to_string(news.quorum) + " are needed"};
  }

  Told operator()(const auto&) const { return std::nullopt; }
};

}  // namespace

std::optional<Happening> happening_of(const protocol::Response& news) {
  return std::visit(Words{}, news);
}

const std::vector<std::string>& happening_types() {
  static const std::vector<std::string> types = {"deadlock", "session", "configuration", "quorum"};
  return types;
}

void Happenings::add(Happening happening) {
  const std::lock_guard lock(mutex_);
  happening.number = ++last_;
  kept_.push_back(std::move(happening));
  if (kept_.size() > kKept) kept_.pop_front();
}

std::vector<Happening> Happenings::after(std::uint64_t number) const {
  const std::lock_guard lock(mutex_);
  const auto first = std::ranges::upper_bound(kept_, number, {}, &Happening::number);
  return {first, kept_.end()};
}

}  // namespace liblock::reports
