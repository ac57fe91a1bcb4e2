#include "tools/lockctl/common/shared_options.h"

#include <charconv>

#include "base/ids.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"
#include "tools/lockctl/common/help.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

std::string checked_name(const std::string& text) {
  const auto answer = check_name(text);
  return answer ? std::string() : answer.error();
}

std::string checked_lockspace(const std::string& text) {
  if (text.empty() || text.size() > 64 || !check_name(text)) {
    return "a lockspace name must be 1 to 64 bytes of printable text";
  }
  return {};
}

std::uint32_t node_id_of(const std::string& text) {
  std::uint32_t id = 0;
  return CLI::detail::lexical_cast(text, id) ? id : 0;
}

std::string checked_node(const std::string& text) {
  const bool is_name =
      base::is_node_name(text) && text.find_first_not_of("-0123456789") != text.npos;
  return is_name || node_id_of(text) != 0
             ? ""
             : "expected a node id from 1 to 4294967295, or a node name";
}

std::string checked_group(const std::string& text) {
  if (text.empty() || text.size() > 32 || !check_name(text)) {
    return "a group name must be 1 to 32 bytes of printable text";
  }
  return {};
}

std::string checked_duration(const std::string& text) {
  const auto duration = parse_duration(text);
  return duration ? std::string() : duration.error();
}

std::optional<base::Duration> duration_of(const std::string& text) {
  if (text.empty()) return std::nullopt;
  return *parse_duration(text);
}

std::optional<std::uint64_t> number_of(const std::string& text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return number;
}

CLI::Option* add_range(CLI::App& verb, base::Range& range, const std::string& help) {
  const CLI::callback_t read = [&range](const CLI::results_t& words) {
    const auto parsed = parse_range(words.back());
    if (!parsed) throw CLI::ValidationError("--range", parsed.error());
    range = *parsed;
    return true;
  };
  return verb.add_option("--range", read, help)->type_name(kRangeTypeName);
}

void add_change_terms(CLI::App& verb, bool& dry_run, std::uint32_t& from, std::string& wait) {
  verb.add_flag("-n,--dry-run", dry_run, "Show what would happen without changing anything");
  verb.add_option("--from", from,
                  "Apply the change only if the membership still has this version, which \"lockctl "
                  "members\" shows")
      ->type_name("VERSION")
      ->check(CLI::PositiveNumber);
  verb.add_option("-w,--wait", wait,
                  "Wait up to this long for the change to complete (default: 60s)")
      ->type_name("TIME")
      ->check(checked_duration);
}

namespace {

std::string checked_mode(const std::string& text) {
  return base::mode_of(text) ? std::string() : "the mode must be one of NL CR CW PR PW EX";
}

// Other programs wait without end for -1 seconds.
std::string checked_wait(const std::string& text) {
  const std::string answer = checked_duration(text);
  return text.starts_with("-1") ? answer + ". To wait indefinitely, omit --wait" : answer;
}

std::string checked_lease(const std::string& text) {
  constexpr base::Duration kLeaseMax = std::chrono::minutes(10);
  const auto lease = parse_duration(text);
  if (text.starts_with('-') || (lease && *lease > kLeaseMax))
    return "a lease must be between 0 and 10m; use for example 30s, or 0 for the node's lease";
  return checked_duration(text);
}

}  // namespace

void add_lease(CLI::App& verb, std::string& lease, const std::string& usual) {
  verb.add_option("--lease", lease,
                  "Keep the lock through outages of up to this time minus 3s. Others wait this "
                  "long if the machine fails. 0 selects the node's lease (default: " +
                      usual + ")")
      ->type_name("D")
      ->check(checked_lease);
}

LeaseOption job_lease_of(const std::string& text) {
  return {duration_of(text).value_or(kJobLease), text.empty()};
}

void RequestOptions::add_to(CLI::App& verb) {
  auto* shared = verb.add_flag("-s,--shared", shared_, "Request a shared lock (mode PR)");
  auto* exclusive =
      verb.add_flag("-x,--exclusive", exclusive_, "Request an exclusive lock (mode EX)");
  auto* mode = verb.add_option("-m,--mode", mode_, "NL, CR, CW, PR, PW or EX");
  mode->type_name("MODE")->check(checked_mode, "{NL,CR,CW,PR,PW,EX}");
  exclusive->excludes(shared)->excludes(mode);
  shared->excludes(mode);
  add_wait_to(verb);
}

void RequestOptions::add_wait_to(CLI::App& verb) {
  auto* no_wait =
      verb.add_flag("-n,--try", no_wait_, "Fail instead of waiting if the lock is busy");
  verb.add_option("-w,--wait", wait_, "Wait at most this long, e.g. 500ms, 5s, 2m")
      ->type_name("D")
      ->check(checked_wait)
      ->excludes(no_wait);
}

std::optional<base::LockMode> RequestOptions::mode() const {
  if (shared_) return base::LockMode::pr;
  if (exclusive_) return base::LockMode::ex;
  return base::mode_of(mode_);
}

std::optional<base::Duration> RequestOptions::wait() const {
  return no_wait_ ? base::Duration(0) : duration_of(wait_);
}

}  // namespace tools::lockctl
