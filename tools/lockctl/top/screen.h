// Renders `lockctl top` as lines of text: the cluster's state, the holders and waiters of locks,
// and recent events. It is independent of the terminal.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "liblock/reports/happenings.h"
#include "liblock/reports/lists.h"
#include "liblock/reports/members.h"
#include "liblock/reports/showing.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

struct TopView {
  std::string silence;  // Why the daemon does not answer, or empty if it does.
  protocol::Status status;
  std::string why_not_ready;  // Empty if locks are being granted.
  std::vector<protocol::Member> members;
  protocol::Names names;
  std::size_t found = 0;  // The number of locks that match `choice`.
  std::size_t first = 0;  // The index of the first lock shown.
  std::vector<Showing> locks;
  std::vector<Happening> happenings;  // Oldest first.
  LockChoice choice;
  bool searching = false;  // Keystrokes go to the search field.
};

struct Line {
  enum class Look { plain, title, bold, alarm, quiet };
  std::string text;
  Look look = Look::plain;
};

// Returns how many locks fit on the screen.
std::size_t room_for_locks(std::size_t height);

// Returns at most `height` lines. The caller truncates lines that are too wide.
std::vector<Line> lines_of(const TopView& view, std::size_t height);

}  // namespace tools::lockctl
