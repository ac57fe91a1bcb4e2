#include "tools/lockctl/top/top.h"

#define NCURSES_NOMACROS  // They would change other files of a jumbo build.
#include <curses.h>
#include <unistd.h>

#include <algorithm>
#include <clocale>
#include <cstdio>
#include <thread>
#include <utility>

#include "liblock/reports/cached.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/top/screen.h"

namespace tools::lockctl {
namespace {

constexpr int kPeriodMs = 1000;
constexpr int kAnswerMs = 2000;
constexpr std::size_t kPlainHeight = 40;
constexpr std::size_t kSearchBytesMax = 64;
constexpr int kEscape = 27;

// What the daemon says now.
class Look {
 public:
  Look(std::string socket, const std::string& lockspace) : socket_(std::move(socket)) {
    view.choice.lockspace = lockspace;
  }

  void refresh(std::size_t height) {
    view.silence.clear();
    if (const auto seen = look(height); !seen) view.silence = seen.error().message;
    view.happenings = happenings.after(0);
  }

  TopView view;
  Happenings happenings;

 private:
  base::Result<void, Failure> look(std::size_t height) {
    auto query = Query::connect(socket_, kAnswerMs);
    if (!query) return base::error(query.error());
    auto status = query->status();
    if (!status) return base::error(status.error());
    auto members = query->members();
    if (!members) return base::error(members.error());
    view.status = std::move(*status);
    view.members = std::move(members->members);
    view.names = members->names.value_or(protocol::Names{});
    const auto why_not = await_ready({}, socket_);
    view.why_not_ready = why_not ? why_not->message : "";

    const auto list = list_.get_costly([&] { return query->list("", ""); });
    if (!*list) return base::error(list->error());
    const auto page_from = [&](std::size_t first) {
      view.first = first;
      return query->page(**list, view.choice, first, room_for_locks(height));
    };
    auto page = page_from(view.first);
    if (page && view.first >= page->found) page = page_from(0);  // There are fewer by now.
    if (!page) return base::error(page.error());
    view.found = page->found;
    view.locks = std::move(page->locks);
    return {};
  }

  std::string socket_;
  Cached<base::Result<LockList, Failure>> list_;
};

// The terminal as curses has it, and as it was before at the end.
class FullScreen {
 public:
  FullScreen() {
    std::setlocale(LC_ALL, "");
    initscr();
    cbreak();
    noecho();
    keypad(stdscr, TRUE);
    set_escdelay(25);
    curs_set(0);
    timeout(kPeriodMs);
    if (has_colors()) {
      start_color();
      use_default_colors();
      init_pair(kAlarm, COLOR_RED, -1);
    }
  }
  ~FullScreen() { endwin(); }
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;

  static std::size_t height() { return static_cast<std::size_t>(std::max(1, getmaxy(stdscr))); }

  static void draw(const std::vector<Line>& lines) {
    erase();
    for (std::size_t i = 0; i < lines.size(); ++i) {
      const attr_t look = look_of(lines[i].look);
      attr_on(look, nullptr);
      mvaddnstr(static_cast<int>(i), 0, lines[i].text.c_str(), getmaxx(stdscr));
      attr_off(look, nullptr);
    }
    refresh();
  }

 private:
  static constexpr short kAlarm = 1;

  static attr_t look_of(Line::Look look) {
    switch (look) {
      case Line::Look::title:
        return A_REVERSE;
      case Line::Look::bold:
        return A_BOLD;
      case Line::Look::alarm:
        return A_BOLD | static_cast<attr_t>(COLOR_PAIR(kAlarm));
      case Line::Look::quiet:
        return A_DIM;
      case Line::Look::plain:
        break;
    }
    return A_NORMAL;
  }
};

void search(TopView& view, int key) {
  std::string& text = view.choice.search;
  if (key == '\n' || key == KEY_ENTER || key == kEscape) {
    if (key == kEscape) text.clear();
    view.searching = false;
  } else if (key == KEY_BACKSPACE || key == 127 || key == '\b') {
    if (!text.empty()) text.pop_back();
  } else if (key >= ' ' && key < 256 && text.size() < kSearchBytesMax) {
    text += static_cast<char>(key);
  }
  view.first = 0;
}

// False if it is to end.
bool handle(TopView& view, int key, std::size_t page) {
  if (view.searching) {
    if (key != ERR) search(view, key);
    return true;
  }
  const std::size_t back = std::min(view.first, page);
  switch (key) {
    case 'q':
      return false;
    case '/':
      view.searching = true;
      break;
    case 's':
      view.choice.order = static_cast<LockOrder>((static_cast<int>(view.choice.order) + 1) % 3);
      view.first = 0;
      break;
    case KEY_DOWN:
    case KEY_NPAGE:
    case ' ':
      if (view.first + page < view.found) view.first += page;
      break;
    case KEY_UP:
    case KEY_PPAGE:
    case 'b':
      view.first -= back;
      break;
    case KEY_HOME:
      view.first = 0;
      break;
    default:
      break;
  }
  return true;
}

}  // namespace

base::Result<void, Failure> top(const std::string& socket, const std::string& lockspace) {
  // The listener lives as long as the process, and so does what it writes into.
  static Look look(socket, lockspace);
  if (isatty(STDOUT_FILENO) == 0 || isatty(STDIN_FILENO) == 0) {
    look.refresh(kPlainHeight);
    if (!look.view.silence.empty()) return base::error(Failure{kUnavailable, look.view.silence});
    std::vector<Line> lines = lines_of(look.view, kPlainHeight);
    lines.pop_back();    // The keys.
    bool empty = false;  // On a screen the parts have their places; here one line is between them.
    for (const Line& line : lines) {
      if (!empty || !line.text.empty()) std::printf("%s\n", line.text.c_str());
      empty = line.text.empty();
    }
    return {};
  }
  std::thread([socket] { Query::follow(socket, look.happenings); }).detach();
  const FullScreen terminal;
  do {
    look.refresh(FullScreen::height());
    FullScreen::draw(lines_of(look.view, FullScreen::height()));
  } while (handle(look.view, getch(), room_for_locks(FullScreen::height())));
  return {};
}

}  // namespace tools::lockctl
