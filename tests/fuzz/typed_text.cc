// Parses the short texts that people type, and the names of counters that a daemon reports.
#include "base/address.h"
#include "base/lock_flags.h"
#include "evs/net/address.h"
#include "liblock/api/defaults.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "liblock/reports/narrow_paths.h"
#include "liblock/reports/value.h"
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/complete_cursor.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace fuzz::typed_text {

namespace {

using namespace liblock::reports;

void check_names_and_values(std::string_view text) {
  require(is_readable(printable(text)) && is_readable(printable_message(text)),
          "escaped text is safe to print");
  require(!check_name(text) || is_readable(text), "a valid name is readable");
  require(parse_bytes(format_bytes(text), text.size()) == std::string(text),
          "bytes survive a round trip");
  if (const auto value = parse_value(text))
    require(parse_value(format_value(*value)) == value, "a value survives a round trip");
  base::mode_of(text);
}

void check_addresses(std::string_view text) {
  if (const auto address = base::parse_address(text))
    require(base::parse_address(to_string(*address)) == address,
            "an address survives a round trip");
  if (const auto address = evs::net::Address::parse(text))
    require(evs::net::Address::parse(address->to_string()) == address,
            "an IP address survives a round trip");
  tools::lockctl::host_of(std::string(text));
  if (const auto paths = liblock::socket_paths(std::string(text).c_str()))
    require(paths->size() <= liblock::kSocketsMax, "the list of sockets is within the limit");
}

void check_shell_quoting(std::string_view text) {
  tools::lockctl::read_bash_word(text, "=:");
  if (!is_readable(text)) return;
  if (const auto quoted = tools::lockctl::bash_word_of(text, '\0')) {
    const auto word = tools::lockctl::read_bash_word(*quoted, "");
    require(word.text == text && !word.expands, "a quoted word is read literally");
  }
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = view_of(bytes_of(data, size));
  check_names_and_values(text);
  check_addresses(text);
  check_shell_quoting(text);
  if (const auto duration = parse_duration(text)) {
    require(duration->count() >= 0 && *duration <= std::chrono::days(365),
            "a duration is between zero and a year");
    require(parse_duration(std::to_string(duration->count()) + "ns") == duration,
            "a duration survives a round trip");
  }
  const Counters counters = {{std::string(text), 1}};
  in_words(narrow_paths_of(counters));
  in_words(broken_links_of(counters));
}

}  // namespace fuzz::typed_text
