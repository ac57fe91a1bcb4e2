// Access rules apply to the groups of libcpg by the names that programs use.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/cpg_name.h"
#include "lockd/clients/access/access_rules.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

const std::string kLongCpgName = "billing/a-name-that-does-not-fit-into-a-key";

base::AccessRule rule_for_all(bool allow, const std::string& name) {
  base::AccessRule rule;
  rule.allow = allow;
  rule.name = name;
  return rule;
}

bool denies_group(const std::vector<base::AccessRule>& rules, const base::GroupKey& group,
                  const std::string& title = {}) {
  AccessRules access(990);
  access.use(rules);
  return access.group_refusal(Peer{1000, 1000, 1}, group, title).has_value();
}

// Judges one deny rule against a client that passes the name along, as libcpg does.
bool denies_cpg_name(const std::string& pattern, const std::string& name) {
  return denies_group({rule_for_all(false, pattern)}, base::cpg_key_of(name), name);
}

}  // namespace

TEST_CASE("a rule covers a CPG group by its name, with or without a terminating zero") {
  for (const std::string& name : {std::string("crmd"), std::string(26, 'n'), std::string(27, 'n'),
                                  kLongCpgName, std::string(127, 'n')}) {
    for (const std::string& sent : {name, name + '\0'}) {
      CAPTURE(sent);
      CHECK(denies_cpg_name(name, sent));
      CHECK(denies_cpg_name(name.substr(0, 3) + "*", sent));
      CHECK_FALSE(denies_cpg_name(name.substr(1), sent));
      CHECK_FALSE(denies_cpg_name(name + "x", sent));
      CHECK_FALSE(denies_cpg_name("other*", sent));
    }
  }
}

TEST_CASE("a rule that spells out the key of a CPG group covers it too") {
  CHECK(denies_cpg_name("cpg4:crmd", "crmd"));
  CHECK(denies_cpg_name("cpg5:crmd", std::string("crmd\0", 5)));
  CHECK(denies_cpg_name("cpg*", "crmd"));
  CHECK(denies_cpg_name("cpg*", kLongCpgName));
  CHECK(denies_cpg_name(name_of(base::cpg_key_of(kLongCpgName)), kLongCpgName));
  const base::GroupKey crmd = base::cpg_key_of("crmd");
  for (const char* allowed : {"crmd", "cpg4:crmd"}) {
    CHECK_FALSE(denies_group({rule_for_all(true, allowed), rule_for_all(false, "*")}, crmd));
  }
}

TEST_CASE("withholding or faking a long CPG name gets past no rule") {
  const base::GroupKey group = base::cpg_key_of(kLongCpgName);
  for (const std::string& title : {std::string(), "public/" + kLongCpgName.substr(7)}) {
    CAPTURE(title);
    CHECK(denies_group({rule_for_all(false, kLongCpgName)}, group, title));
    CHECK(denies_group({rule_for_all(false, "billing/*")}, group, title));
    CHECK(denies_group({rule_for_all(true, "public/*"), rule_for_all(false, "*")}, group, title));
    CHECK_FALSE(denies_group({rule_for_all(false, "crmd")}, group, title));
  }
}

TEST_CASE("a key that only resembles that of a CPG group has no second name") {
  for (const char* text : {"cpg3:crmd", "cpg04:crmd", "cpg4#crmd", "cpg#", "cpg999#0", "cpg"}) {
    CAPTURE(text);
    base::GroupKey group;
    std::ranges::copy(base::bytes_of(text), group.bytes.begin());
    CHECK_FALSE(denies_group({rule_for_all(false, "crm*")}, group, "crmd"));
  }
}

TEST_CASE("a daemon checks a long CPG name when a program enters, sends and lists") {
  Cluster cluster(1);
  cluster.form_all();
  cluster.pass(5s);
  cluster.set_rules({rule_for_all(false, "billing/*")});
  const auto enter = [&](std::uint32_t uid, const std::string& name) -> Client& {
    Client& client = cluster.connect(0, uid);
    client.hello(protocol::HelloKind::evs);
    client.send(protocol::EvsEnter{1, base::cpg_key_of(name), uid + 1, "program", name});
    return client;
  };
  CHECK_FALSE(enter(0, kLongCpgName).closed);
  Client& denied = enter(1000, kLongCpgName);
  REQUIRE(denied.closed);
  CHECK(denied.next<protocol::Refused>().value().error == protocol::Refusal::not_permitted);

  const std::string other = "public/" + kLongCpgName;
  Client& client = enter(1000, other);
  client.send(protocol::EvsMulticast{{}, {base::cpg_key_of(other)}, {}});
  CHECK(client.next<protocol::EvsDelivery>().has_value());
  client.send(protocol::EvsProcessesQuery{2, {}});
  const auto listed = client.next<protocol::EvsProcesses>().value().processes;
  REQUIRE(listed.size() == 1);
  CHECK(listed[0].title == other);
  client.send(protocol::EvsMulticast{{}, {base::cpg_key_of(kLongCpgName)}, {}});
  CHECK(client.closed);
}

}  // namespace lockd::test
