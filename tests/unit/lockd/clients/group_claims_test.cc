// Whole daemons answer claims, keep the entries of their copies, and list them
// (docs/internals/group-grants.md).
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "evs/process_word.h"
#include "tests/sim/note_files.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test::claims {
namespace {

using base::MemberRole;
using base::NoteState;
using protocol::ChangeOutcome;
using protocol::CopyState;
using Outcome = base::GrantVerdict::Outcome;
using Purpose = base::GrantClaim::Purpose;
using States = std::vector<CopyState>;

const base::GroupKey kStore{{std::byte{'s'}}};

struct Member {
  Client* client = nullptr;
  base::MemberId id;
  sim::NoteFiles::Descriptor note;  // The process exits when this is reset.
};

struct Rig {
  Cluster cluster;
  std::array<std::shared_ptr<sim::NoteFiles>, 3> files;
  sim::NoteFiles::Descriptor passed;
  std::uint64_t retries = 0;

  explicit Rig(base::Duration warm_up = 16s,
               std::optional<std::uint64_t> token_range = std::nullopt)
      : cluster(3) {
    cluster.configure = [this, token_range](std::size_t node, ReplicaConfig& config) {
      config.token_range = token_range.value_or(config.token_range);
      config.boot_id = files[node]->boot;
      config.machine_id = node + 1;
    };
    cluster.copy_notes_of = [this](std::size_t node) { return files[node]; };
    for (std::size_t node = 0; node < files.size(); ++node) {
      files[node] = std::make_shared<sim::NoteFiles>();
      files[node]->pass = [this](ConnectionId, const base::NoteName&,
                                 sim::NoteFiles::Descriptor file) { passed = std::move(file); };
      cluster.start(node);
    }
    cluster.form_all();
    for (const base::Duration end = cluster.now.boot + warm_up; cluster.now.boot < end;) {
      cluster.pass(100ms);
      if (cluster.daemon(0).poll_new_ring()) cluster.form_all();
    }
  }

  // What the member has received stays unread.
  Member enter(std::size_t node, const base::CopyId& copy, const Peer& peer = {1000, 1000, 7}) {
    Client& client = cluster.connect(node, peer);
    client.hello(protocol::HelloKind::evs);
    client.send(protocol::ProcessId{7});
    client.send(group_enter(kStore, 7, "store", MemberRole::joiner, copy));
    Member member{
        &client, {cluster.daemon(node).instances().processes().self()}, std::move(passed)};
    for (const auto& response : client.received) {
      if (const auto* view = std::get_if<protocol::GroupView>(&response))
        member.id.number = view->own_number;
    }
    if (member.note) member.note->state = NoteState::received;
    return member;
  }

  base::GrantClaim claim(const Member& member, Purpose purpose,
                         const base::StatePosition& position = {},
                         std::vector<base::MemberId> heard = {}) {
    const base::RingId ring = cluster.daemon(member.client->node()).instances().processes().ring();
    return {{ring, 1, ++retries}, purpose, position, UINT64_MAX, false, false, std::move(heard)};
  }

  static std::optional<base::GrantVerdict> answer(const Member& member) {
    while (auto verdict = member.client->next<base::GrantVerdict>()) {
      if (verdict->view != base::ViewId{}) return verdict;
    }
    return std::nullopt;
  }
  static base::GrantVerdict ask(const Member& member, const base::GrantClaim& claim) {
    member.client->send(claim);
    return answer(member).value();
  }
  Outcome outcome(const Member& member, Purpose purpose) {
    return ask(member, claim(member, purpose)).outcome;
  }

  template <typename Answer>
  Answer query(const protocol::Request& request) {
    Client& client = cluster.connect(0);
    client.hello(protocol::HelloKind::query);
    client.send(request);
    return client.next<Answer>().value();
  }
  States states() {
    States all;
    for (const auto& row : query<protocol::Copies>(protocol::CopiesQuery{}).copies)
      all.push_back(row.state);
    return all;
  }
  ChangeOutcome give_up(std::uint64_t copy) {
    return query<protocol::ChangeAnswer>(protocol::GiveUpCopies{1, kStore, copy}).outcome;
  }

  const GroupRecord* record() {
    return cluster.daemon(0).replica().table()->group_copies().find(kStore);
  }
  bool is_listed(std::uint64_t copy) {
    cluster.pass(1s);
    return record() != nullptr && record()->find(copy) != nullptr;
  }
  bool has_logged(UpdateCopies::Cause cause) const {
    return std::ranges::any_of(cluster.events, [&](const DaemonEvent& event) {
      const auto* given_up = std::get_if<CopiesGivenUp>(&event);
      return given_up != nullptr && given_up->cause == cause;
    });
  }
};

// Copies 1 and 2 are complete, on the first two nodes.
struct Pair : Rig {
  Member a = enter(0, {1, 1, true});
  Member b = enter(1, {2, 1, true});
  std::uint64_t generation = ask(a, claim(a, Purpose::create, {}, {b.id})).generation;

  Pair() {
    for (const Member* member : {&a, &b}) member->client->send(base::CopyStatus{generation});
    REQUIRE(states() == States{CopyState::complete, CopyState::complete});
  }

  base::StatePosition whole() const { return base::StatePosition{generation}.whole(); }
  void bring_back() {
    cluster.start(1);
    cluster.form_all();
  }
};

// ---- Claims ----

TEST_CASE("a new table creates no record while copies may still return") {
  Rig rig(1s);
  const Member a = rig.enter(0, {1, 1, true});
  CHECK(rig.outcome(a, Purpose::create) == Outcome::postponed);
  rig.cluster.pass(15s);
  CHECK(rig.outcome(a, Purpose::create) == Outcome::granted);
}

TEST_CASE_FIXTURE(Rig, "a group has neither notes nor a record until it needs them") {
  CHECK_FALSE(files[0]->has_folder());
  const Member a = enter(0, {1, 1, true});
  CHECK(a.client->next<base::GrantVerdict>().value().outcome == Outcome::unlisted);
  CHECK(a.client->next<protocol::GroupView>().value().uses_grants);
  CHECK(outcome(a, Purpose::ask) == Outcome::unlisted);
  CHECK(outcome(a, Purpose::renew) == Outcome::unlisted);
  CHECK(states() == States{CopyState::unlisted});
  a.client->send(claim(a, Purpose::create));
  CHECK(a.client->next<base::GrantVerdict>().value().outcome == Outcome::listed);
  CHECK(answer(a).value().is_gap);
  CHECK(states() == States{CopyState::incomplete});
}

TEST_CASE_FIXTURE(Pair, "a claim waits for a table, and is then out of date") {
  cluster.form({0, 2});
  cluster.form({1});
  b.client->send(claim(b, Purpose::renew, whole()));
  CHECK_FALSE(answer(b));
  CHECK(enter(1, {3, 1, true}).client->next<base::GrantVerdict>().value().outcome ==
        Outcome::unknown);
  cluster.form_all();
  cluster.pass(1s);
  CHECK(answer(b).value().outcome == Outcome::postponed);
  CHECK(ask(b, claim(b, Purpose::renew, whole())).generation > generation);
}

TEST_CASE("a slow disk delays a grant, but not the entry of a member") {
  constexpr std::uint64_t kTokens = 64;
  Rig rig(16s, kTokens);
  const Member a = rig.enter(0, {1, 1, true});
  rig.cluster.disks_write = false;
  std::uint64_t grants = 0;
  do {
    REQUIRE(++grants <= 2 * kTokens);
    a.client->send(rig.claim(a, Purpose::create));
  } while (Rig::answer(a));
  CHECK(rig.enter(0, {2, 1, true}).client->next<base::GrantVerdict>().value().outcome ==
        Outcome::listed);
  rig.cluster.disks_write = true;
  rig.cluster.settle();
  CHECK(Rig::answer(a).value().outcome == Outcome::granted);
}

TEST_CASE_FIXTURE(Pair, "a refusal names the missing copies, and a claim can give them up") {
  cluster.form({0, 2});
  a.client->send(protocol::EvsExit{2, kStore});
  const Member newcomer = enter(2, {3, 1, true});
  base::GrantClaim question = claim(newcomer, Purpose::ask);
  const base::GrantVerdict refusal = ask(newcomer, question);
  CHECK(refusal.outcome == Outcome::refused);
  CHECK(refusal.advice.find("store (node 2, pid 7)") != std::string::npos);
  CHECK(refusal.advice.find("lockctl groups give-up s") != std::string::npos);
  question.gives_up = true;
  CHECK(ask(newcomer, question).outcome == Outcome::unlisted);
  CHECK(has_logged(UpdateCopies::Cause::given_up));
}

TEST_CASE_FIXTURE(Pair, "many members that claim and report at once share their commands") {
  std::vector<Member> crowd;
  while (crowd.size() < 300) crowd.push_back(enter(0, {10 + crowd.size(), 1, true}));
  const auto commands_for = [&](const protocol::Request& request) {
    const std::uint64_t before = cluster.daemon(0).replica().last_command();
    cluster.unheard = {0};
    for (const Member& member : crowd) member.client->send(request);
    cluster.unheard.clear();
    cluster.pass(1s);
    return cluster.daemon(0).replica().last_command() - before;
  };
  CHECK(commands_for(claim(a, Purpose::renew, whole())) <= 3);
  for (const Member& member : crowd)
    CHECK(answer(member).value().generation == record()->generation);
  CHECK(commands_for(base::CopyStatus{record()->generation}) <= 2);

  const auto first = query<protocol::Copies>(protocol::CopiesQuery{}).copies;
  auto rest = query<protocol::Copies>(protocol::CopiesQuery{1, kStore, first.back().member}).copies;
  rest.insert(rest.end(), first.begin(), first.end());
  CHECK(rest.size() == 302);
  CHECK(std::ranges::count(rest, CopyState::complete, &protocol::ListedCopy::state) == 300);
}

// A node of 0.11.0 still admits such members.
TEST_CASE_FIXTURE(Pair, "no view uses grants while it has a member with a state but no copy id") {
  const evs::ProcessGroups& processes = cluster.daemon(2).instances().processes();
  const evs::ProcessPlace place{kStore, 7, evs::kFirstMemberNumber + 9};
  const auto deliver = [&](const evs::ProcessWord::Body& body) {
    evs::Delivery delivery{processes.self(),
                           processes.ring(),
                           1,
                           0,
                           evs::Service::agreed,
                           encode(evs::ProcessWord{processes.ring(), body, true})};
    delivery.payload.push_back(static_cast<std::byte>(PayloadKind::process));
    for (const std::size_t node : {0U, 1U})
      cluster.daemon(node).handle_event(cluster.now, delivery);
    cluster.settle();
  };
  a.client->received.clear();
  deliver(evs::ProcessEnters{{place, "store", "", MemberRole::joiner}});
  CHECK_FALSE(a.client->next<protocol::GroupChange>().value().uses_grants);
  CHECK(outcome(a, Purpose::create) == Outcome::postponed);
  deliver(evs::ProcessLeaves{place});
  CHECK(a.client->next<protocol::GroupChange>().value().uses_grants);
}

TEST_CASE_FIXTURE(Pair, "a member with a state but no copy id is refused [safety rule 144]") {
  const Member member = enter(2, {});
  CHECK(member.client->next<protocol::Refused>().value().error == protocol::Refusal::malformed);
  CHECK(states() == States{CopyState::complete, CopyState::complete});
}

// ---- Proofs ----

TEST_CASE_FIXTURE(Pair, "an entry ends when its member leaves or exits") {
  SUBCASE("it leaves") {
    b.client->send(protocol::EvsExit{2, kStore});
  }
  SUBCASE("it exits") {
    b.note.reset();
    b.client->hang_up();
  }
  SUBCASE("its note is released after its socket") {
    b.client->hang_up();
    CHECK(is_listed(2));
    b.note.reset();
  }
  SUBCASE("it ends while its node has no quorum") {
    cluster.form({0, 2});
    cluster.form({1});
    b.note.reset();
    b.client->hang_up();
    cluster.pass(2 * 60s);
    cluster.form_all();
  }
  CHECK_FALSE(is_listed(2));
  CHECK(record()->ended == generation);
  cluster.pass(62s);
  CHECK(files[1]->folder.value().empty());
}

TEST_CASE_FIXTURE(Pair, "without a note only a client's own hang-up ends a copy that rejoins") {
  Peer peer = peer_behind("web", 1000, 7);
  bool rejoins = true;
  bool closes = false;
  bool stays = true;
  HangUp how = HangUp::closed_by_client;
  SUBCASE("it exits") {
    stays = false;
  }
  SUBCASE("its connection breaks") {
    how = HangUp::broken;
  }
  SUBCASE("it does not rejoin") {
    how = HangUp::broken;
    rejoins = stays = false;
  }
  SUBCASE("it has sent Close") {
    closes = true;
  }
  SUBCASE("it is forwarded") {
    peer = {1000, 1000, 8};
  }
  const Member c = enter(2, {3, 1, rejoins}, peer);
  CHECK_FALSE(c.note);
  REQUIRE(ask(a, claim(a, Purpose::renew, whole())).outcome == Outcome::granted);
  if (closes) c.client->send(protocol::Close{});
  c.client->hang_up(how);
  CHECK(is_listed(3) == stays);
}

TEST_CASE_FIXTURE(Pair, "a restarted daemon ends an entry only on proof") {
  cluster.kill(1);
  cluster.form({0, 2});
  States expected{CopyState::complete};
  SUBCASE("the process runs") {
    expected.push_back(CopyState::running);
  }
  SUBCASE("the process has exited") {
    b.note.reset();
  }
  SUBCASE("the member has stopped") {
    b.note->state = NoteState::stopped;
  }
  SUBCASE("the machine has rebooted") {
    files[1]->reboot();
  }
  SUBCASE("the boot id is new, but the note is held") {
    ++files[1]->boot;
    expected.push_back(CopyState::running);
  }
  SUBCASE("the note was never received") {
    std::exchange(b.note, nullptr)->state = NoteState::unknown;
    expected.push_back(CopyState::absent);
  }
  SUBCASE("the folder was deleted") {
    files[1]->folder.reset();
    expected.push_back(CopyState::absent);
  }
  SUBCASE("the folder is a copy") {
    files[1]->folder = files[1]->copy();
    expected.push_back(CopyState::absent);
  }
  bring_back();
  cluster.pass(2s);
  CHECK(states() == expected);
}

TEST_CASE_FIXTURE(Pair, "a copy that a late claim lists again is ended again") {
  cluster.unheard = {0};
  a.client->send(claim(a, Purpose::renew, whole()));
  b.note.reset();
  b.client->hang_up();
  REQUIRE(record()->find(2) == nullptr);
  cluster.unheard.clear();
  CHECK_FALSE(is_listed(2));
  CHECK(record()->ended > generation);
}

TEST_CASE_FIXTURE(Pair, "the end of an abandoned connection does not end its copy") {
  const Member again = enter(2, {2, 2, true});
  b.note.reset();
  b.client->hang_up();
  CHECK(is_listed(2));
  CHECK(record()->find(2)->member == again.id);
}

// ---- Administration ----

TEST_CASE_FIXTURE(Pair, "only an absent copy that is not known to run can be given up") {
  CHECK(give_up(0) == ChangeOutcome::refused);
  CHECK(give_up(2) == ChangeOutcome::refused);
  CHECK(give_up(9) == ChangeOutcome::refused);
  b.client->hang_up(HangUp::broken);
  REQUIRE(is_listed(2));
  CHECK(give_up(0) == ChangeOutcome::refused);
  base::GrantClaim impatient = claim(a, Purpose::renew, {generation, 1});
  impatient.gives_up = true;
  CHECK(ask(a, impatient).outcome == Outcome::refused);

  cluster.form({0, 2});
  CHECK(states() == States{CopyState::complete, CopyState::absent});
  CHECK(give_up(2) == ChangeOutcome::under_way);
  CHECK(states() == States{CopyState::complete});
  cluster.form({0});
  CHECK_FALSE(query<protocol::Copies>(protocol::CopiesQuery{}).quorate);
  CHECK(give_up(0) == ChangeOutcome::refused);
}

TEST_CASE_FIXTURE(Pair, "the removal of a node ends its entries") {
  cluster.kill(1);
  cluster.form({0, 2});
  protocol::ChangeMember removal;
  removal.change = protocol::MemberChange::remove;
  removal.node = base::NodeId{2};
  for (int turns = 0; turns < 100 && record()->find(2) != nullptr; ++turns) {
    Client& root = cluster.connect(0, 0);
    root.hello(protocol::HelloKind::query);
    root.send(removal);
    cluster.pass(200ms);
    if (cluster.daemon(0).poll_new_ring()) cluster.form({0, 2});
  }
  CHECK_FALSE(is_listed(2));
  CHECK(has_logged(UpdateCopies::Cause::node_removed));
}

TEST_CASE_FIXTURE(Pair, "access rules apply to claims, listings and give-ups") {
  cluster.set_rules({base::AccessRule{}});
  cluster.form({0, 2});
  CHECK(states().empty());
  CHECK(give_up(2) == ChangeOutcome::refused);
  a.client->send(claim(a, Purpose::renew, whole()));
  CHECK(a.client->next<protocol::Refused>().value().error == protocol::Refusal::not_permitted);
  CHECK(record()->generation == generation);
}

TEST_CASE_FIXTURE(Rig, "only a member may claim or report") {
  CHECK(query<protocol::Refused>(base::GrantClaim{}).error == protocol::Refusal::malformed);
  CHECK(query<protocol::Refused>(base::CopyStatus{}).error == protocol::Refusal::malformed);
}

// ---- Pauses ----

TEST_CASE_FIXTURE(Pair, "a requested pause lasts a second, and only control messages overtake it") {
  const auto send = [&](const char* text, bool control) {
    const base::Bytes bytes = base::bytes_of(text);
    a.client->send(protocol::GroupSend{true, control, {b.id}, {bytes.begin(), bytes.end()}});
  };
  const auto received = [&] {
    std::string all;
    for (const auto& response : std::exchange(b.client->received, {})) {
      if (const auto* one = std::get_if<protocol::GroupDelivery>(&response))
        all += base::text_of(one->payload);
      if (std::holds_alternative<protocol::GroupChange>(response)) all += ".";
    }
    return all;
  };
  b.client->send(base::CopyStatus{generation, true});
  send("w", false);
  send("c", true);
  cluster.pass(800ms);
  CHECK(received() == "c");
  SUBCASE("the sender stays") {
    cluster.pass(400ms);
    CHECK(received() == "w");
  }
  SUBCASE("it leaves, which the reader must see at once") {
    a.client->send(protocol::EvsExit{2, kStore});
    cluster.pass(150ms);
    CHECK(received() == "w.");
  }
}

// ---- Words ----

// The test speaks for a node of 0.11.0 that has missed the rise to format 13.
struct Straggler {
  const base::Processor self{base::NodeId{1}, {}};
  const base::Processor other{base::NodeId{2}, {}};
  evs::ProcessGroups groups{self};
  std::uint64_t sequence = 0;

  void begin_ring() {
    evs::ConfigurationChange change;
    change.configuration.kind = evs::ConfigurationKind::regular;
    change.configuration.id = {++sequence, self.node, 1};
    change.configuration.members = {self, other};
    groups.on_configuration(change);
    while (const auto word = groups.poll_word(evs::kMessageBytesMax)) groups.on_word(self, *word);
    groups.on_other(self, groups.ring());
  }

  void list(bool numbered, bool has_copies) {
    const evs::ProcessList list{{{{kStore, 7, 7}, "", "", MemberRole::joiner, {5, 1, true}}}};
    const base::Buffer word = encode(evs::ProcessWord{groups.ring(), list, numbered, has_copies});
    CHECK(evs::encode(evs::decode_process_word(word).value()) == word);
    CHECK_FALSE(evs::decode_process_word(base::Bytes(word).first(word.size() - 1)));
    groups.on_word(other, word);
  }
};

TEST_CASE_FIXTURE(Straggler, "a ring that uses copy ids waits for a node to list them again") {
  begin_ring();
  list(true, false);
  groups.on_quorum(sequence);
  CHECK_FALSE(groups.settled());
  list(true, true);
  CHECK(groups.settled());
  CHECK(groups.uses_grants(kStore));
}

TEST_CASE_FIXTURE(Straggler, "a ring's lists refresh the copy ids of members that have stayed") {
  for (const bool has_copies : {false, true, false}) {
    begin_ring();
    list(true, has_copies);
    groups.on_quorum(0);
    CHECK(groups.settled());
    CHECK(groups.uses_grants(kStore) == has_copies);
  }
}

TEST_CASE_FIXTURE(Straggler, "the processes of a list without numbers are numbered by their ids") {
  begin_ring();
  list(false, false);
  REQUIRE(groups.settled());
  CHECK(groups.members_of(kStore)->contains({other, 7}));
}

}  // namespace
}  // namespace lockd::test::claims
