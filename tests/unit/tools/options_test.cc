#include "tools/lockctl/common/options.h"
#include "tools/lockctl/command_line.h"

#include <doctest/doctest.h>

#include <initializer_list>

using namespace std::chrono_literals;
using namespace tools::lockctl;

namespace {

base::Result<Options, ParseEnd> parse(std::initializer_list<const char*> arguments) {
  std::vector<const char*> argv = {"lockctl"};
  argv.insert(argv.end(), arguments);
  return parse_options(static_cast<int>(argv.size()), argv.data());
}

RunOptions run_of(std::initializer_list<const char*> arguments) {
  const auto options = parse(arguments);
  REQUIRE(options.has_value());
  return std::get<RunOptions>(options->verb);
}

}  // namespace

TEST_CASE("options of run stand before or after the name") {
  for (const RunOptions& run : {run_of({"run", "-s", "--wait", "2s", "jobs", "--", "echo", "-n"}),
                                run_of({"run", "jobs", "-s", "--wait", "2s", "--", "echo", "-n"}),
                                run_of({"run", "-s", "jobs", "--wait=2s", "--", "echo", "-n"})}) {
    CHECK(run.name == "jobs");
    CHECK(run.mode == base::LockMode::pr);
    CHECK(run.wait == 2s);
    CHECK(run.command == std::vector<std::string>{"echo", "-n"});
  }
}

TEST_CASE("a lock is exclusive and waited for without end unless told otherwise") {
  const RunOptions run = run_of({"run", "jobs", "--", "true"});
  CHECK(run.mode == base::LockMode::ex);
  CHECK(!run.wait.has_value());
  CHECK(run.grace == 300ms);
  CHECK(run.busy_code == 75);
  CHECK(run_of({"run", "jobs", "-n", "--", "true"}).wait == 0s);
  CHECK(run_of({"run", "jobs", "-x", "-w", "5", "-E", "1", "--grace", "1s", "--", "true"})
            .busy_code == 1);
}

TEST_CASE("run and lock have the same options for the mode and the wait") {
  struct Case {
    std::vector<const char*> words;
    base::LockMode mode;
  };
  for (const Case& wanted : {Case{{"-s"}, base::LockMode::pr}, Case{{"-x"}, base::LockMode::ex},
                             Case{{"--mode", "PR"}, base::LockMode::pr},
                             Case{{"-m", "CW", "--wait", "0"}, base::LockMode::cw},
                             Case{{"--exclusive", "-n"}, base::LockMode::ex}}) {
    std::vector<const char*> run = {"lockctl", "run", "jobs"};
    run.insert(run.end(), wanted.words.begin(), wanted.words.end());
    std::vector<const char*> lock = run;
    lock[1] = "lock";
    run.insert(run.end(), {"--", "true"});
    const auto running = parse_options(static_cast<int>(run.size()), run.data());
    const auto locking = parse_options(static_cast<int>(lock.size()), lock.data());
    REQUIRE(running.has_value());
    REQUIRE(locking.has_value());
    CHECK(std::get<RunOptions>(running->verb).mode == wanted.mode);
    CHECK(std::get<LockOptions>(locking->verb).mode == wanted.mode);
    CHECK(std::get<RunOptions>(running->verb).wait == std::get<LockOptions>(locking->verb).wait);
  }
  CHECK(std::get<ConvertOptions>(parse({"convert", "jobs", "-s"})->verb).mode ==
        base::LockMode::pr);
  CHECK_FALSE(parse({"lock", "jobs", "-s", "--mode", "PR"}).has_value());
}

TEST_CASE("--hold-at-least goes only with a shorter wait, and says why") {
  const RunOptions run = run_of({"run", "jobs", "-nq", "--hold-at-least", "30s", "--", "true"});
  CHECK(run.quiet);
  CHECK(run.hold_at_least == 30s);
  CHECK(run_of({"run", "jobs", "-w", "29s", "--hold-at-least", "30s", "true"}).wait == 29s);
  for (const auto& wrong : {parse({"run", "jobs", "--hold-at-least", "30s", "--", "true"}),
                            parse({"run", "j", "-w", "30s", "--hold-at-least", "30s", "true"})}) {
    REQUIRE_FALSE(wrong.has_value());
    CHECK(wrong.error().exit_code == kUsage);
    CHECK(wrong.error().text.find("run again") != std::string::npos);
  }
}

TEST_CASE("everything behind the first -- is the command's") {
  CHECK(run_of({"run", "jobs", "--", "sh", "-c", "exit 1", "--", "-s", "run"}).command ==
        std::vector<std::string>{"sh", "-c", "exit 1", "--", "-s", "run"});
  CHECK(run_of({"run", "jobs", "make", "all"}).command == std::vector<std::string>{"make", "all"});
}

TEST_CASE("--json, --socket and --lockspace stand anywhere before the --") {
  for (const auto& options : {parse({"--json", "--socket", "/s", "ls", "db/"}),
                              parse({"ls", "--socket=/s", "db/", "--json"})}) {
    REQUIRE(options.has_value());
    CHECK(options->json);
    CHECK(options->socket == "/s");
    CHECK(std::get<ListOptions>(options->verb).prefix == "db/");
  }
  const auto show = parse({"show", "x", "--lockspace", "web"});
  REQUIRE(show.has_value());
  CHECK(show->lockspace == "web");
}

TEST_CASE("keys asks the daemon, or looks at a file, or changes it in one way") {
  const auto keys_of = [](std::initializer_list<const char*> arguments) {
    const auto options = parse(arguments);
    REQUIRE(options.has_value());
    return std::get<KeysOptions>(options->verb);
  };
  CHECK(keys_of({"keys"}).file.empty());
  CHECK(keys_of({"keys", "f"}).change == KeysOptions::Change::none);
  CHECK(keys_of({"keys", "f"}).file == "f");
  CHECK(keys_of({"keys", "f", "--add"}).change == KeysOptions::Change::add);
  CHECK(keys_of({"keys", "--use", "7", "f"}).change == KeysOptions::Change::use);
  CHECK(keys_of({"keys", "--use", "7", "f"}).id == 7);
  CHECK(keys_of({"keys", "f", "--remove", "65535"}).change == KeysOptions::Change::remove);
  CHECK(keys_of({"keys", "f", "--remove", "65535"}).id == 65535);
}

TEST_CASE("a barrier is waited at, cancelled or deleted") {
  const auto barrier_of = [](std::initializer_list<const char*> arguments) {
    const auto options = parse(arguments);
    REQUIRE(options.has_value());
    return std::get<BarrierOptions>(options->verb);
  };
  const BarrierOptions plain = barrier_of({"barrier", "b", "--parties", "3"});
  CHECK(plain.action == BarrierOptions::Action::wait);
  CHECK(plain.name == "b");
  CHECK(plain.parties == 3);
  CHECK(!plain.nodes);
  CHECK(plain.on_death == LOCK_BARRIER_BREAK);
  CHECK(plain.patience_ms == 0);
  CHECK(!plain.keep);
  CHECK(!plain.wait.has_value());
  CHECK(!plain.value.has_value());
  const BarrierOptions full =
      barrier_of({"barrier", "-p", "all", "--nodes", "--on-death", "shrink", "--patience", "0.0001",
                  "--keep", "--wait", "2s", "--value", "0x00ff", "b"});
  CHECK(full.parties == 0);
  CHECK(full.nodes);
  CHECK(full.on_death == LOCK_BARRIER_SHRINK);
  CHECK(full.patience_ms == 1);
  CHECK(full.keep);
  CHECK(full.wait == 2s);
  CHECK(full.value == std::string("\0\xff", 2));
  CHECK(barrier_of({"barrier", "b", "-p", "2", "--value", ""}).value == "");
  CHECK(barrier_of({"barrier", "b", "-p", "2", "--on-death", "wait"}).on_death ==
        LOCK_BARRIER_WAIT);
  CHECK(barrier_of({"barrier", "b", "--cancel"}).action == BarrierOptions::Action::cancel);
  const BarrierOptions removed = barrier_of({"barrier", "b", "--delete", "--force"});
  CHECK(removed.action == BarrierOptions::Action::remove);
  CHECK(removed.force);
}

TEST_CASE("a wrong line is a usage error that says what to do") {
  for (const auto& answer : {parse({}),
                             parse({"run"}),
                             parse({"run", "jobs"}),
                             parse({"run", "jobs", "--"}),
                             parse({"frobnicate"}),
                             parse({"run", "jobs", "-n", "--wait", "1s", "--", "true"}),
                             parse({"run", "jobs", "-s", "-x", "--", "true"}),
                             parse({"run", "jobs", "--wait", "soon", "--", "true"}),
                             parse({"run", "", "--", "true"}),
                             parse({"run", "a\nb", "--", "true"}),
                             parse({"show"}),
                             parse({"run", "jobs", "-E", "256", "--", "true"}),
                             parse({"run", "jobs", "-E", "x", "--", "true"}),
                             parse({"ls", "--lockspace", "", "x"}),
                             parse({"status", "extra"}),
                             parse({"status", "--ring", "--counters"}),
                             parse({"keygen"}),
                             parse({"keys", "--add"}),
                             parse({"keys", "f", "--use", "0"}),
                             parse({"keys", "f", "--use", "65536"}),
                             parse({"keys", "f", "--add", "--use", "1"}),
                             parse({"keys", "--remove", "1"}),
                             parse({"barrier"}),
                             parse({"barrier", "b"}),
                             parse({"barrier", "b", "--parties", "0"}),
                             parse({"barrier", "b", "--parties", "4097"}),
                             parse({"barrier", "b", "--parties", "3x"}),
                             parse({"barrier", "b", "--parties", "all"}),
                             parse({"barrier", "b", "--wait", "1s"}),
                             parse({"barrier", "b", "-p", "2", "--cancel"}),
                             parse({"barrier", "b", "--cancel", "--delete"}),
                             parse({"barrier", "b", "--force"}),
                             parse({"barrier", "b", "-p", "2", "--on-death", "shrink"}),
                             parse({"barrier", "b", "-p", "2", "--on-death", "cry"}),
                             parse({"barrier", "b", "-p", "2", "--patience", "0"}),
                             parse({"barrier", "b", "-p", "2", "--patience", "31d"}),
                             parse({"barrier", "b", "-p", "2", "--patience", "800h"}),
                             parse({"barrier", "b", "-p", "2", "--value", "0x1"}),
                             parse({"ls", "--barriers", "--lockspaces"})}) {
    REQUIRE(!answer.has_value());
    CHECK(answer.error().exit_code == kUsage);
    CHECK(answer.error().text.find("lockctl --help") != std::string::npos);
  }
  CHECK(parse({"run", "jobs", "--wait", "soon", "--", "true"}).error().text.find("500ms") !=
        std::string::npos);
  CHECK(parse({"run", "a\nb", "--", "true"}).error().text.find("control characters") !=
        std::string::npos);
}

TEST_CASE("help is no error and names the exit codes") {
  for (const auto& answer : {parse({"--help"}), parse({"run", "--help"}), parse({"run", "-h"})}) {
    REQUIRE(!answer.has_value());
    CHECK(answer.error().exit_code == kOk);
    CHECK(answer.error().text.find("79 the lock was lost") != std::string::npos);
  }
}

TEST_CASE("the version is told") {
  const auto answer = parse({"--version"});
  REQUIRE(!answer.has_value());
  CHECK(answer.error().exit_code == kOk);
  CHECK(answer.error().text.find("lockctl ") == 0);
}

TEST_CASE("evs has verbs of its own, with options before or after the groups") {
  const auto join = parse({"evs", "join", "a", "-c", "3", "b", "--json"});
  REQUIRE(join.has_value());
  CHECK(join->json);
  CHECK(std::get<EvsJoinOptions>(join->verb).groups == std::vector<std::string>{"a", "b"});
  CHECK(std::get<EvsJoinOptions>(join->verb).count == 3);
  const auto send = parse({"--json", "evs", "send", "-m", "one", "a", "-g", "safe", "-m", "two"});
  REQUIRE(send.has_value());
  const auto& sending = std::get<EvsSendOptions>(send->verb);
  CHECK(sending.groups == std::vector<std::string>{"a"});
  CHECK(sending.messages == std::vector<std::string>{"one", "two"});
  CHECK(sending.guarantee == "safe");
  const auto members = parse({"evs", "members"});
  REQUIRE(members.has_value());
  CHECK(std::holds_alternative<EvsMembersOptions>(members->verb));
}

TEST_CASE("a rule is typed in the words in which it is shown") {
  using Who = base::AccessRule::Who;
  const auto add = [](const char* effect, const char* who, const char* what, const char* name) {
    const auto options = parse({"rules", "add", effect, who, what, name, "--at", "2", "-n"});
    REQUIRE(options.has_value());
    const auto& change = std::get<ChangeRulesOptions>(options->verb);
    CHECK(change.add);
    CHECK(change.number == 2);
    CHECK(change.dry_run);
    const std::string typed = std::string(effect) + " " + who + " " + what + " " + name;
    CHECK(to_string(change.rule) == typed);
    return change.rule.who;
  };
  CHECK(add("deny", "everyone", "everything", "*") == Who::everyone);
  CHECK(add("allow", "user:1000", "lock", "web/*") == Who::user);
  CHECK(add("deny", "group:0", "read", "web/a") == Who::group);
  CHECK(add("deny", "agent:db7", "administer", "*") == Who::agent);
  CHECK(add("deny", "user:0@db7", "lock", "*") == Who::user_at_agent);
  const auto named = parse({"rules", "add", "deny", "group:root", "lock", "a", "--lockspace", "s"});
  REQUIRE(named.has_value());
  CHECK(to_string(std::get<ChangeRulesOptions>(named->verb).rule) ==
        "deny group:0 lock a in lockspace s");
  CHECK(std::holds_alternative<RulesOptions>(parse({"rules"})->verb));
  const auto remove = parse({"rules", "remove", "3", "--from", "7"});
  CHECK_FALSE(std::get<ChangeRulesOptions>(remove->verb).add);
  CHECK(std::get<ChangeRulesOptions>(remove->verb).from == 7);
}

TEST_CASE("who is nobody can have no rule, and is told what would be right") {
  const auto why_not = [](const char* who) {
    const auto options = parse({"rules", "add", "deny", who, "lock", "a"});
    REQUIRE(!options.has_value());
    CHECK(options.error().exit_code == kUsage);
    return options.error().text;
  };
  for (const char* who : {"alice", "user:", "group", "everyone:1", "host:a"}) {
    CHECK(why_not(who).find("user:NAME-OR-ID") != std::string::npos);
  }
  CHECK(why_not("user:no such user").find("has no user") != std::string::npos);
  CHECK(why_not("group:no such group").find("has no group") != std::string::npos);
  CHECK(why_not("user:root").find("never refused") != std::string::npos);
  CHECK(why_not("user:alice@db7").find("user:1000@web3") != std::string::npos);
  CHECK(why_not("agent:").find("1 to 64") != std::string::npos);
  CHECK_FALSE(parse({"rules", "add", "permit", "everyone", "lock", "a"}).has_value());
}

TEST_CASE("watch narrows by name or by how names begin, by lockspace and by types") {
  const auto watch_of = [](std::initializer_list<const char*> arguments) {
    const auto options = parse(arguments);
    REQUIRE(options.has_value());
    return std::get<WatchOptions>(options->verb);
  };
  const WatchOptions all = watch_of({"watch"});
  CHECK(all.types.empty());
  CHECK(all.name.empty());
  CHECK(all.count == 0);
  CHECK(watch_of({"watch", "--name", "a"}).name == "a");
  CHECK_FALSE(watch_of({"watch", "--name", "a"}).prefix);
  CHECK(watch_of({"watch", "--prefix", "a/"}).name == "a/");
  CHECK(watch_of({"watch", "--prefix", "a/"}).prefix);
  CHECK(watch_of({"watch", "--type", "granted,released", "--type", "quorum"}).types ==
        std::vector<std::string>{"granted", "released", "quorum"});
  CHECK(watch_of({"watch", "-c", "3"}).count == 3);
  const auto in = parse({"watch", "--lockspace", "web", "--socket", "/s"});
  REQUIRE(in.has_value());
  CHECK(in->lockspace == "web");
  CHECK(in->socket == "/s");
  for (const auto& wrong :
       {parse({"watch", "a"}), parse({"watch", "--type", "all"}), parse({"watch", "--name", ""}),
        parse({"watch", "--name", "a", "--prefix", "b"}), parse({"watch", "--count", "0"})}) {
    REQUIRE_FALSE(wrong.has_value());
    CHECK(wrong.error().exit_code == kUsage);
  }
  const auto help = parse({"watch", "--help"});
  REQUIRE_FALSE(help.has_value());
  CHECK(help.error().text.find("resync") != std::string::npos);
}

TEST_CASE("locks of a script have a mode, a value, and an end") {
  const auto lock = parse({"lock", "jobs", "--mode", "PR", "-w", "2s", "--read-value"});
  REQUIRE(lock.has_value());
  const auto& locking = std::get<LockOptions>(lock->verb);
  CHECK(locking.mode == base::LockMode::pr);
  CHECK(locking.wait == 2s);
  CHECK(locking.read_value);
  CHECK(locking.follow == 0);
  const auto detached = parse({"lock", "jobs", "--detach"});
  REQUIRE(detached.has_value());
  CHECK(std::get<LockOptions>(detached->verb).detach);
  CHECK(std::get<LockOptions>(detached->verb).mode == base::LockMode::ex);
  const auto convert = parse({"convert", "jobs", "-m", "NL", "--value", "batch 7"});
  REQUIRE(convert.has_value());
  CHECK(std::get<ConvertOptions>(convert->verb).mode == base::LockMode::nl);
  CHECK(std::get<ConvertOptions>(convert->verb).value.has_value());
  const auto unlock = parse({"unlock", "jobs", "--value", "0x00"});
  REQUIRE(unlock.has_value());
  CHECK(std::get<UnlockOptions>(unlock->verb).value.has_value());
  CHECK(std::get<HeldOptions>(parse({"held", "jobs"})->verb).name == "jobs");
  for (const auto& wrong :
       {parse({"lock"}), parse({"lock", "jobs", "--mode", "XX"}),
        parse({"lock", "jobs", "--detach", "--follow", "1"}),
        parse({"lock", "jobs", "--follow", "0"}), parse({"convert", "jobs"}),
        parse({"convert", "jobs", "-m", "EX", "--value", "a", "--read-value"}),
        parse({"unlock", "jobs", "--value", "123456789012345678901234567890123"}),
        parse({"held", "jobs", "--try"})}) {
    REQUIRE_FALSE(wrong.has_value());
    CHECK(wrong.error().exit_code == kUsage);
  }
}

TEST_CASE("questions about locks exclude what does not go with them") {
  CHECK(std::get<ListOptions>(parse({"ls", "--lockspaces"})->verb).lockspaces);
  CHECK(std::get<DeadlocksOptions>(parse({"deadlocks", "--dot"})->verb).dot);
  CHECK(std::get<WhyOptions>(parse({"why", "jobs", "--lockspace", "x"})->verb).name == "jobs");
  CHECK(std::get<WhyOptions>(parse({"why", "--all"})->verb).all);
  CHECK(std::get<StatusOptions>(parse({"status", "--counters"})->verb).counters);
  for (const auto& wrong :
       {parse({"ls", "a", "--lockspaces"}), parse({"ls", "--lockspaces", "--lockspace", "x"}),
        parse({"why", "jobs", "--all"}), parse({"why", "--lockspace", "x"}), parse({"show"}),
        parse({"status", "--ring", "--counters"}), parse({"deadlocks", "jobs"})}) {
    REQUIRE_FALSE(wrong.has_value());
    CHECK(wrong.error().exit_code == kUsage);
  }
}

TEST_CASE("evs without a verb or with bad groups is a usage error") {
  for (const auto& wrong :
       {parse({"evs"}), parse({"evs", "join"}), parse({"evs", "join", ""}),
        parse({"evs", "send", "a", "-g", "most"}), parse({"evs", "join", "a", "-c", "0"}),
        parse({"evs", "join", "123456789012345678901234567890123"})}) {
    REQUIRE_FALSE(wrong.has_value());
    CHECK(wrong.error().exit_code == kUsage);
  }
  const auto help = parse({"evs", "send", "--help"});
  REQUIRE_FALSE(help.has_value());
  CHECK(help.error().text.find("--guarantee") != std::string::npos);
}

TEST_CASE("elect has the options of run that make sense, and refuses what others could not read") {
  const RunOptions elect = run_of({"elect", "web", "--value", "10.0.0.1:80", "-n", "--grace", "1s",
                                   "--", "./serve", "--value"});
  CHECK(elect.name == "web");
  CHECK(elect.label == "10.0.0.1:80");
  CHECK(elect.mode == base::LockMode::ex);
  CHECK(elect.wait == 0s);
  CHECK(elect.grace == 1s);
  CHECK(elect.command == std::vector<std::string>{"./serve", "--value"});
  const std::string long_value(65, 'x');
  for (const char* wrong : {"", long_value.c_str()}) {
    const auto refused = parse({"elect", "web", "--value", wrong, "--", "true"});
    REQUIRE_FALSE(refused.has_value());
    CHECK(refused.error().exit_code == 64);
    CHECK(refused.error().text.find("1 to 64 bytes") != std::string::npos);
  }
  CHECK_FALSE(parse({"elect", "web", "--", "true"}).has_value());
  CHECK_FALSE(parse({"elect", "web", "--value", "a", "--shared", "--", "true"}).has_value());
  CHECK(std::get<LeaderOptions>(parse({"leader", "web", "--wait", "3s"})->verb).wait == 3s);
  CHECK_FALSE(parse({"leader", "web", "--watch", "--wait", "3s"}).has_value());
}

TEST_CASE("groups takes a group, and give-up also the number of a copy") {
  CHECK_FALSE(std::get<GroupsOptions>(parse({"groups"})->verb).wait.has_value());
  CHECK(std::get<GroupsOptions>(parse({"groups", "store", "--wait", "0"})->verb).wait == 0s);
  CHECK(std::get<GroupsOptions>(parse({"groups", "--", "give-up"})->verb).group == "give-up");
  CHECK(std::get<GiveUpOptions>(parse({"groups", "give-up", "store"})->verb).copy == 0);
  const auto one = std::get<GiveUpOptions>(parse({"groups", "give-up", "store", "00fF"})->verb);
  CHECK(one.group == "store");
  CHECK(one.copy == 255);
  CHECK_FALSE(parse({"groups", ""}).has_value());
  CHECK_FALSE(parse({"groups", "give-up"}).has_value());
  for (const char* wrong : {"", "0", "-1", "12g", "10000000000000000"})
    CHECK_FALSE(parse({"groups", "give-up", "store", wrong}).has_value());
}
