// What people type, word for word, and what lockctl makes of it; and what it offers to a shell
// where a line is not finished.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/has.h"
#include "tools/lockctl/command_line.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/complete_cursor.h"

using namespace std::chrono_literals;
using namespace tools::lockctl;

namespace {

using Words = std::vector<std::string>;

base::Result<Options, ParseEnd> parse_words(const Words& words) {
  std::vector<const char*> argv = {"lockctl"};
  for (const std::string& word : words) argv.push_back(word.c_str());
  return parse_options(static_cast<int>(argv.size()), argv.data());
}

template <typename Of>
Of parsed(const Words& words) {
  const auto options = parse_words(words);
  INFO((options ? std::string() : options.error().text));
  REQUIRE(options.has_value());
  return std::get<Of>(options->verb);
}

std::string error_of(const Words& words) {
  const auto options = parse_words(words);
  REQUIRE_FALSE(options.has_value());
  CHECK(options.error().exit_code == kUsage);
  CHECK(options.error().text.find("lockctl --help") != std::string::npos);
  return options.error().text;
}

// Texts that parsers of command lines have taken for something else.
const Words kOddTexts = {"[a,b]", "[]", "{}",       "%%",     "a,b",   "[",      "]",         "++",
                         "-s",    "--", "-",        "--json", "-h",    "--help", "--version", "run",
                         "a=b",   "-5", "\"a b\"",  "'a'",    "@file", "/s",     "true",      "\\n",
                         "# a",   " ",  "--wait=5", "-w5",    "*",     "$x",     "`x`"};

}  // namespace

TEST_CASE("what stands behind -- reaches the command unchanged") {
  Words command = {"printf"};
  command.insert(command.end(), kOddTexts.begin(), kOddTexts.end());
  command.insert(command.end(), {"", "\xff\xfe", "Z\xfcrich", "a\nb", ""});
  Words words = {"run", "job", "--"};
  words.insert(words.end(), command.begin(), command.end());
  CHECK(parsed<RunOptions>(words).command == command);
  for (const std::string& text : kOddTexts) {
    CAPTURE(text);
    CHECK(parsed<RunOptions>({"run", "job", "--", text}).command == Words{text});
  }
  CHECK(parsed<RunOptions>({"run", "job", "--", ""}).command == Words{""});
}

TEST_CASE("without -- the command begins with the first word that run does not need") {
  const RunOptions env = parsed<RunOptions>({"run", "job", "env", "-s"});
  CHECK(env.command == Words{"env", "-s"});
  CHECK(env.mode == base::LockMode::ex);
  CHECK(parsed<RunOptions>({"run", "job", "git", "--version"}).command ==
        Words{"git", "--version"});
  CHECK(parsed<RunOptions>({"run", "job", "ls", "--help"}).command == Words{"ls", "--help"});
  CHECK(parsed<RunOptions>({"run", "job", "make", "--", "-s", "[a,b]"}).command ==
        Words{"make", "--", "-s", "[a,b]"});
  CHECK(parsed<RunOptions>({"run", "job", "lockctl", "run", "job", "--json"}).command ==
        Words{"lockctl", "run", "job", "--json"});
  const RunOptions between = parsed<RunOptions>(
      {"run", "-E", "7", "job", "-s", "--wait", "2s", "--grace=1s", "echo", "-n"});
  CHECK(between.name == "job");
  CHECK(between.mode == base::LockMode::pr);
  CHECK(between.wait == 2s);
  CHECK(between.grace == 1s);
  CHECK(between.busy_code == 7);
  CHECK(between.command == Words{"echo", "-n"});
}

TEST_CASE("a name that is missing is not filled with the first word of the command") {
  CHECK(has(error_of({"run", "--", "nice", "./job"}), "no NAME before \"--\""));
  CHECK(has(error_of({"run", "-n", "--lockspace", "web", "--", "nice"}), "no NAME"));
  CHECK(has(error_of({"run", "", "--", "x"}), "must not be empty"));
  CHECK(has(error_of({"run", "nice"}), "COMMAND is required"));
  CHECK(parsed<RunOptions>({"run", "--name=-x", "--", "nice", "./job"}).name == "-x");
  CHECK(parsed<RunOptions>({"run", "--name", "-x", "nice", "-n"}).command == Words{"nice", "-n"});
}

TEST_CASE("every text of every verb stays the text that was typed") {
  for (const std::string& text : kOddTexts) {
    CAPTURE(text);
    CHECK(parsed<LockOptions>({"lock", "--", text}).name == text);
    CHECK(parsed<ShowOptions>({"show", "--", text}).name == text);
    CHECK(parsed<ListOptions>({"ls", "--", text}).prefix == text);
    CHECK(parsed<WhyOptions>({"why", "--", text}).name == text);
    CHECK(parsed<WatchOptions>({"watch", "--name", text}).name == text);
    CHECK(parsed<WatchOptions>({"watch", "--prefix=" + text}).name == text);
    CHECK(parsed<KeygenOptions>({"keygen", "--", text}).file == text);
    CHECK(parsed<BarrierOptions>({"barrier", "-p", "2", "--value", text, "--", text}).value ==
          text);
    CHECK(parsed<UnlockOptions>({"unlock", "job", "--value", text}).value ==
          parsed<UnlockOptions>({"unlock", "job", "--value=" + text}).value);
    const auto send = parsed<EvsSendOptions>({"evs", "send", "-m", text, "--", text, "chat"});
    CHECK(send.groups == Words{text, "chat"});
    CHECK(send.messages == Words{text});
    CHECK(parsed<EvsJoinOptions>({"evs", "join", "--", text}).groups == Words{text});
    CHECK(parse_words({"lock", "--socket", text, "--lockspace", text, "job"})->lockspace == text);
  }
  CHECK(parsed<EvsSendOptions>({"evs", "send", "chat", "-m", "", "--message="}).messages ==
        Words{"", ""});
  const auto emptied = parse_words({"unlock", "job", "--value=", "--lockspace", "web"});
  REQUIRE(emptied.has_value());
  CHECK(emptied->lockspace == "web");
  CHECK(std::get<UnlockOptions>(emptied->verb).value == base::ValueBlock{});
}

TEST_CASE("setup has addresses, and a command of its own") {
  CHECK(parsed<SetupOptions>({"setup", "node1", "agent"}).addresses == Words{"node1", "agent"});
  CHECK(parsed<SetupOptions>({"setup", "--", "agent"}).addresses == Words{"agent"});
  CHECK(parsed<SetupOptions>({"setup", "--alone"}).alone);
  const auto agent =
      parsed<AgentSetupOptions>({"setup", "agent", "db7", "--node", "[::1]:5", "--node", "a,b:6"});
  CHECK(agent.name == "db7");
  CHECK(agent.nodes == Words{"[::1]:5", "a,b:6"});
  CHECK(agent.days == 730);
  CHECK(parsed<AgentSetupOptions>({"setup", "agent", "--from", "f"}).from == "f");
  CHECK(has(error_of({"setup", "agent", "db7", "--alone"}), "--alone"));
  CHECK(has(error_of({"setup", "--folder", "f", "agent", "db7"}), "--folder"));
  CHECK(has(error_of({"setup", "agent", "db7", "--from", "f"}), "--from"));
  CHECK(has(error_of({"setup", "agent", "db7", "--days", "0"}), "--days"));
}

TEST_CASE("a command accepts the global options, but not the arguments of its parent") {
  CHECK(has(error_of({"setup", "agent", "db7", "db8"}), "\"db8\" is an unexpected argument"));
  const auto with_json = parse_words({"setup", "agent", "db7", "--json"});
  REQUIRE(with_json.has_value());
  CHECK(with_json->json);
  const auto with_help = parse_words({"setup", "agent", "--help"});
  REQUIRE_FALSE(with_help.has_value());
  const std::string& help = with_help.error().text;
  CHECK(
      help.starts_with("Let a machine outside the cluster take locks\n"
                       "Usage: lockctl setup agent [NAME] [OPTIONS]\n"));
  CHECK_FALSE(has(help, "--alone"));
}

TEST_CASE("letters of one dash stand together, with the value of the last") {
  const RunOptions run = parsed<RunOptions>({"run", "-sw5", "job", "true"});
  CHECK(run.mode == base::LockMode::pr);
  CHECK(run.wait == 5s);
  CHECK(parsed<RunOptions>({"run", "-xqn", "job", "true"}).wait == 0s);
}

TEST_CASE("a command that does not exist is named, with what is near") {
  const std::vector<std::pair<std::string, std::string>> near = {
      {"release", "unlock"},  {"list", "ls"},
      {"lokc", "lock"},       {"unlokc", "unlock"},
      {"stat", "status"},     {"exec", "run"},
      {"memebrs", "members"}, {"deadlock", "deadlocks"},
      {"acquire", "lock"},    {"ringlog", "ring-log"}};
  for (const auto& [typed, meant] : near) {
    const std::string error = error_of({typed, "x"});
    CHECK(has(error, "unknown command \"" + typed + "\""));
    CHECK(has(error, "Did you mean \"" + meant + "\"?"));
  }
  CHECK_FALSE(has(error_of({"frobnicate"}), "Did you mean"));
  CHECK(has(error_of({"evs", "sned"}), "\"send\""));
  CHECK(has(error_of({"evs"}), "join, send, members"));
  CHECK(has(error_of({"a\x1b[2J"}), "\\x1b"));
}

TEST_CASE("an option that does not exist is named, with what is near") {
  CHECK(has(error_of({"lock", "x", "--timeout", "5"}), "Did you mean \"--wait\"?"));
  CHECK(has(error_of({"run", "x", "--nonblock", "--", "true"}), "Did you mean \"--try\"?"));
  CHECK(has(error_of({"ls", "--jsno"}), "Did you mean \"--json\"?"));
  CHECK(has(error_of({"lock", "-Z"}), "unknown option \"-Z\""));
  CHECK(has(error_of({"lock", "-Z"}), "after \"--\""));
  CHECK(has(error_of({"--wait", "5s", "lock", "x"}), "lockctl run --wait"));
  CHECK(has(error_of({"lock", "x", "--wait"}), "--wait needs a value"));
  CHECK(has(error_of({"lock", "x", "-w1", "--wait=2"}), "--wait was given twice"));
  CHECK(has(error_of({"lock", "x", "y"}), "\"y\" is an unexpected argument"));
}

TEST_CASE("lockctl alone shows examples first") {
  const std::string text = error_of({});
  CHECK(text.find("lockctl run backup -- ./backup.sh") < text.find("--help"));
  CHECK(text.size() < 1000);
}

TEST_CASE("help is that of the verb, wherever it is asked for") {
  for (const Words& words : {Words{"evs", "send", "--help"}, Words{"--help", "evs", "send"},
                             Words{"evs", "--help", "send", "--frob"}}) {
    const auto help = parse_words(words);
    REQUIRE_FALSE(help.has_value());
    CHECK(help.error().exit_code == kOk);
    CHECK(has(help.error().text, "Usage: lockctl evs send GROUP... [OPTIONS]"));
  }
  CHECK(has(parse_words({"run", "-h"}).error().text,
            "Usage: lockctl run NAME [OPTIONS] -- COMMAND..."));
}

TEST_CASE("a wait is a time, and none that is empty or negative") {
  CHECK(parsed<LockOptions>({"lock", "x", "--wait", "5"}).wait == 5s);
  CHECK(parsed<LockOptions>({"lock", "x", "--wait", "5m30s"}).wait == 330s);
  CHECK(parsed<LockOptions>({"lock", "x", "--wait", "0"}).wait ==
        parsed<LockOptions>({"lock", "x", "-n"}).wait);
  for (const std::string wait : {"", "-1", "1e9", "5 s", "soon", "5S"}) {
    for (const Words& words :
         {Words{"lock", "x", "--wait", wait}, Words{"run", "x", "--wait=" + wait, "--", "true"},
          Words{"barrier", "x", "-p", "2", "--wait", wait}}) {
      CAPTURE(wait);
      const std::string error = error_of(words);
      CHECK(has(error, "--wait"));
      CHECK(has(error, "500ms"));
    }
  }
  CHECK(has(error_of({"lock", "x", "--wait", "-1"}), "indefinitely"));
  for (const std::string option : {"--grace", "--hold-at-least"}) {
    CHECK(has(error_of({"run", "x", "-n", option, "", "--", "true"}), "500ms"));
  }
  CHECK(has(error_of({"barrier", "x", "-p", "2", "--patience", ""}), "500ms"));
}

namespace {

using Kind = Cursor::Kind;

Cursor cursor(const Words& line) {
  std::vector<const char*> words;
  for (const std::string& word : line) words.push_back(word.c_str());
  return cursor_at(words);
}

Words offered(const Words& line) {
  Words words;
  const Cursor at = cursor(line);
  CHECK(at.kind == Kind::words);
  for (const Candidate& candidate : at.words) words.push_back(at.kept + candidate.word);
  return words;
}

bool offers(const Words& words, const std::string& word) {
  return std::ranges::find(words, word) != words.end();
}

constexpr const char* kBreaks = " \t\n\"'@><=;|&(:";

// What bash has in the line after the completion, if the word at the cursor is to mean `wanted`.
// bash keeps the beginning of the word: up to the open quote, or to the last character that
// divides.
std::string completed(const std::string& kept, const std::string& typed,
                      const std::string& wanted) {
  const BashWord word = read_bash_word(kept + typed, kBreaks);
  const auto rest = bash_word_of(wanted.substr(word.replaced), word.quote);
  REQUIRE(rest.has_value());
  return kept + *rest;
}

}  // namespace

TEST_CASE("commands are offered with their help") {
  CHECK(offered({"r"}) ==
        Words{"run", "ready", "ring-log", "rules", "revoke", "restore", "recover", "raise-tokens"});
  CHECK(cursor({"ru"}).words.front().help.starts_with("Run a command"));
  CHECK(offered({"members", "set-v"}) == Words{"set-votes"});
  CHECK(offered({"setup", "a"}) == Words{"agent"});
  CHECK(offered({"setup", "node1", "a"}).empty());
  CHECK(offered({"rules", "add", "d"}) == Words{"deny"});
  CHECK(offered({"rules", "add", "deny", "everyone", "re"}) == Words{"read"});
  CHECK(offered({"complet"}).empty());
  CHECK(offered({"no-such-command", ""}).empty());
}

TEST_CASE("options are offered as long as they fit") {
  CHECK(offered({"status", "--r"}) == Words{"--ring"});
  const Words all = offered({"run", "--shared", "-w5", "job", "--"});
  CHECK(offers(all, "--quiet"));
  CHECK(offers(all, "--json"));             // Of lockctl.
  CHECK_FALSE(offers(all, "--exclusive"));  // Not with --shared.
  CHECK_FALSE(offers(all, "--wait"));       // It is there.
  CHECK(offers(offered({"show", "job", ""}), "--lockspace"));
  CHECK(cursor({"show", "--", "--l"}).words.empty());
}

TEST_CASE("values are offered where the option says which there are") {
  CHECK(offered({"run", "--on-lost", ""}) == Words{"term", "kill", "freeze"});
  CHECK(offered({"run", "--on-lost=k"}) == Words{"--on-lost=kill"});
  CHECK(offered({"lock", "-m", "P"}) == Words{"PR", "PW"});
  CHECK(offered({"watch", "--type", "granted,rel"}) == Words{"granted,released"});
  CHECK(offered({"run", "--wait", ""}).empty());
}

TEST_CASE("names are asked of the daemon that the line names") {
  const Cursor lock = cursor({"--socket", "/s", "show", "--lockspace=a b", "jo"});
  CHECK(lock.kind == Kind::locks);
  CHECK(lock.typed == "jo");
  CHECK(lock.socket == "/s");
  CHECK(lock.lockspace == "a b");
  CHECK_FALSE(lock.any_text);
  CHECK(cursor({"show", "--", ""}).any_text);
  CHECK(cursor({"show", ""}).lockspace == "default");
  CHECK(cursor({"ls", ""}).lockspace.empty());
  CHECK(cursor({"watch", "--name", ""}).kind == Kind::locks);
  CHECK(cursor({"run", "--name=jo"}).kept == "--name=");
  CHECK(cursor({"barrier", ""}).kind == Kind::barriers);
  CHECK(cursor({"ls", "--barriers", ""}).kind == Kind::barriers);
  CHECK(cursor({"why", "--lockspace", ""}).kind == Kind::lockspaces);
  CHECK(cursor({"members", "remove", ""}).kind == Kind::members);
  CHECK(cursor({"members", "add", ""}).kind == Kind::strangers);
  CHECK(cursor({"members", "set-name", ""}).kind == Kind::members);
  CHECK(cursor({"members", "set-name", "1", ""}).kind == Kind::words);  // It is a new one.
  CHECK(cursor({"import", ""}).kind == Kind::files);
  CHECK(cursor({"evs", "send", "a", ""}).kind == Kind::groups);
  CHECK(cursor({"groups", ""}).kind == Kind::states);
  CHECK(cursor({"groups", "give-up", "store", ""}).kind == Kind::copies);
  CHECK(cursor({"groups", "give-up", "store", ""}).group == "store");
  CHECK(cursor({"keys", "/key", "--use", ""}).key_file == "/key");
}

TEST_CASE("the shell completes files, and commands of their own") {
  CHECK(cursor({"keygen", "/et"}).kind == Kind::files);
  CHECK(cursor({"--socket=/ru"}).kind == Kind::files);
  for (const Words& line :
       {Words{"run", "job", "--", ""}, Words{"run", "job", "--", "make", "--al"}}) {
    CHECK(cursor(line).kind == Kind::command);
    CHECK(cursor(line).command == 3);
  }
  CHECK(cursor({"run", "-n", "job", "ma"}).command == 3);
  CHECK(cursor({"run", "--name", "job", "make", "-j"}).command == 3);
  CHECK(offered({"run", "job", ""}).front() == "--");
}

TEST_CASE("what bash gets is read as the name, whatever quote is open") {
  const std::string name = "a b$(x)`y`'z'\\~*;";
  const std::string plain = "a\\ b\\$\\(x\\)\\`y\\`\\'z\\'\\\\\\~\\*\\;";
  CHECK(completed("", "", name) == plain);
  CHECK(completed("", "a\\ ", name) == plain);
  CHECK(completed("", "\"a b\"\\$", name) == plain);
  CHECK(completed("\"", "a b", name) == "\"a b\\$(x)\\`y\\`'z'\\\\~*;");
  CHECK(completed("'", "a b", name) == "'a b$(x)`y`'\\''z'\\''\\~*;");
  CHECK(completed("jobs:", "a", "jobs:a b") == "jobs:a\\ b");
  CHECK(completed("--name=", "", "--name=$x") == "--name=\\$x");
  CHECK_FALSE(bash_word_of("a!b", '"').has_value());
}

TEST_CASE("words of bash are read, and nothing in them is executed") {
  CHECK(read_bash_word("a\\ b\"c d\"'e\\'", "").text == "a bc de\\");
  CHECK(read_bash_word("\"a\\$b\\c", "").text == "a$b\\c");
  CHECK(read_bash_word("a\\", "").text == "a");
  for (const char* word : {"$x", "a$(x)", "`x", "\"$x"}) CHECK(read_bash_word(word, "").expands);
  for (const char* word : {"\\$x", "'$x", "\"\\$x"}) CHECK_FALSE(read_bash_word(word, "").expands);
}
