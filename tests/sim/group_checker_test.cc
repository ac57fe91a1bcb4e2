// Short histories for those properties of groups that no mutant violates first, or often.
#include <doctest/doctest.h>

#include "tests/sim/group_promise_checker.h"
#include "tests/sim/group_state_checker.h"

namespace sim {
namespace {

// Two members have entered on two nodes, and have met in ring 3.
struct TwoMembers : ProgramHost {
  TwoMembers() {
    options.nodes = 1;  // Every ring is a majority.
    install(1, {&a}, 0);
    install(2, {&b}, 0);
    install(3, {&a, &b}, 1);
  }

  GroupStream& enter(std::uint32_t program) {
    GroupStream& stream = streams.open(program, 1, base::MemberRole::joiner);
    stream.peer.id = {{base::NodeId{program + 1}, {}}, 1};
    return stream;
  }

  void install(std::uint64_t ring, const std::vector<GroupStream*>& members,
               std::uint32_t last_side) {
    ++time;
    group::View shared;
    shared.id.configuration.sequence = shared.epoch = ring;
    shared.quorate = true;
    for (const GroupStream* member : members) shared.members.push_back(member->peer);
    shared.members.back().side = last_side;
    streams.installed({},
                      {evs::ConfigurationKind::regular, shared.id.configuration, {a.peer.id.node}});
    for (GroupStream* member : members) {
      const group::Peer& other = (member == &a ? b : a).peer;
      group::View view = shared;
      view.self = member->peer.id;
      if (member->views.empty()) {
        view.joined = {member->peer};
      } else if (members.size() == 1 || last_side == 1) {
        if (last_side == 1) view.joined = {other};
        if (member->views.back()->members.size() == 2) view.left = {other};
      }
      const group::StreamEvent event = std::make_shared<const group::View>(view);
      streams.received(*member, event);
    }
  }

  MessageIndex send(GroupStream& from) {
    const MessageIndex index = streams.compose(from.program, 0, false, std::nullopt);
    streams.sent(from, streams.message(index).payload);
    return index;
  }

  void deliver_marked(GroupStream& to, MessageIndex index) {
    const GroupMessage& sent = streams.message(index);
    streams.received(to,
                     group::Message{sent.sender->peer.id, false, true, false, false, sent.payload});
  }

  std::string verdict() {
    streams.finish({});
    return run.violation ? run.violation->property : "";
  }

  Duration now() const override { return time; }
  void run_at(Duration, std::function<void()>) override {}
  void trace(const char*, std::size_t, const std::string&) override {}
  void aim_at(std::size_t, std::string_view, AimedFault) override {}
  std::optional<std::uint64_t> connect_program(std::size_t) override { return std::nullopt; }
  void send_from_program(std::uint64_t, base::Buffer) override {}
  void disconnect_program(std::uint64_t) override {}

  Duration time{};
  RunOptions options;
  Coverage coverage;
  GroupRun run{options, *this, coverage};
  GroupStreamChecker streams{run};
  GroupStream& a = enter(0);
  GroupStream& b = enter(1);
};

TEST_CASE_FIXTURE(TwoMembers, "members that have received different messages are not one side") {
  deliver_marked(a, send(a));
  install(4, {&a, &b}, 1);
  install(5, {&a, &b}, 0);
  CHECK(verdict().empty());
  deliver_marked(a, send(a));
  install(6, {&a, &b}, 0);
  CHECK(verdict() == "group SIDE");
}

TEST_CASE_FIXTURE(TwoMembers, "a copy stays listed if only a minority has removed it") {
  GroupPromiseChecker promise(run, streams);
  const auto apply = [&](std::uint64_t epoch, std::vector<CopyRecord::Entry> entries) {
    OrderedCopies command;
    command.epoch = epoch;
    std::get<1>(command.place) = entries.size();
    command.record.entries = std::move(entries);
    promise.applied(command);
    ++time;
  };
  CopyRecord::Entry entry;
  entry.copy = 5;
  promise.start(0, entry.copy, {});
  promise.activated(1, std::nullopt);
  apply(1, {entry});
  SUBCASE("before the majority begins its epoch") {
    apply(1, {});
    promise.activated(2, 1);
  }
  SUBCASE("afterwards") {
    promise.activated(2, 1);
    apply(1, {});
  }
  CHECK(promise.has_missed_copy({}, run.now()));
  apply(2, {});
  CHECK_FALSE(promise.has_missed_copy({}, run.now()));
}

TEST_CASE_FIXTURE(TwoMembers, "two members at one view must have the same state") {
  GroupStateChecker states(run);
  states.start(a.program);
  states.start(b.program);
  const SaveIndex save = states.begin_save(a.program, 0);
  states.complete_save(save);
  std::string expected;
  SUBCASE("the second one has loaded it") {
    states.begin_load(b.program);
    states.complete_load(b.program, states.image(save));
  }
  SUBCASE("it has kept its own") {
    expected = "group EQUAL";
  }
  states.on_view(a.program, *a.views.back());
  states.on_view(b.program, *b.views.back());
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(TwoMembers, "even marked messages have one order") {
  const MessageIndex first = send(a);
  const MessageIndex second = send(b);
  deliver_marked(a, first);
  deliver_marked(a, second);
  deliver_marked(b, second);
  CHECK(verdict().empty());
  deliver_marked(b, first);
  CHECK(verdict() == "group ORDER");
}

}  // namespace
}  // namespace sim
