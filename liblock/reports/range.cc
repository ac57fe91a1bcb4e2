#include "liblock/reports/range.h"

#include <charconv>
#include <optional>

namespace liblock::reports {
namespace {

std::optional<std::uint64_t> parse_offset(std::string_view text) {
  const bool is_hexadecimal = text.starts_with("0x");
  if (is_hexadecimal) text.remove_prefix(2);
  std::uint64_t offset = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, offset, is_hexadecimal ? 16 : 10);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return offset;
}

}  // namespace

base::Result<base::Range, std::string> parse_range(std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::string_view rest = colon == text.npos ? "" : text.substr(colon + 1);
  const auto start = parse_offset(text.substr(0, colon));
  const auto end = rest.empty() ? base::Range::kEnd : parse_offset(rest);
  if (colon == text.npos || !start || !end) {
    return base::error(std::string(
        "expected START:END with whole numbers below 2^64, such as 0:4096, or 4096: for the rest"));
  }
  const base::Range range{*start, *end};
  if (range.valid()) return range;
  return base::error(std::string("the range is ") + (*start == *end ? "empty" : "reversed") +
                     "; END is excluded, so it must be greater than START");
}

std::string format_range(const base::Range& range) {
  return std::to_string(range.start) + ":" +
         (range.end == base::Range::kEnd ? "" : std::to_string(range.end));
}

}  // namespace liblock::reports
