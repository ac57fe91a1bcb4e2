#include "lockd/web/site.h"

#include <unistd.h>

#include <charconv>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "liblock/reports/failure.h"
#include "lockd/web/local_user.h"

namespace lockd::web {
namespace {

constexpr std::string_view kText = "text/plain; charset=utf-8";
constexpr std::string_view kMetrics = "text/plain; version=0.0.4; charset=utf-8";

constexpr int kNotFound = 404;
constexpr int kUnavailable = 503;

HttpResponse json(JsonAnswer answer) {
  if (answer) return {200, "application/json", std::move(*answer)};
  const bool away = answer.error().exit_code == liblock::reports::kUnavailable;
  return {away ? kUnavailable : 500, "application/json", json_of(answer.error())};
}

std::uint64_t number_in(const std::string& text, std::uint64_t otherwise) {
  std::uint64_t value = otherwise;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

std::string_view type_of(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".json")) return "application/json";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return "text/html; charset=utf-8";
}

HttpResponse locks(DaemonView& view, const HttpRequest& request) {
  LocksWanted wanted;
  wanted.choice.lockspace = request.argument("lockspace");
  wanted.choice.search = request.argument("search");
  const std::string sort = request.argument("sort");
  if (sort == "held") wanted.choice.order = liblock::reports::LockOrder::held_longest;
  if (sort == "waiting") wanted.choice.order = liblock::reports::LockOrder::most_waiting;
  wanted.offset = number_in(request.argument("offset"), wanted.offset);
  wanted.limit = number_in(request.argument("limit"), wanted.limit);
  return json(view.locks(wanted));
}

HttpResponse lock(DaemonView& view, const HttpRequest& request) {
  const std::string name = request.argument("name");
  if (name.empty()) return {400, kText, "the lock name is missing; use /api/v1/lock?name=NAME\n"};
  const std::string lockspace = request.argument("lockspace");
  return json(view.lock(lockspace.empty() ? "default" : lockspace, name));
}

HttpResponse health(const std::string& why_not) {
  if (why_not.empty()) return {200, kText, "ok\n"};
  return {kUnavailable, kText, why_not + "\n"};
}

using Page = HttpResponse (*)(DaemonView& view, const HttpRequest& request);

const std::map<std::string_view, Page>& pages() {
  static const std::map<std::string_view, Page> all = {
      {"/health/live",
       [](DaemonView& view, auto&) {
         const JsonAnswer status = view.status();
         return health(status ? "" : status.error().message);
       }},
      {"/health/ready", [](DaemonView& view, auto&) { return health(view.why_not_ready()); }},
      {"/api/v1/overview", [](DaemonView& view, auto&) { return json(view.overview()); }},
      {"/api/v1/status", [](DaemonView& view, auto&) { return json(view.status()); }},
      {"/api/v1/members", [](DaemonView& view, auto&) { return json(view.members()); }},
      {"/api/v1/changes", [](DaemonView& view, auto&) { return json(view.changes()); }},
      {"/api/v1/deadlocks", [](DaemonView& view, auto&) { return json(view.deadlocks()); }},
      {"/api/v1/barriers", [](DaemonView& view, auto&) { return json(view.barriers()); }},
      {"/api/v1/lockspaces", [](DaemonView& view, auto&) { return json(view.lockspaces()); }},
      {"/api/v1/failures", [](DaemonView& view, auto&) { return json(view.failures()); }},
      {"/api/v1/ring-log", [](DaemonView& view, auto&) { return json(view.ring_log()); }},
      {"/api/v1/locks", locks},
      {"/api/v1/lock", lock},
      {"/api/v1/events",
       [](DaemonView& view, auto& request) {
         return json(view.events(number_in(request.argument("after"), 0)));
       }},
  };
  return all;
}

}  // namespace

HttpResponse Site::answer(const HttpRequest& request) const {
  switch (judge(access_, request)) {
    case Verdict::needs_token:
      return {401, kText, "the token is missing or wrong\n"};
    case Verdict::needs_certificate:
      return {403, kText, "a client certificate is required\n"};
    case Verdict::wrong_host:
      return {403, kText, "unknown host name; start lockd-web with --name NAME\n"};
    case Verdict::welcome:
      break;
  }
  const std::string why = why_hidden(request);
  if (why.empty()) return serve(request);
  return {403, "application/json",
          json_of(liblock::reports::Failure{liblock::reports::kPermission, why})};
}

// The API shows names and labels. A client without credentials is on this machine, and gets
// no more than the daemon's socket would give its user. Metrics that ignore a name reveal whether
// it is in use.
std::string Site::why_hidden(const HttpRequest& request) const {
  const bool reveals_names = request.path.starts_with("/api/") ||
                             (request.path == "/metrics" && !request.argument("ignore").empty());
  if (access_.certificates || !access_.token.empty() || !reveals_names) return "";
  const std::optional<uid_t> user = request.local_user();
  if (user && (*user == 0 || *user == geteuid())) return "";
  const std::string remedy = "start lockd-web with --token-file";
  if (!user) return "the user of this connection cannot be determined; " + remedy;
  if (!may_connect(*user, view_.socket())) {
    return "user " + std::to_string(*user) +
           " may not use lockd's socket, or lockd is not running; add the user to the socket's "
           "group, or " +
           remedy;
  }
  if (view_.rules_limit_reading())
    return "the access rules may hide some locks from this user; connect as root, or " + remedy;
  return "";
}

HttpResponse Site::serve(const HttpRequest& request) const {
  constexpr std::string_view kFiles = "/page/";
  if (request.path == "/metrics")
    return {200, kMetrics, view_.metrics(request.argument("ignore")) + own_metrics_()};
  const auto page = pages().find(request.path);
  if (page != pages().end()) return page->second(view_, request);
  std::string_view name = request.path;
  if (name == "/") {
    name = "live.html";
  } else if (name.starts_with(kFiles)) {
    name.remove_prefix(kFiles.size());
  } else {
    name = "";
  }
  const std::string_view file = file_named(name);
  if (file.empty()) return {kNotFound, kText, "not found; the live page is at /\n"};
  return {200, type_of(name), std::string(file)};
}

}  // namespace lockd::web
