#include "tools/lockctl/admin/callers.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/os/clocks.h"
#include "liblock/api/ask.h"
#include "liblock/reports/name.h"
#include "lockd/shell/tls/authority.h"
#include "tools/lockctl/admin/join_token.h"
#include "tools/lockctl/admin/web_servers.h"
#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {
namespace {

using CallersResult = base::Result<CallersReport, Failure>;
using PlannedChange = base::Result<base::LockApiChange, std::string>;

constexpr std::chrono::milliseconds kCallersPollInterval{20};

template <typename Answer>
base::Result<Answer, Failure> ask_about_callers(Query& query, const protocol::Request& request) {
  Answer answer;
  const int error = liblock::ask<Answer>(query.client(), request, [&](const Answer& told) {
    answer = told;
    return 0;
  });
  if (error == 0) return answer;
  return base::error(query.failure(error));
}

std::string comma_list(const std::vector<std::string>& words, const char* separator = ",") {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : separator) + word;
  return text;
}

std::string authority_variable(const base::LockApi& api) {
  std::vector<std::string> encoded;
  encoded.reserve(api.authorities.size());
  for (const auto& one : api.authorities) encoded.push_back(lockd::to_base64(one.certificate));
  return comma_list(encoded);
}

void add_variable(CallersReport& report, const std::string& name, const std::string& value) {
  report.lines.push_back("export " + name + "=" + value);
  report.details["environment"][name] = value;
}

void add_servers(CallersReport& report, const WebServers& servers) {
  report.details["urls"] = servers.urls;
  report.details["warnings"] = servers.warnings;
  report.remarks.insert(report.remarks.end(), servers.warnings.begin(), servers.warnings.end());
}

Json json_of_tokens(const std::vector<base::CallerToken>& tokens) {
  Json list = Json::array();
  for (const auto& one : tokens) list.push_back({{"caller", text(one.caller)}, {"id", one.id()}});
  return list;
}

class CallersCommand {
 public:
  CallersCommand(Query& query, const CallersOptions& options) : query_(query), options_(options) {}

  CallersResult list() {
    const auto stored = ask_about_callers<protocol::CallerList>(query_, protocol::CallersQuery{});
    if (!stored) return base::error(stored.error());
    const base::ApiListener& listener = stored->api.listener;
    std::vector<base::CallerToken> tokens = stored->api.tokens;
    std::ranges::stable_sort(tokens, {}, &base::CallerToken::caller);
    CallersReport report;
    std::vector<std::string> names;
    names.reserve(listener.host_names.size());
    for (const base::HostName& name : listener.host_names) names.push_back(printable(name.text));
    report.details = {{"tokens", json_of_tokens(tokens)},
                      {"enabled", listener.is_enabled},
                      {"port", listener.port},
                      {"host_names", names},
                      {"stale", !stored->age}};
    report.lines.emplace_back(tokens.empty()
                                  ? "There are no callers; \"lockctl callers add NAME\" adds one."
                                  : "TOKEN     CALLER");
    for (const auto& one : tokens) report.lines.push_back(one.id() + "  " + printable(one.caller));
    if (!stored->age) {
      report.remarks.emplace_back("This node has no majority, so the list may be out of date.");
    } else if (!tokens.empty() || listener.is_enabled) {
      const WebServers servers = find_web_servers(query_, listener, stored->version);
      add_servers(report, servers);
      if (!servers.urls.empty()) report.lines.push_back("\nServers: " + comma_list(servers.urls));
    }
    if (!names.empty()) report.lines.push_back("Further names: " + comma_list(names, ", "));
    return report;
  }

  CallersResult add() {
    std::string token;
    const auto draw = [&token] {
      token = std::string(base::kClusterTokenPrefix) + to_hex(random_bytes(16));
      return lockd::hash_of_token(token);
    };
    const auto done = change(lockd::plan_addition(caller(), draw, lockd::create_api_authority));
    if (!done) return base::error(done.error());
    const std::string id = done->change.added.front().id();
    CallersReport report{{true, {}, {{"caller", caller()}, {"id", id}}}, {}};
    report.remarks.push_back("The caller " + caller() + " has the new token " + id +
                             ". Its secret is shown only this once.");
    if (std::ranges::count(done->api.tokens, caller(), &base::CallerToken::caller) > 1)
      report.remarks.push_back("Its earlier tokens stay valid until \"lockctl callers remove " +
                               caller() + " ID\".");
    const WebServers servers = find_web_servers(query_, done->api.listener, done->version);
    add_servers(report, servers);
    add_variable(report, "RINGLOCK_URL", comma_list(servers.urls));
    add_variable(report, "RINGLOCK_TOKEN", token);
    if (servers.uses_authority) add_variable(report, "RINGLOCK_CA", authority_variable(done->api));
    return report;
  }

  CallersResult remove() {
    const auto done = change(lockd::plan_removal(caller(), options_.token_id));
    if (!done) return base::error(done.error());
    const std::vector<base::CallerToken>& removed = done->change.removed;
    CallersReport report{{true,
                          {"Removed " + describe_tokens(removed) + "."},
                          {{"removed", json_of_tokens(removed)}}},
                         {}};
    if (options_.token_id.empty() && done->api.has_caller(caller()))
      report.remarks.push_back("Another command has just given " + caller() + " a new token.");
    return report;
  }

  CallersResult set_listener(bool is_enabled) {
    if (options_.host_names && options_.host_names->size() > base::kApiHostNamesMax)
      return base::error(Failure{kUsage, "the lock API can have at most 8 further names"});
    const auto done = change([&](const base::LockApi& api) -> PlannedChange {
      base::ApiListener listener = api.listener;
      listener.is_enabled = is_enabled;
      listener.port = options_.port.value_or(listener.port);
      if (options_.host_names) {
        listener.host_names.clear();
        for (const std::string& name : *options_.host_names) listener.host_names.push_back({name});
      }
      if (!is_enabled || !api.authorities.empty()) return base::LockApiChange{{}, {}, listener};
      return with_new_authority({{}, {}, listener});
    });
    if (!done) return base::error(done.error());
    const WebServers servers = find_web_servers(query_, done->api.listener, done->version);
    CallersReport report{{done->has_changed, {}}, {}};
    if (!is_enabled) {
      report.lines.emplace_back("The lock API is off.");
      if (servers.urls.empty()) return report;
      report.lines.push_back("Servers with their own options still listen: " +
                             comma_list(servers.urls));
      return report;
    }
    add_servers(report, servers);
    add_variable(report, "RINGLOCK_URL", comma_list(servers.urls));
    if (servers.uses_authority) add_variable(report, "RINGLOCK_CA", authority_variable(done->api));
    return report;
  }

  CallersResult show_authority() {
    const auto stored = ask_about_callers<protocol::CallerList>(query_, protocol::CallersQuery{});
    if (!stored) return base::error(stored.error());
    if (stored->api.authorities.empty()) return base::error(Failure{kBusy, kNoAuthority});
    std::string pem;
    for (const auto& one : stored->api.authorities)
      pem += lockd::to_pem("CERTIFICATE", one.certificate);
    const Json environment = {{"RINGLOCK_CA", authority_variable(stored->api)}};
    return CallersReport{
        {false, {pem.substr(0, pem.size() - 1)}, {{"pem", pem}, {"environment", environment}}}, {}};
  }

  // A second run prints the same two authorities.
  CallersResult add_authority() {
    const auto done = change([](const base::LockApi& api) -> PlannedChange {
      if (api.authorities.empty()) return base::error(kNoAuthority);
      if (api.authorities.size() == base::kApiAuthoritiesMax) return base::LockApiChange();
      return with_new_authority({});
    });
    if (!done) return base::error(done.error());
    CallersReport report{
        {done->has_changed, {}},
        {"Give this to all clients, and then run \"lockctl callers authority switch\"."}};
    add_variable(report, "RINGLOCK_CA", authority_variable(done->api));
    return report;
  }

  CallersResult switch_authority() {
    base::LockApiChange drop;
    const auto done = change([&drop](const base::LockApi& api) -> PlannedChange {
      if (api.authorities.empty()) return base::error(kNoAuthority);
      if (!drop.dropped_authority) drop.dropped_authority = api.authorities.front();
      return drop;
    });
    if (!done) return base::error(done.error());
    CallersReport report{{done->has_changed, {}},
                         {"Clients trust the old authority until you give them this."}};
    add_servers(report, find_web_servers(query_, done->api.listener, done->version));
    add_variable(report, "RINGLOCK_CA", authority_variable(done->api));
    return report;
  }

 private:
  static constexpr const char* kNoAuthority =
      "the lock API has no authority yet; \"lockctl callers add NAME\" creates it";

  static PlannedChange with_new_authority(base::LockApiChange change) {
    auto authority = lockd::create_api_authority();
    if (!authority) return base::error(authority.error());
    change.new_authority = std::move(*authority);
    return change;
  }

  const std::string& caller() const { return options_.caller; }

  base::Result<lockd::CallerCommand::Success, Failure> change(lockd::CallerPlan plan) {
    return change_callers(query_, std::move(plan), options_.wait);
  }

  Query& query_;
  const CallersOptions& options_;
};

}  // namespace

base::Result<CallersReport, Failure> manage_callers(Query& query, const CallersOptions& options) {
  using Action = CallersOptions::Action;
  CallersCommand command(query, options);
  switch (options.action) {
    case Action::add:
      return command.add();
    case Action::remove:
      return command.remove();
    case Action::enable:
    case Action::disable:
      return command.set_listener(options.action == Action::enable);
    case Action::show_authority:
      return command.show_authority();
    case Action::add_authority:
      return command.add_authority();
    case Action::switch_authority:
      return command.switch_authority();
    case Action::list:
      break;
  }
  return command.list();
}

base::Result<protocol::CallerList, Failure> stored_callers(Query& query) {
  return ask_about_callers<protocol::CallerList>(query, protocol::CallersQuery{});
}

base::Result<lockd::CallerCommand::Success, Failure> change_callers(Query& query,
                                                                    lockd::CallerPlan plan,
                                                                    base::Duration wait) {
  const base::Instant began = base::read_clocks();
  lockd::CallerCommand command(began, std::move(plan));
  for (;;) {
    const base::Instant now = base::read_clocks();
    if (const protocol::ChangeCallers* request = command.request()) {
      const auto answer = ask_about_callers<protocol::ChangeAnswer>(query, *request);
      if (!answer) return base::error(answer.error());
      command.on_answer(*answer);
    } else {
      const auto list = ask_about_callers<protocol::CallerList>(query, protocol::CallersQuery{});
      if (!list) return base::error(list.error());
      command.on_list(now, *list);
    }
    if (const auto& result = command.result()) {
      if (*result) return **result;
      return base::error(Failure{kBusy, "refused: " + printable(result->error())});
    }
    if (now.boot - began.boot > wait) break;
    std::this_thread::sleep_for(kCallersPollInterval);
  }
  return base::error(Failure{
      kBusy, command.has_asked()
                 ? "timed out, and the change may still take effect; see \"lockctl callers list\""
                 : "timed out, because this node has no majority or the cluster is still forming; "
                   "see \"lockctl status\". Nothing was changed"});
}

std::string describe_tokens(const std::vector<base::CallerToken>& tokens) {
  std::vector<std::string> words;
  words.reserve(tokens.size());
  for (const auto& one : tokens) words.push_back(printable(one.caller) + " (" + one.id() + ")");
  return comma_list(words, ", ");
}

}  // namespace tools::lockctl
