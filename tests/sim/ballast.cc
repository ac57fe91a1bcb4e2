#include "tests/sim/ballast.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <string>
#include <tuple>
#include <utility>

#include "base/agents.h"
#include "liblock/protocol/codec.h"

namespace sim {
namespace {

namespace protocol = liblock::protocol;

// The connections of process_play.cc begin at half of this.
constexpr std::uint64_t kFirstOfBallast = std::uint64_t{1} << 49;
constexpr std::uint32_t kFirstUid = 20'000;
constexpr const char* kBallast = "ballast";

// What one program asks for in all, and in one turn.
constexpr std::size_t kLocksOfHolder = 2000;
constexpr std::size_t kLocksOfService = 24;
constexpr std::size_t kBarriers = 48;
constexpr std::size_t kRequestsPerTurn = 64;

constexpr std::size_t kConnectionsPerTurn = 48;

// One HTTP session in four holds many locks and is renewed. Each of the others leaves a failure.
constexpr std::size_t kHttpSessions = 768;
constexpr std::size_t kLocksOfHttpHolder = 32;
constexpr std::size_t kFailures = 1024;
constexpr std::size_t kHttpCommandsPerTurn = 96;
constexpr std::size_t kRenewalsPerCommand = 16;
constexpr std::uint64_t kTurnsPerRenewal = 8;
constexpr Duration kHttpTurn = std::chrono::milliseconds(25);

// No daemon waits for the result of a command with this ticket.
constexpr lockd::HttpTicket kNoTicket{};

bool has_work_to_repair(const Machine& machine) {
  const lockd::State* table = machine.daemon().replica().last_table();
  return table == nullptr || !table->failures().all().empty() ||
         !table->http_sessions().all().empty();
}

}  // namespace

void Ballast::scale_down(lockd::DaemonConfig& config) {
  config.replica.state_limits.purge_step = 16;
  config.replica.state_limits.looks = std::min<std::size_t>(config.replica.state_limits.looks, 64);
  config.replica.chunk_bytes = 1024;
  config.replica.replay_step = 32;
  config.replica.records_per_step = lockd::ReplicaConfig().records_per_step / kScale;
  config.replica.housekeeping_under_way = 32;
  config.replica.digest_interval = 256;
  // The slow token clock of other runs suits only their small ranges.
  config.replica.token_range = lockd::kTokenRangeOfSets;
  config.replica.token_clock = lockd::ReplicaConfig().token_clock;
  config.sessions.sessions_per_step = 16;
  config.sessions.work_in_flight_max = 16;
  config.results_per_turn = 64;
}

Ballast::Ballast(std::size_t nodes, bool with_barriers, base::Random random)
    : with_barriers_(with_barriers), random_(random), programs_(nodes) {
  constexpr std::pair<Role, std::size_t> kCast[] = {
      {Role::holder, 1},   {Role::ranges, 1},  {Role::waiter, 4}, {Role::service, 96},
      {Role::barriers, 4}, {Role::watcher, 2}, {Role::member, 8}, {Role::repairer, 1}};
  std::size_t number = 0;
  for (std::vector<Program>& programs : programs_) {
    for (const auto& [role, count] : kCast) {
      for (std::size_t i = 0; i < count; ++i) programs.push_back({role, ++number});
    }
    while (programs.size() < kSessionsPerNode) programs.push_back({Role::idle, ++number});
  }
}

void Ballast::act(Duration now, std::size_t node, Machine& machine) {
  const bool stops_service = random_.chance(1, 60);
  std::size_t connected = 0;
  for (Program& program : programs_[node]) {
    const bool is_done =
        is_over_ && (program.role != Role::repairer || !has_work_to_repair(machine));
    if (is_done || (stops_service && program.role == Role::service)) {
      exit(now, program, machine);
    } else if (program.connection) {
      run(now, program, machine);
    } else if (++connected <= kConnectionsPerTurn || program.wire) {
      connect(now, program, machine);
    }
  }
  if (!is_over_ && now >= next_http_turn_) act_over_http(now, machine);
}

// The commands follow from the table, so a lost one is simply sent again.
void Ballast::act_over_http(Duration now, Machine& machine) {
  const lockd::State* table = machine.daemon().replica().table();
  if (table == nullptr || machine.has_backlog()) return;
  next_http_turn_ = now + kHttpTurn;
  const bool renews = ++http_turns_ % kTurnsPerRenewal == 0;
  const bool may_fail = table->find_retaining(base::bytes_of(kRetaining)) != nullptr &&
                        table->failures().all().size() < kFailures;
  std::vector<lockd::Command::Body> commands;
  std::vector<lockd::RenewHttp::Renewal> renewals;
  for (const auto& [id, session] : table->http_sessions().all()) {
    if (session.caller != kBallast) continue;
    const lockd::HttpCredentials credentials{{id, {}}, kBallast};
    const bool is_holder = table->find(id)->uid % 4 == 0;
    if (is_holder && renews) renewals.push_back({kNoTicket, credentials});
    const std::size_t wanted = is_holder ? kLocksOfHttpHolder : may_fail ? 1 : 0;
    for (std::size_t n = session.requests.size();
         n < wanted && commands.size() < kHttpCommandsPerTurn; ++n) {
      const lockd::HttpOperation lock{.lock = base::RequestId{n + 1},
                                      .lockspace = is_holder ? kBallast : kRetaining,
                                      .resource = std::format("http {} {}", base::value(id), n)};
      commands.emplace_back(lockd::OperateHttp{kNoTicket, credentials, {}, lock});
    }
  }
  for (const auto some : renewals | std::views::chunk(kRenewalsPerCommand))
    commands.emplace_back(lockd::RenewHttp{{some.begin(), some.end()}});
  for (std::uint32_t n = 0; n < 32 && table->http_sessions().all().size() + n < kHttpSessions; ++n)
    commands.emplace_back(lockd::OpenHttp{
        kNoTicket, {}, kBallast, base::kFirstUidOfAgents + kFirstUid + n, 0, true, kBallast, ""});
  for (const lockd::Command::Body& command : commands) machine.order(now, command);
}

void Ballast::repair(Instant now, Program& program, const Machine& machine) const {
  using Step = liblock::operations::Recover::Step;
  const lockd::State* table = machine.daemon().replica().table();
  if (table == nullptr || ++program.asked % 2 != 0) return;
  for (const auto& [id, failure] : table->failures().all() | std::views::take(kRequestsPerTurn)) {
    const bool is_cold = failure.cause == base::FailureCause::cold_start;
    if (failure.lockspace == kRetaining && (is_cold || (is_over_ && !failure.harmless)))
      std::ignore = program.wire->recover(
          now, {kRetaining, id, is_cold ? Step::finish : Step::holder_stopped});
  }
}

void Ballast::connect(Duration now, Program& program, Machine& machine) {
  if (!program.wire) {
    liblock::ClientConfig config;
    config.command = kBallast;
    config.under_rights = false;
    config.query_only = program.role == Role::watcher;
    program.wire = std::make_unique<liblock::ClientMachine>(config);
    program.asked = 0;
  }
  const lockd::ConnectionId id{kFirstOfBallast + ++last_connection_};
  program.connection = static_cast<std::uint64_t>(id);
  connections_[*program.connection] = &program;
  const auto uid = program.role == Role::repairer
                       ? 0
                       : static_cast<std::uint32_t>(kFirstUid + program.number / 128);
  machine.connect(now, id, {uid, uid, 1});
  if (program.role != Role::member) return program.wire->handle_connected(machine.clock().at(now));

  protocol::Hello hello;
  hello.kind = protocol::HelloKind::evs;
  protocol::GroupEnter enter;
  std::ranges::copy(base::bytes_of(kBallast), enter.group.bytes.begin());
  enter.pid = static_cast<std::uint32_t>(program.number);
  base::Buffer bytes;
  protocol::encode(hello, bytes);
  protocol::encode(enter, bytes);
  machine.client_bytes(now, id, bytes);
}

void Ballast::exit(Duration now, Program& program, Machine& machine) {
  if (program.connection && !program.is_cut)
    machine.client_gone(now, lockd::ConnectionId{*program.connection},
                        lockd::HangUp::closed_by_client);
  if (program.connection) connections_.erase(*program.connection);
  program = {program.role, program.number};
}

// Programs without locks send no keep-alives, which the daemon allows. That keeps the runs short.
void Ballast::run(Duration now, Program& program, Machine& machine) {
  const base::Buffer received = std::exchange(program.received, {});
  if (program.role == Role::member) return program.is_cut ? exit(now, program, machine) : void();
  liblock::ClientMachine& wire = *program.wire;
  const Instant time = machine.clock().at(now);
  if (!received.empty()) wire.handle_bytes(time, received);
  if (program.is_cut) {
    connections_.erase(*std::exchange(program.connection, std::nullopt));
    program.is_cut = false;
    return program.role == Role::watcher ? exit(now, program, machine)
                                         : wire.handle_disconnected(time);
  }
  for (std::size_t i = 0;
       i < kRequestsPerTurn && wire.primary() && wire.open() && ask(time, program); ++i)
    ++program.asked;
  if (program.role == Role::repairer && wire.primary() && wire.open())
    repair(time, program, machine);
  if (program.role != Role::idle) wire.handle_timeout(time);
  bool is_lost = !wire.wants_connection();
  while (const auto event = wire.poll_event())
    is_lost = is_lost || std::holds_alternative<liblock::SessionLost>(*event);
  if (is_lost) return exit(now, program, machine);
  while (const auto bytes = wire.poll_transmit())
    machine.client_bytes(now, lockd::ConnectionId{*program.connection}, *bytes);
}

// Returns false if the program has nothing more to ask for.
bool Ballast::ask(Instant now, Program& program) const {
  liblock::ClientMachine& wire = *program.wire;
  const std::string number = std::to_string(program.asked);
  liblock::LockRequest request{kBallast, "held " + number, protocol::Mode::ex};
  switch (program.role) {
    case Role::holder:
      request.mode = protocol::Mode::pr;
      return program.asked < kLocksOfHolder && wire.acquire(now, request);
    case Role::waiter:
      return program.asked < kLocksOfHolder && wire.acquire(now, request);
    case Role::ranges:
      request.resource = "file";
      request.range.start = program.asked << 16 | program.number;
      request.range.end = request.range.start + 1;
      return program.asked < kLocksOfHolder && wire.acquire(now, request);
    case Role::service:
      request.resource = std::to_string(program.number) + " " + number;
      return program.asked < kLocksOfService && wire.acquire(now, request);
    case Role::barriers: {
      liblock::BarrierArrival arrival;
      arrival.lockspace = kBallast;
      arrival.barrier = number;
      arrival.config.parties = 1000;
      return with_barriers_ && program.asked < kBarriers && wire.arrive(now, arrival);
    }
    case Role::watcher:
      return program.asked == 0 && wire.query(now, protocol::Watch{});
    case Role::member:
    case Role::repairer:
    case Role::idle:
      break;
  }
  return false;
}

bool Ballast::hear(lockd::ConnectionId connection, base::Bytes bytes, bool close) {
  const auto number = static_cast<std::uint64_t>(connection);
  if (number < kFirstOfBallast) return false;
  if (const auto found = connections_.find(number); found != connections_.end()) {
    Program& program = *found->second;
    program.received.insert(program.received.end(), bytes.begin(), bytes.end());
    program.is_cut = program.is_cut || close;
  }
  return true;
}

void Ballast::cut(std::size_t node) {
  for (Program& program : programs_[node]) program.is_cut = program.connection.has_value();
}

// A cold start can give the id of an unreported session to another.
void Ballast::note(const lockd::State& state, const lockd::Effects& effects) {
  for (const lockd::Effect& effect : effects) {
    if (const auto* opened = std::get_if<lockd::Opened>(&effect)) classify(state, opened->session);
    if (const auto* http = std::get_if<lockd::HttpApplied>(&effect)) classify(state, http->opened);
    const auto* changed = std::get_if<lockd::FailureChanged>(&effect);
    const lockd::Failure* failure = changed ? state.failures().find(changed->failure) : nullptr;
    if (failure != nullptr && failure->lockspace == kRetaining) sessions_.insert(changed->failure);
  }
  if (const auto cold = state.cold_failure_of(base::bytes_of(kRetaining))) sessions_.insert(*cold);
}

void Ballast::classify(const lockd::State& state, base::SessionId id) {
  const lockd::Session* session = state.find(id);
  if (session == nullptr) return;
  if (session->program.ends_with(kBallast)) {
    sessions_.insert(id);
    other_sessions_.erase(id);
  } else {
    other_sessions_.insert(id);
    sessions_.erase(id);
  }
}

}  // namespace sim
