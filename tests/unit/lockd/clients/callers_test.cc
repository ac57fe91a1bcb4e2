// The cluster's callers in the member set, and the commands that change them (operate/callers.md).
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "lockd/admin/caller_command.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test::callers {
namespace {

using protocol::ChangeOutcome;

base::TokenHash hash_of(std::size_t number) {
  return {static_cast<std::byte>(number)};
}

base::ApiAuthority largest_authority(char filler) {
  return {std::string(base::ApiAuthority::kCertificateBytesMax, filler),
          std::string(base::ApiAuthority::kKeyBytesMax, 'k')};
}

protocol::CallerList list_of(std::uint32_t version, std::vector<base::CallerToken> tokens = {}) {
  return {0, version, true, true, 0s, 2s, {{}, {}, std::move(tokens)}};
}

TEST_CASE("a full list of callers has its own room [safety rule 137]") {
  MemberSet set;
  set.format = kNewestFormat;
  set.settings.holds_format = true;
  const std::size_t without = bytes_of(set);
  base::LockApi& api = set.settings.lock_api;
  api.authorities = {largest_authority('a'), largest_authority('b')};
  for (std::size_t number = 0; number < 160; ++number)
    api = base::changed(api, {{{"thirteen-long", hash_of(number)}}}).value();
  CHECK(base::changed(api, {{{"a", hash_of(200)}}}).error().starts_with("the list of callers is"));
  CHECK(bytes_of(set) == without);

  set.settings.more.resize(kMemberSetBytesMax - without);
  base::Buffer bytes;
  base::ByteWriter out(bytes);
  write_member_set(out, set);
  CHECK(bytes.size() <= kMemberSetBytesMax + base::kLockApiBytesMax);
  base::ByteReader in(bytes);
  CHECK(read_member_set(in) == set);
  CHECK(in.finish());
}

TEST_CASE("no answer has the key of an authority [safety rule 137]") {
  Cluster cluster(1);
  cluster.start(0);
  cluster.form_all();
  Client& root = cluster.connect(0, 0);
  root.hello(protocol::HelloKind::query);
  const std::uint32_t version = cluster.daemon(0).replica().member_set()->version;
  root.send(protocol::ChangeCallers{1, version, {{}, {}, {}, largest_authority('a')}});
  cluster.settle();
  REQUIRE(cluster.daemon(0).poll_new_ring());
  cluster.form_all();
  root.send(protocol::CallersQuery{2, protocol::WebServer{}});
  const auto authorities = root.next<protocol::CallerList>().value().api.authorities;
  CHECK(authorities == std::vector{base::ApiAuthority{largest_authority('a').certificate}});
  CHECK(cluster.record(0).set->settings.lock_api.authorities.at(0) == largest_authority('a'));
}

TEST_CASE("a command plans only from a recent set that is done [safety rule 138]") {
  CallerCommand command({10s, 10s}, plan_removal("billing", ""));
  protocol::CallerList list = list_of(5, {{"billing", hash_of(1)}});
  SUBCASE("the node is in no epoch") {
    list.age.reset();
  }
  SUBCASE("the list is older than the command") {
    list.age = 1001ms;
  }
  SUBCASE("the set is not done") {
    list.is_done = false;
  }
  command.on_list({11s, 11s}, list);
  CHECK(command.request() == nullptr);
  CHECK(!command.result());
  command.on_list({11s, 11s}, list_of(6, list.api.tokens));
  REQUIRE(command.request() != nullptr);
  CHECK(command.request()->from == 6);
}

TEST_CASE("a command that has lost plans again [safety rule 138]") {
  const protocol::ChangeAnswer refused{0, ChangeOutcome::refused, 6, "no"};
  SUBCASE("an addition draws a new token, and keeps the winner's authority") {
    std::size_t drawn = 0;
    CallerCommand command({}, plan_addition(
                                  "billing", [&] { return hash_of(++drawn); },
                                  [] { return largest_authority('a'); }));
    command.on_list({}, list_of(5));
    CHECK(command.request()->change.listener.value().is_enabled);
    command.on_answer(refused);
    protocol::CallerList later = list_of(6);
    later.api.authorities = {largest_authority('b')};
    command.on_list({}, later);
    CHECK(*command.request() == protocol::ChangeCallers{0, 6, {{{"billing", hash_of(2)}}}});
  }
  const base::CallerToken first{"billing", hash_of(1)};
  CallerCommand removal({}, plan_removal("billing", ""));
  removal.on_list({}, list_of(5, {first}));
  removal.on_answer(refused);
  SUBCASE("a removal leaves newer tokens alone") {
    removal.on_list({}, list_of(6, {first, {"billing", hash_of(2)}}));
    CHECK(removal.request()->change.removed == std::vector{first});
  }
  SUBCASE("a second refusal of the same version is final") {
    removal.on_list({}, list_of(5, {first}));
    CHECK(!removal.result());
    removal.on_answer(refused);
    removal.on_list({}, list_of(5, {first}));
    CHECK(removal.result().value().error() == "no");
  }
}

}  // namespace
}  // namespace lockd::test::callers
