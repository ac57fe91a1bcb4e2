#include <doctest/doctest.h>
#include <nlohmann/json.hpp>
#include <string>

#include "liblock/reports/blocking.h"
#include "liblock/reports/deadlocks.h"
#include "liblock/reports/lists.h"
#include "liblock/reports/rules.h"
#include "liblock/reports/value.h"
#include "tests/unit/tools/shown_locks.h"
#include "tools/lockctl/ask/changes.h"

using namespace tools::lockctl;
using nlohmann::json;

namespace {

LockList two_locks() {
  protocol::ListItem held;
  held.lockspace = "default";
  held.resource = "db/migrate";
  held.granted = 1;
  held.waiting = 2;
  held.mode = protocol::Mode::ex;
  held.token = protocol::Token{4711};
  held.node = protocol::NodeId{3};
  held.command = "sleep 5";
  protocol::ListItem awaited;
  awaited.lockspace = "default";
  awaited.resource = "\x1b\xff";
  awaited.waiting = 1;
  return {{held, awaited}, false};
}

ListedBarrier barrier(const char* name) {
  ListedBarrier barrier;
  barrier.lockspace = "default";
  barrier.barrier = name;
  barrier.config.parties = 3;
  return barrier;
}

protocol::BarrierRound round_of(std::uint64_t generation, std::uint32_t arrived,
                                std::uint32_t missing) {
  return {protocol::BarrierGeneration{generation}, arrived, missing};
}

}  // namespace

TEST_CASE("rules are added and removed at their numbers, as far as there is room") {
  const auto rule = [](const std::string& name) {
    base::AccessRule named;
    named.name = name;
    return named;
  };
  ChangeRulesOptions change;
  change.add = true;
  change.rule = rule("new");
  const std::vector<base::AccessRule> two = {rule("a"), rule("b")};
  CHECK(*changed(two, change) == std::vector{rule("a"), rule("b"), rule("new")});
  change.number = 1;
  CHECK(*changed(two, change) == std::vector{rule("new"), rule("a"), rule("b")});
  CHECK(*changed({rule("a"), rule("new")}, change) == std::vector{rule("new"), rule("a")});
  CHECK(*changed({rule("new"), rule("a")}, change) == std::vector{rule("new"), rule("a")});
  change.number = 4;
  CHECK(changed(two, change).error() ==
        "there are 2 rules, so there can be no rule 4; see lockctl rules");
  change.number = 0;
  CHECK(changed(std::vector(64, rule("a")), change).error().find("at most 64") !=
        std::string::npos);
  CHECK(changed(std::vector(20, rule(std::string(200, 'a'))), change).error().find("3072") !=
        std::string::npos);
  change.add = false;
  change.number = 1;
  CHECK(*changed(two, change) == std::vector{rule("b")});
  CHECK_FALSE(changed({}, change).has_value());
}

TEST_CASE("rules are shown with their numbers, and their lockspace if one has any") {
  RuleList list{7, {{false, base::AccessRule::Who::user, 1000, {}, base::Access::lock, {}, "a*"}}};
  CHECK(text_of(list) ==
        "RULE  EFFECT  WHO        WHAT  NAME\n1     deny    user:1000  lock  a*\n");
  list.rules[0].lockspace = "s";
  CHECK(text_of(list).find("LOCKSPACE") != std::string::npos);
  const json told = json::parse(json_of(list));
  CHECK(told["members_version"] == 7);
  CHECK(told["rules"][0]["lockspace"] == "s");
  CHECK(text_of(RuleList{}).starts_with("There are no rules"));
}

TEST_CASE("locks are a table, and bytes that could hurt a terminal are escaped") {
  CHECK(text_of(two_locks()) ==
        "NAME        MODE  HELD  WAITING  TOKEN  NODE  COMMAND\n"
        "db/migrate  EX    1     2        4711   3     sleep 5\n"
        "\\x1b\\xff    -     0     1        -      -\n");
  CHECK(text_of(LockList{}) == "No locks.\n");
}

TEST_CASE("programs get every column of a lock, in the order of before") {
  CHECK(json_of(two_locks()) ==
        R"({"locks":[{"lockspace":"default","name":"db/migrate","mode":"EX","granted":1,)"
        R"("waiting":2,"token":4711,"node":3,"orphaned":false,"command":"sleep 5"},)"
        R"({"lockspace":"default","name":"\\x1b\\xff","mode":"","granted":0,"waiting":1,)"
        R"("token":0,"node":0,"orphaned":false,"command":""}],"stale":false})"
        "\n");
}

TEST_CASE("another lockspace than the default one gets a column") {
  LockList list = two_locks();
  list.locks[0].lockspace = "web";
  CHECK(text_of(list).starts_with("LOCKSPACE  NAME"));
}

TEST_CASE("a lock of a node that is gone says so") {
  LockList list = two_locks();
  list.locks[0].orphaned = true;
  CHECK(text_of(list).find("3 (gone)") != std::string::npos);
  CHECK(json::parse(json_of(list))["locks"][0]["orphaned"] == true);
}

TEST_CASE("answers without a quorum say that they are old") {
  LockList list = two_locks();
  list.stale = true;
  CHECK(text_of(list).starts_with("This daemon has no quorum"));
  CHECK(json::parse(json_of(list))["stale"] == true);
}

TEST_CASE("every JSON answer is one line, whatever bytes are in it") {
  LockList list = two_locks();
  list.locks[0].command = "a\nb\xff\"";
  const std::string line = json_of(list);
  CHECK(line.find('\n') == line.size() - 1);
  CHECK(json::parse(line)["locks"][0]["command"] == "a\\x0ab\\xff\"");
}

TEST_CASE("lockspaces are told with their members, slots and permissions") {
  CHECK(text_of(LockspaceList{}) == "No lockspace has been joined.\n");
  protocol::LockspaceItem web;
  web.state.lockspace = "web";
  web.state.generation = 3;
  web.state.recovered = false;
  web.state.members = {{protocol::NodeId{1}, 1}, {protocol::NodeId{2}, 4}};
  web.state.failed = {{protocol::NodeId{3}, 2}};
  web.uid = 1000;
  web.gid = 100;
  web.permissions = 0640;
  const LockspaceList list{{web}, false};
  CHECK(text_of(list) ==
        "NAME  GENERATION  MEMBERS  FAILED  PERMISSIONS  UID   GID\n"
        "web   3           1:1 2:4  3:2     rw-r-----    1000  100\n");
  const json told = json::parse(json_of(list))["lockspaces"][0];
  CHECK(told["members"][1]["slot"] == 4);
  CHECK(told["recovered"] == false);
  CHECK(told["permissions"] == "rw-r-----");
}

TEST_CASE("barriers are a table, with who is there and who is missing") {
  CHECK(text_of(BarrierList{}) == "No barriers.\n");
  ListedBarrier waits = barrier("loaded\n");
  waits.entering = round_of(17, 1, 2);
  waits.detail.owner = protocol::BarrierUser{protocol::NodeId{2}, 1000};
  ListedBarrier kept = barrier("parts");
  kept.config = {0,     protocol::BarrierUnit::node, protocol::BarrierOnDeath::shrink, true, false,
                 90'000};
  kept.inside = round_of(16, 2, 1);
  BarrierList list{{waits, kept}, false};
  CHECK(
      text_of(list) ==
      "NAME        PARTIES     ON DEATH  TIME-OUT  KEPT  OWNER               ENTERING              "
      "INSIDE\n"
      "loaded\\x0a  3 sessions  break     -         no    uid 1000 at node 2  1 arrived, 2 missing "
      " "
      "-\n"
      "parts       all nodes   shrink    1m30s     yes   -                   -                     "
      "1 at work, 2 left\n");
  list.stale = true;
  list.barriers[0].lockspace = "web";
  CHECK(text_of(list).find("no quorum") != std::string::npos);
  CHECK(text_of(list).find("\nweb ") != std::string::npos);

  const json told = json::parse(json_of(list))["barriers"];
  CHECK(told[0]["parties"] == 3);
  CHECK(told[0]["unit"] == "sessions");
  CHECK(told[0]["steps"] == 1);
  CHECK(told[0]["patience_seconds"].is_null());
  CHECK(told[0]["entering"] == json({{"generation", 17}, {"arrived", 1}, {"missing", 2}}));
  CHECK(told[0]["inside"].is_null());
  CHECK(told[0]["owner"] == json({{"node", 2}, {"uid", 1000}}));
  CHECK(told[0]["late"] == 0);
  CHECK(told[1]["owner"].is_null());
  CHECK(told[1]["parties"] == "all");
  CHECK(told[1]["unit"] == "nodes");
  CHECK(told[1]["patience_seconds"] == 90);
  CHECK(told[1]["inside"] == json({{"generation", 16}, {"left", 2}, {"at_work", 1}}));
}

TEST_CASE("barriers are listed with parties that have not heard of a break") {
  ListedBarrier one = barrier("loaded");
  one.detail.late = 3;
  CHECK(text_of(BarrierList{{one}, false}).find("broken, 3 not yet notified") != std::string::npos);
  one.entering = round_of(18, 1, 4);
  CHECK(text_of(BarrierList{{one}, false}).find("4 missing; before: broken, 3 not yet notified") !=
        std::string::npos);
}

using namespace tools::lockctl;
using base::LockMode;
using nlohmann::json;

namespace {

protocol::LockRef lock_of(std::uint32_t id, std::uint64_t request, const char* command) {
  return {protocol::SessionId{id}, protocol::RequestId{request}, protocol::NodeId{id}, 11 * id,
          command};
}

protocol::DeadlockAnswer two_against_each_other() {
  protocol::DeadlockAnswer deadlock;
  deadlock.victim = protocol::SessionId{2};
  deadlock.request = protocol::RequestId{9};
  const protocol::LockRef a = lock_of(1, 5, "a");
  const protocol::LockRef b = lock_of(2, 9, "b");
  deadlock.steps = {{b, LockMode::ex, a, LockMode::pr, "default", "left"},
                    {a, LockMode::ex, b, LockMode::ex, "web", "right"}};
  return deadlock;
}

}  // namespace

TEST_CASE("a lock is shown with its holders, its conversions and its queue in order") {
  CHECK(text_of(showing({})) == "jobs is free.\n");
  ShownLock gone = holder(2, LockMode::pr);
  gone.orphaned = true;
  ShownLock unknown = waiter(3, LockMode::ex, 1);
  unknown.pid = 0;
  unknown.since = 0;
  const Showing shown = showing({gone, converter(1, LockMode::pr, LockMode::ex, 1), unknown});
  CHECK(text_of(shown) ==
        "            MODE      TOKEN  NODE      PID  UID   SINCE  COMMAND\n"
        "holds       PR        102    2 (gone)  2    1000  5s     p2\n"
        "converts 1  PR to EX  101    1         1    1000  5s     p1\n"
        "waits 1     EX        -      3         -    -     -      p3\n");
  const json told = json::parse(json_of(shown));
  CHECK(told["holders"].size() == 2);
  CHECK(told["holders"][0]["token"] == 102);
  CHECK(told["holders"][0]["orphaned"] == true);
  CHECK(told["holders"][0]["age_seconds"] == 5);
  CHECK(told["holders"][0]["converts_to"].is_null());
  CHECK(told["holders"][1]["converts_to"] == "EX");
  CHECK(told["waiters"][0]["position"] == 1);
  CHECK(told["waiters"][0]["mode"] == "EX");
  CHECK(told["waiters"][0]["since"].is_null());
}

TEST_CASE("the last call of a holder is shown where the daemon knows it") {
  ShownLock here = holder(1, LockMode::pr);
  here.last_call = std::chrono::milliseconds(185'600);
  const Showing shown = showing({here, holder(2, LockMode::pr)});
  CHECK(text_of(shown) ==
        "       MODE  TOKEN  NODE  PID  UID   SINCE  LAST CALL  COMMAND\n"
        "holds  PR    101    1     1    1000  5s     3m5s ago   p1\n"
        "holds  PR    102    2     2    1000  5s     -          p2\n");
  const json told = json::parse(json_of(shown));
  CHECK(told["holders"][0]["last_call_seconds"] == 185);
  CHECK(told["holders"][1]["last_call_seconds"].is_null());
}

TEST_CASE("a holder is shown with its lease, and as revoked if it is") {
  ShownLock revoked = holder(1, LockMode::pr);
  revoked.lease = std::chrono::seconds(90);
  revoked.revoked = true;
  const Showing shown = showing({revoked, holder(2, LockMode::pr), waiter(3, LockMode::ex, 1)});
  CHECK(text_of(shown) ==
        "                MODE  TOKEN  NODE  PID  UID   SINCE  LEASE  COMMAND\n"
        "holds, revoked  PR    101    1     1    1000  5s     1m30s  p1\n"
        "holds           PR    102    2     2    1000  5s     -      p2\n"
        "waits 1         EX    -      3     3    1000  5s     -      p3\n");
  const json told = json::parse(json_of(shown));
  CHECK(told["holders"][0]["lease_seconds"] == 90);
  CHECK(told["holders"][0]["revoked"] == true);
  CHECK(told["holders"][1]["lease_seconds"].is_null());
  CHECK(told["holders"][1]["revoked"] == false);
  CHECK_FALSE(told["waiters"][0].contains("lease_seconds"));
}

TEST_CASE("flags have a column of their names when somebody has any") {
  ShownLock flagged = holder(1, LockMode::ex);
  flagged.flags = base::lock_flag::value_block | base::lock_flag::persistent;
  CHECK(text_of(showing({flagged, waiter(2, LockMode::ex, 1)})).find("VALBLK|PERSISTENT  p1") !=
        std::string::npos);
  CHECK(json::parse(json_of(showing({flagged})))["holders"][0]["flags"] ==
        json({"VALBLK", "PERSISTENT"}));
}

TEST_CASE("a clock that is behind makes nothing begin in the future") {
  Showing shown = showing({holder(1, LockMode::ex)});
  shown.locks[0].now = 900;
  CHECK(text_of(shown).find("0s") != std::string::npos);
  CHECK(json::parse(json_of(shown))["holders"][0]["age_seconds"] == 0);
}

TEST_CASE("a value is shown as bytes, as text if it is that, and as invalid if it is marked") {
  Showing shown = showing({holder(1, LockMode::ex)});
  CHECK(json::parse(json_of(shown))["value"].is_null());
  shown.value = *parse_value("seven");
  CHECK(text_of(shown).find("value 736576656e" + std::string(54, '0') + ": seven\n") !=
        std::string::npos);
  shown.value_invalid = true;
  CHECK(text_of(shown).find(": seven (invalid") != std::string::npos);
  const json told = json::parse(json_of(shown));
  CHECK(told["value"]["text"] == "seven");
  CHECK(told["value_invalid"] == true);
  shown.value = *parse_value("0xff00");
  CHECK(json::parse(json_of(shown))["value"]["text"] == "0xff00" + std::string(60, '0'));
}

TEST_CASE("a value is read back as it was written") {
  for (const std::string& text : {std::string(), std::string("a b"), std::string(32, 'x'),
                                  std::string("0x01") + std::string(62, '0'),
                                  std::string("0x30780000") + std::string(56, '0')}) {
    const auto value = parse_value(text);
    REQUIRE(value.has_value());
    CHECK(format_value(*value) == text);
  }
  for (const char* wrong : {"0x1", "0xgg", "0x+1"}) CHECK(!parse_value(wrong).has_value());
  CHECK(!parse_value(std::string(33, 'x')).has_value());
  CHECK(!parse_value("0x" + std::string(66, '0')).has_value());
}

TEST_CASE("a lock that is held back for the leases from before is said to be nobody's") {
  CHECK(text_of(showing({holder(0, LockMode::ex)})).find("unknown; earlier leases") !=
        std::string::npos);
}

TEST_CASE("why somebody waits is a sentence for people and a rule for programs") {
  const Showing shown = showing({holder(1, LockMode::ex), waiter(2, LockMode::pr, 1)});
  const Blockings blockings{shown, blockings_of(shown)};
  CHECK(text_of(blockings) ==
        "node 2 pid 2 (p2) waits for PR, which conflicts with the EX of node 1 pid 1 (p1).\n");
  const json told = json::parse(json_of(blockings));
  CHECK(told["waits"][0]["rule"] == "held_mode");
  CHECK(told["waits"][0]["blockers"][0]["session"] == 1);
  CHECK(told["waits"][0]["wants"] == "PR");
  CHECK(text_of(Blockings{showing({}), {}}) == "jobs is free.\n");
  CHECK(text_of(Blockings{showing({holder(1, LockMode::ex)}), {}}) ==
        "No request is waiting for jobs.\n");
}

TEST_CASE("a deadlock is told step by step") {
  CHECK(text_of(Deadlocks{}) == "No deadlocks.\n");
  const Deadlocks deadlocks{{two_against_each_other()}};
  CHECK(text_of(deadlocks) ==
        "latest deadlock: request 9 of session 2, node 2 pid 22 (b), was denied\n"
        "  node 2 pid 22 (b) waits for EX on left, which node 1 pid 11 (a) holds or has requested "
        "in PR\n"
        "  node 1 pid 11 (a) waits for EX on right in web, which node 2 pid 22 (b) holds or has "
        "requested in "
        "EX\n");
  const json told = json::parse(json_of(deadlocks));
  CHECK(told["deadlocks"][0]["request"] == 9);
  CHECK(told["deadlocks"][0]["steps"][1]["blocker"]["pid"] == 22);
}

TEST_CASE("the graph has an arrow from each who waits, and the deadlocks in red") {
  ShownLock loud = waiter(2, LockMode::pr, 1);
  loud.command = "say \"hi\"";
  Waits waits;
  waits.resources = {showing({holder(1, LockMode::ex), loud, waiter(3, LockMode::nl, 2)})};
  waits.left_out = 4;
  const std::string dot = dot_of(waits, {{two_against_each_other()}});
  CHECK(dot.find("s2 -> s1 [label=\"jobs: PR against EX\"]") != std::string::npos);
  CHECK(dot.find("s3 -> s2 [label=\"jobs: NL behind PR\"]") != std::string::npos);
  CHECK(dot.find("say \\\"hi\\\"") != std::string::npos);
  CHECK(dot.find("4 more locks") != std::string::npos);
  CHECK(dot.find("s1 -> s2 [label=\"web:right: deadlock, EX against EX\", color=red") !=
        std::string::npos);
}
