#include "tools/lockctl/setup/corosync_file.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace tools::lockctl {
namespace {

constexpr std::size_t kSettingsMax = 4096;
constexpr std::size_t kSectionBytesMax = 255;  // As corosync has it.

std::string_view trimmed(std::string_view text) {
  constexpr std::string_view kBlanks = " \t";
  const std::size_t begin = text.find_first_not_of(kBlanks);
  if (begin == std::string_view::npos) return {};
  return text.substr(begin, text.find_last_not_of(kBlanks) - begin + 1);
}

// Editors and web pages put in more than people see.
void make_plain(std::string& text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  constexpr std::string_view kHardSpace = "\xc2\xa0";
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  for (std::size_t at = 0; (at = text.find(kHardSpace, at)) != std::string::npos;)
    text.replace(at, kHardSpace.size(), " ");
  for (std::size_t at = 0; (at = text.find('\r', at)) != std::string::npos;) {
    const bool windows = at + 1 < text.size() && text[at + 1] == '\n';
    text.replace(at, windows ? 2 : 1, "\n");
  }
}

// Line by line, as corosync reads it.
class SettingsReader {
 public:
  base::Result<CorosyncSettings, std::string> read(std::string_view text) {
    while (!text.empty()) {
      const std::size_t end = std::min(text.find('\n'), text.size());
      ++line_;
      if (auto read = read_line(trimmed(text.substr(0, end))); !read)
        return base::error(read.error());
      text.remove_prefix(std::min(end + 1, text.size()));
    }
    if (!open_.empty()) return wrong_in(open_.back().line, "this section has no closing }");
    return std::move(settings_);
  }

 private:
  struct Open {
    std::string section;
    std::size_t part;
    std::size_t line;
  };

  static bool is_comment(std::string_view text) { return text.empty() || text.front() == '#'; }

  base::Result<void, std::string> read_line(std::string_view line) {
    if (is_comment(line)) return {};
    const std::size_t mark = line.find_first_of(":{}");
    const std::string_view name = trimmed(line.substr(0, mark));
    const std::string_view rest =
        mark == std::string_view::npos ? "" : trimmed(line.substr(mark + 1));
    const bool ends = mark == 0 && line.front() == '}';
    if (!ends && (name.empty() || mark == std::string_view::npos || line[mark] == '}')) {
      return wrong_in(line_,
                      "expected a section like \"totem {\", a setting like \"version: 2\", "
                      "or \"}\"; is this a corosync.conf?");
    }
    if (line[mark] == ':') {
      if (settings_.size() == kSettingsMax)
        return wrong_in(line_, "this file has more than 4096 settings; is it a corosync.conf?");
      const Open& in = open_.empty() ? top_ : open_.back();
      settings_.push_back({in.section, in.part, std::string(name), std::string(rest), line_});
      return {};
    }
    if (!is_comment(rest)) {
      return wrong_in(
          line_, std::string("the text after \"") + line[mark] + "\" must be on a line of its own");
    }
    if (!ends) {
      std::string section = open_.empty() ? "" : open_.back().section + ".";
      section += name;
      if (section.size() > kSectionBytesMax)
        return wrong_in(line_, "the sections are nested too deeply");
      open_.push_back({std::move(section), ++parts_, line_});
    } else if (open_.empty()) {
      return wrong_in(line_, "this } does not close any section");
    } else {
      open_.pop_back();
    }
    return {};
  }

  CorosyncSettings settings_;
  std::vector<Open> open_;
  const Open top_{"", 0, 0};
  std::size_t parts_ = 0;
  std::size_t line_ = 0;
};

}  // namespace

base::Result<CorosyncSettings, std::string> read_corosync(std::string text) {
  if (text.find('\0') != std::string::npos) {
    return base::error(
        std::string("it is not plain text; if it was saved as UTF-16, save it as UTF-8"));
  }
  make_plain(text);
  auto settings = SettingsReader().read(text);
  if (!settings) return settings;
  const auto known = [](const CorosyncSetting& setting) {
    return setting.section.starts_with("totem") || setting.section.starts_with("nodelist");
  };
  if (std::ranges::none_of(*settings, known)) {
    return base::error(
        std::string("it is not a corosync.conf, because it has no \"totem\" section. The usual "
                    "path is /etc/corosync/corosync.conf"));
  }
  return settings;
}

std::unexpected<std::string> wrong_in(std::size_t line, const std::string& what) {
  return base::error("line " + std::to_string(line) + ": " + what);
}

}  // namespace tools::lockctl
