#include "lockd/web/daemon_view.h"

#include <algorithm>
#include <ctime>
#include <utility>
#include <vector>

#include "liblock/reports/blocking.h"
#include "liblock/reports/query.h"
#include "lockd/web/lock_ages.h"

namespace lockd::web {
namespace {

using liblock::reports::Json;

// A daemon that does not answer must not keep a page waiting for long.
constexpr int kPatienceMs = 2000;

// JavaScript rounds numbers above this, and fencing tokens get there.
constexpr std::uint64_t kExactMax = std::uint64_t{1} << 53;

// The same for a browser: tokens are text, always; so are other numbers that it would round.
Json for_browsers(Json json) {
  for (auto& [key, value] : json.items()) {
    if (value.is_structured()) {
      value = for_browsers(std::move(value));
    } else if (value.is_number_unsigned() &&
               (key == "token" || value.get<std::uint64_t>() > kExactMax)) {
      value = std::to_string(value.get<std::uint64_t>());
    }
  }
  return json;
}

std::string text_of(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Json parsed(const std::string& lockctl_says) {
  return for_browsers(Json::parse(lockctl_says));
}

}  // namespace

base::Result<liblock::reports::Query, liblock::reports::Failure> DaemonView::connect() const {
  return liblock::reports::Query::connect(socket_, kPatienceMs);
}

template <typename Ask>
JsonAnswer DaemonView::ask(Cached<JsonAnswer>& cached, Ask question) {
  return *cached.get([&]() -> JsonAnswer {
    auto query = connect();
    if (!query) return base::error(query.error());
    const auto answer = question(*query);
    if (!answer) return base::error(answer.error());
    return text_of(parsed(json_of(*answer)));
  });
}

JsonAnswer DaemonView::status() {
  return ask(status_, [](liblock::reports::Query& query) { return query.full_status(); });
}
JsonAnswer DaemonView::members() {
  return ask(members_, [](liblock::reports::Query& query) { return query.members(); });
}
JsonAnswer DaemonView::changes() {
  return ask(changes_, [](liblock::reports::Query& query) { return query.why(true); });
}
JsonAnswer DaemonView::deadlocks() {
  return ask(deadlocks_, [](liblock::reports::Query& query) { return query.deadlocks(); });
}
JsonAnswer DaemonView::barriers() {
  return ask(barriers_, [](liblock::reports::Query& query) { return query.barriers("", ""); });
}
JsonAnswer DaemonView::lockspaces() {
  return ask(lockspaces_, [](liblock::reports::Query& query) { return query.lockspaces(); });
}
JsonAnswer DaemonView::ring_log() {
  return ask(ring_log_, [](liblock::reports::Query& query) { return query.ring_log(); });
}

std::shared_ptr<const DaemonView::FailureList> DaemonView::failure_list() {
  return failures_.get_costly([this]() -> FailureList {
    const auto query = connect();
    return query ? query->failures("") : base::error(query.error());
  });
}

JsonAnswer DaemonView::failures() {
  const auto all = failure_list();
  if (!*all) return base::error(all->error());
  liblock::reports::FailureList list = **all;
  const std::size_t total = list.failures.size();
  list.failures.resize(std::min(total, kFailuresListedMax));
  Json json = parsed(json_of(list));
  json.erase("ticket");
  json["total"] = total;
  return text_of(json);
}

std::shared_ptr<const DaemonView::LockList> DaemonView::lock_list() {
  return locks_.get_costly([this]() -> LockList {
    auto query = connect();
    return query ? query->list("", "") : base::error(query.error());
  });
}

JsonAnswer DaemonView::locks(const LocksWanted& wanted) {
  const auto list = lock_list();
  if (!*list) return base::error(list->error());
  auto query = connect();
  if (!query) return base::error(query.error());
  const auto page =
      query->page(**list, wanted.choice, wanted.offset, std::min(wanted.limit, kLocksPerPageMax));
  if (!page) return base::error(page.error());

  Json locks = Json::array();
  for (const liblock::reports::Showing& lock : page->locks) locks.push_back(parsed(json_of(lock)));
  return text_of({{"total", (*list)->locks.size()},
                  {"found", page->found},
                  {"offset", wanted.offset},
                  {"stale", (*list)->stale},
                  {"locks", std::move(locks)}});
}

JsonAnswer DaemonView::lock(const std::string& lockspace, const std::string& name) {
  auto query = connect();
  if (!query) return base::error(query.error());
  auto showing = query->locks_on(lockspace, name);
  if (!showing) return base::error(showing.error());
  query->add_leases({&*showing, 1});
  query->add_failures({&*showing, 1});
  query->add_names({&*showing, 1});
  const liblock::reports::Blockings blockings{*showing, liblock::reports::blockings_of(*showing)};
  Json json = parsed(json_of(*showing));
  json["why"] = parsed(json_of(blockings));
  return text_of(json);
}

std::string DaemonView::events(std::uint64_t after) const {
  Json events = Json::array();
  std::uint64_t last = after;
  for (const liblock::reports::Happening& one : happenings_.after(after)) {
    last = one.number;
    events.push_back({{"number", one.number},
                      {"time", one.second},
                      {"trouble", one.weight == liblock::reports::Weight::trouble},
                      {"text", one.text}});
  }
  return text_of({{"events", std::move(events)}, {"last", last}});
}

JsonAnswer DaemonView::overview() {
  JsonAnswer status = this->status();
  if (!status) return status;
  JsonAnswer members = this->members();
  if (!members) return members;
  JsonAnswer changes = this->changes();
  if (!changes) return changes;
  // Each is JSON already.
  return "{\"status\":" + *status + ",\"members\":" + *members + ",\"changes\":" + *changes +
         ",\"why_not_ready\":" + text_of(why_not_ready()) + "}";
}

std::string DaemonView::why_not_ready() {
  return *not_ready_.get([this]() -> std::string {
    const auto failure = liblock::reports::await_ready({}, socket_);
    return failure ? failure->message : "";
  });
}

bool DaemonView::rules_limit_reading() {
  return *rules_limit_reading_.get([this] {
    auto query = connect();
    const auto list = query ? query->rules() : base::error(query.error());
    return !list || std::ranges::any_of(list->rules, [](const base::AccessRule& rule) {
      return !rule.allow &&
             (rule.what == base::Access::read || rule.what == base::Access::everything);
    });
  });
}

std::shared_ptr<const Reading> DaemonView::reading() {
  return reading_.get([this] {
    Reading reading;
    auto query = connect();
    if (!query) return reading;
    if (auto status = query->full_status()) reading.status = std::move(*status);
    if (auto members = query->members()) reading.members = std::move(*members);
    reading.meters = query->meters();
    if (reading.status)
      reading.oldest = ages_.step([&](std::uint64_t cursor) { return query->ages(cursor); });
    if (reading.status) reading.retention = failure_list()->value_or(reading.retention);
    reading.now = static_cast<std::uint32_t>(std::time(nullptr));
    return reading;
  });
}

std::string DaemonView::metrics(const std::string& ignored) {
  Reading shown = *reading();
  if (!ignored.empty() && shown.status &&
      shown.status->status.resources <= kNamesListedForAgesMax) {
    const auto list = lock_list();
    auto query = connect();
    shown.oldest = *list && query ? oldest_locks_except(ignored, **list, *query) : std::nullopt;
  }
  return metrics_of(shown);
}

}  // namespace lockd::web
