// What was sent in format 13 and protocol 12 is decoded, and encoded to the same bytes: every
// datagram of a small cluster's life, with the table that one node sent another
// (tests/cluster/released/make). So are the saved tables and the notes that a daemon left to its
// successor.
#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <typeinfo>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "evs/codec.h"
#include "evs/frame.h"
#include "evs/group_message.h"
#include "evs/net/aead.h"
#include "evs/net/record.h"
#include "evs/process_word.h"
#include "liblock/protocol/codec.h"
#include "lockd/daemon.h"
#include "lockd/record/set_record.h"
#include "lockd/replica/ring_message.h"
#include "lockd/replica/saved_table.h"
#include "lockd/shell/config.h"
#include "lockd/shell/disk/note_folder.h"
#include "lockd/state/state.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

namespace fs = std::filesystem;

std::string read_whole(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

std::vector<base::Bytes> pieces(base::Bytes row) {
  std::vector<base::Bytes> found;
  base::ByteReader in(row);
  while (in.left() > 0) found.push_back(in.bytes32());
  CHECK(in.finish());
  return found;
}

class Wire {
 public:
  explicit Wire(const fs::path& sample) {
    const auto config = load_config(sample / "1.toml");
    REQUIRE_MESSAGE(config, config.error());
    const std::string secret = read_whole(sample / "key");
    REQUIRE(secret.size() == evs::net::kKeyBytes);
    std::ranges::copy(base::bytes_of(secret), key_.master.bytes().begin());
    std::ranges::transform(config->cluster, key_.cluster.begin(),
                           [](std::uint8_t octet) { return std::byte{octet}; });
    const std::string datagrams = read_whole(sample / "datagrams");
    for (const base::Bytes datagram : pieces(base::bytes_of(datagrams))) take(datagram);
  }

  std::vector<RingMessage> of_replicas() const {
    std::vector<RingMessage> all;
    for (const base::Buffer& bytes : payloads(PayloadKind::replica)) {
      const auto said = decode_ring_message(bytes);
      REQUIRE(said);
      CHECK(encode(*said) == bytes);
      all.push_back(*said);
    }
    return all;
  }

  // The payloads of one kind, in the order of each ring.
  std::vector<base::Buffer> payloads(PayloadKind kind) const {
    std::vector<base::Buffer> all;
    const auto add = [&](base::Bytes payload) {
      if (payload.back() == static_cast<std::byte>(kind))
        all.emplace_back(payload.begin(), payload.end() - 1);
    };
    for (const auto& [ring, packets] : packets_) {
      std::map<std::uint8_t, evs::Reassembly> senders;
      for (const auto& [sequence, packet] : packets) {
        if (packet.exchange) continue;
        auto messages = senders[packet.sender].take(packet.payload);
        REQUIRE(messages);
        for (evs::Reassembled& message : *messages) {
          add(message.payload);
          while (message.followers.size() > 0) {
            message.followers.take(message.payload);
            add(message.payload);
          }
        }
      }
    }
    return all;
  }

 private:
  void take(base::Bytes datagram) {
    const auto header = evs::net::decode_header(datagram);
    REQUIRE(header);
    base::Buffer plain(datagram.size() - evs::net::kSealBytes);
    evs::net::MbedtlsAead aead(header->cipher);
    REQUIRE(aead.open(evs::net::derive_key(aead, key_, *header), evs::net::nonce_of(*header),
                      datagram.first(evs::net::kHeaderBytes),
                      datagram.subspan(evs::net::kHeaderBytes), plain));
    if (header->type != evs::net::RecordType::ring) return;
    const auto message = evs::decode(plain);
    REQUIRE(message);
    CHECK(evs::encode(*message) == plain);
    if (const auto* packet = std::get_if<evs::PacketMessage>(&*message))
      packets_[packet->ring].emplace(packet->sequence, *packet);
  }

  evs::net::ClusterKey key_;
  std::map<base::RingId, std::map<evs::Sequence, evs::PacketMessage>> packets_;
};

base::Buffer image_of(const State& table) {
  base::Buffer image;
  table.serialize(image);
  return image;
}

// Loads every snapshot among the messages, and checks it against its sender's digest and bytes.
std::deque<State> tables_in(const std::vector<RingMessage>& messages) {
  std::deque<State> tables;
  std::map<std::pair<RingId, std::uint64_t>, base::Buffer> images;
  for (const RingMessage& message : messages) {
    const auto* chunk = std::get_if<Chunk>(&message.body);
    if (!chunk) continue;
    base::Buffer& image = images[{chunk->id.ring, chunk->id.number}];
    image.insert(image.end(), chunk->bytes.begin(), chunk->bytes.end());
    if (!chunk->last) continue;
    auto table = State::deserialize(image);
    REQUIRE(table);
    CHECK(table->digest() == chunk->digest);
    CHECK(image_of(*table) == image);
    tables.push_back(std::move(*table));
  }
  return tables;
}

// The samples from format 13 on, which are those with saved tables.
std::vector<fs::path> current_samples() {
  std::vector<fs::path> samples;
  for (const auto& folder : fs::directory_iterator(RINGLOCK_SAMPLES)) {
    if (fs::exists(folder.path() / "datagrams") && fs::exists(folder.path() / "1.table"))
      samples.push_back(folder.path());
  }
  REQUIRE_FALSE(samples.empty());
  return samples;
}

TEST_CASE("what was sent in format 13 is understood, and so is the table") {
  for (const fs::path& sample : current_samples()) {
    CAPTURE(sample.filename().string());
    const auto messages = Wire(sample).of_replicas();
    std::set<std::size_t> kinds;
    for (const RingMessage& message : messages) kinds.insert(message.body.index());
    CHECK(std::ranges::any_of(tables_in(messages),
                              [](const State& table) { return table.counts().sessions > 0; }));
    CHECK(kinds.size() >= 8);  // From EXCHANGE to READY.
  }
}

// ---- The contents of tests/cluster/released/workload.py ----

fs::path sample_of_format_13() {
  return fs::path(RINGLOCK_SAMPLES) / "6c64fda";
}

template <typename Type, typename Variant>
const Type& first_sampled(const std::vector<Variant>& messages) {
  const auto found = std::ranges::find_if(
      messages, [](const Variant& one) { return std::holds_alternative<Type>(one); });
  REQUIRE_MESSAGE((found != messages.end()), std::string(typeid(Type).name()));
  return std::get<Type>(*found);
}

template <typename... Types, typename Variant>
void require_sampled(const std::vector<Variant>& messages) {
  (first_sampled<Types>(messages), ...);
}

template <typename Type, typename Variant>
bool any_sampled(const std::vector<Variant>& messages, auto condition) {
  return std::ranges::any_of(messages, [&](const Variant& one) {
    return std::holds_alternative<Type>(one) && condition(std::get<Type>(one));
  });
}

std::vector<Command::Body> sampled_commands(const Wire& wire) {
  std::vector<Command::Body> commands;
  for (const RingMessage& message : wire.of_replicas()) {
    if (const auto* ordered = std::get_if<Ordered>(&message.body))
      commands.push_back(ordered->command.body);
  }
  return commands;
}

std::vector<evs::ProcessWord> sampled_announcements(const Wire& wire) {
  std::vector<evs::ProcessWord> words;
  for (const base::Buffer& bytes : wire.payloads(PayloadKind::process)) {
    const auto word = evs::decode_process_word(bytes);
    REQUIRE(word);
    CHECK(evs::encode(*word) == bytes);
    words.push_back(*word);
  }
  return words;
}

std::vector<std::string> sampled_writes(const Wire& wire) {
  std::vector<std::string> writes;
  for (const base::Buffer& bytes : wire.payloads(PayloadKind::member)) {
    evs::GroupMessage message;
    REQUIRE(evs::decode_member_message(bytes, message));
    if (!message.control) writes.push_back(base::text_of(message.payload));
  }
  return writes;
}

dlm::LockView sampled_lock(const State& table, const std::string& name, bool granted = true) {
  std::vector<dlm::LockView> found;
  for (const auto& entry : table.sessions()) {
    for (const dlm::LockView& lock : table.locks_of(entry.first, 100)) {
      if (base::text_of(lock.on.resource) == name && lock.granted == granted) found.push_back(lock);
    }
  }
  REQUIRE_MESSAGE(found.size() == 1, name);
  return found.front();
}

template <typename Message>
std::vector<Message> sampled_frames(const fs::path& file, auto decode_frame) {
  const std::string stored = read_whole(file);
  std::vector<Message> messages;
  base::Buffer encoded;
  for (const base::Bytes frame : pieces(base::bytes_of(stored))) {
    const auto message = decode_frame(frame);
    REQUIRE(message);
    liblock::protocol::encode(*message, encoded);
    messages.push_back(*message);
  }
  CHECK(std::ranges::equal(encoded, base::bytes_of(stored)));
  return messages;
}

void check_locks_of_workload(const State& table) {
  const auto holder_of = [&](const char* name) { return sampled_lock(table, name).lock.session; };
  CHECK(table.membership()->in_force->settings.token_floor == std::uint64_t{1} << 51);

  REQUIRE(table.lease_terms());
  CHECK(table.lease_terms()->limit == std::chrono::seconds(4));
  CHECK(table.lease_of(*table.find(holder_of("disk"))) == std::chrono::seconds(3));
  CHECK(table.find(holder_of("hung"))->lease_state.revoked.has_value());

  CHECK(sampled_lock(table, "disk").range == base::Range{0, 4096});
  CHECK(sampled_lock(table, "disk", false).wanted_range == base::Range{1024, 8192});

  const HttpSession* http = table.http_sessions().find(holder_of("report"));
  REQUIRE(http);
  CHECK(http->caller == "alice");
  CHECK(http->requests.size() == 2);
  CHECK(http->events.size() == 1);
  CHECK(table.minimum_holds().all().size() == 1);

  const auto* failure = table.failures().find(holder_of("block"));
  REQUIRE(failure);
  CHECK(failure->lockspace == "volumes");
  CHECK(failure->cause == base::FailureCause::died);
  CHECK(table.stage_of(holder_of("block")) == base::FailureStage::repair);
  CHECK(sampled_lock(table, "block").range == base::Range{512, 1024});

  const dlm::LockName queued = sampled_lock(table, "queued").lock;
  CHECK(table.stored_results().find(queued.session, queued.acquired_by));
  CHECK(sampled_lock(table, "orphan").orphan);
  CHECK(table.lockspaces().all().at("files").permissions == 0660);
  CHECK(table.is_present(base::NodeId{1}));
}

void check_sampled_lock_api(const base::LockApi& api, bool has_keys) {
  CHECK(api.listener.is_enabled);
  CHECK(api.listener.port == 8443);
  REQUIRE(api.listener.host_names.size() == 1);
  CHECK(api.listener.host_names.front().text == "locks.example.org");
  REQUIRE(api.tokens.size() == 1);
  CHECK(api.tokens.front().caller == "billing");
  REQUIRE(api.authorities.size() == 2);
  for (const base::ApiAuthority& authority : api.authorities) {
    CHECK_FALSE(authority.certificate.empty());
    CHECK(authority.key.empty() != has_keys);
  }
}

// These contents outlast the programs of the workload.
void check_lasting_contents_of_format_13(const State& table) {
  REQUIRE(table.format() == 13);
  const MemberSet& set = *table.membership()->in_force;
  check_sampled_lock_api(set.settings.lock_api, true);
  REQUIRE(set.members.size() == 3);
  for (const Member& member : set.members) {
    CHECK(member.machine != 0);
    CHECK(table.machines().of(member.id).recorded == member.machine);
  }

  const base::RetainingLockspace* disks = table.find_retaining(base::bytes_of("disks"));
  REQUIRE(disks);
  CHECK(*disks == base::RetainingLockspace{"disks", true, true, true, true, true});
  for (const std::string name : {"aborted", "killed"}) {
    CAPTURE(name);
    const SessionId id = sampled_lock(table, name).lock.session;
    const Failure* failure = table.failures().find(id);
    REQUIRE(failure);
    CHECK(failure->harmless);
    CHECK(failure->cause == base::FailureCause::died);
    CHECK(table.find(id)->host.machine == set.members[1].machine);
  }
}

// The first snapshot with an HTTP session was taken after the workload, while its programs ran.
State sampled_table_of_format_13() {
  auto tables = tables_in(Wire(sample_of_format_13()).of_replicas());
  const auto found = std::ranges::find_if(
      tables, [](const State& table) { return !table.http_sessions().all().empty(); });
  REQUIRE((found != tables.end()));
  return std::move(*found);
}

TEST_CASE("the sample table of format 13 loads with all its contents") {
  const State table = sampled_table_of_format_13();
  check_locks_of_workload(table);
  check_lasting_contents_of_format_13(table);

  const auto cold = table.cold_failure_of(base::bytes_of("archive"));
  REQUIRE(cold);
  CHECK(table.stage_of(*cold) == base::FailureStage::fencing);
  CHECK(table.failures().find(*cold)->awaited == std::vector<base::NodeId>{base::NodeId{2}});
  CHECK(table.find(sampled_lock(table, "disk").lock.session)->host.is_remote);

  const HttpSession* party = table.http_sessions().find(sampled_lock(table, "leader").lock.session);
  REQUIRE(party);
  CHECK(party->requests.at(RequestId{2}).leader_value.value_or("") == "10.0.0.7");
  CHECK(party->requests.at(RequestId{3}).is_arrival());

  REQUIRE(table.group_copies().all().size() == 1);
  const GroupRecord& group = table.group_copies().all().begin()->second;
  CHECK(group.generation > std::uint64_t{1} << 51);
  CHECK(group.entries.size() == 2);
  for (const auto& entry : group.entries) {
    CHECK(entry.second.name == "python");
    CHECK(entry.second.id.rejoins);
  }
}

TEST_CASE("the sample commands and messages of format 13 are decoded") {
  const Wire wire(sample_of_format_13());
  std::vector<RingMessage::Body> messages;
  for (const RingMessage& message : wire.of_replicas()) messages.push_back(message.body);
  require_sampled<EndTableWait, CheckSessions, CheckResult>(messages);
  CHECK(any_sampled<OriginClaim>(messages, [](const auto& claim) { return claim.is_saved; }));
  CHECK(any_sampled<Activate>(messages, [](const auto& epoch) { return epoch.is_restart; }));

  const auto commands = sampled_commands(wire);
  require_sampled<NodePresent, NodeStopping, SetPermissions, RaiseLease, Revoke, OpenHttp,
                  RenewHttp, CloseHttp, OperateHttp, Recover, ConfirmFencing, NodeStopped, Locate,
                  HolderGone, ClaimGroup>(commands);
  CHECK(any_sampled<NodePresent>(commands, [](const auto& node) { return node.machine != 0; }));
  CHECK(any_sampled<UpdateCopies>(
      commands, [](const auto& update) { return update.cause == UpdateCopies::Cause::given_up; }));

  CHECK(std::ranges::any_of(sampled_announcements(wire), &evs::ProcessWord::has_copies));
  CHECK(sampled_writes(wire) == std::vector<std::string>{"colour=red"});
}

TEST_CASE("the sample saved tables of format 13 match their voting records") {
  for (const std::string node : {"1", "2", "3"}) {
    CAPTURE(node);
    const std::string record_file = read_whole(sample_of_format_13() / (node + ".record2"));
    const auto stored = choose_set_record(base::bytes_of(record_file));
    REQUIRE(stored);
    const std::string file = read_whole(sample_of_format_13() / (node + ".table"));
    const auto saved = decode_saved_table(base::bytes_of(file), stored->record, StateLimits{});
    REQUIRE(saved);
    REQUIRE(saved->table);
    CHECK(saved->vouches_for == saved->table->origin);
    CHECK(saved->unrecorded_stops.empty() == (node != "1"));  // Node 2 stopped without a quorum.
    check_lasting_contents_of_format_13(saved->table->state);
    CHECK(saved->table->state.minimum_holds().all().size() == 1);
  }
}

TEST_CASE("every saved table is written back to the same bytes") {
  for (const fs::path& sample : current_samples()) {
    CAPTURE(sample.filename().string());
    const auto stored = choose_set_record(base::bytes_of(read_whole(sample / "1.record2")));
    REQUIRE(stored);
    const std::string file = read_whole(sample / "1.table");
    const auto saved = decode_saved_table(base::bytes_of(file), stored->record, StateLimits{});
    REQUIRE((saved && saved->table));
    CHECK(std::ranges::contains_subrange(base::bytes_of(file), image_of(saved->table->state)));
  }
}

TEST_CASE("the sample notes of format 13 name a holder and a copy of a group") {
  const State table = sampled_table_of_format_13();
  const Host host = table.machines().of(base::NodeId{2}).announced;

  // A daemon reads only a private folder of its own user.
  const TemporaryFolder folder;
  fs::copy(sample_of_format_13(), folder.path(), fs::copy_options::recursive);
  for (const auto& file : fs::directory_iterator(folder.path()))
    fs::permissions(file.path(), fs::perms::owner_all);
  const auto config = load_config(fs::path(folder.path()) / "2.toml");
  REQUIRE(config);
  Log log(STDERR_FILENO, LogLevel::warning, LogFormat::text);

  const auto only_note = [&](const std::string& kind, base::NoteState state, std::size_t markers) {
    NoteFolder notes(*config, host, log, {}, kind);
    CHECK(notes.recorded_boot().value_or(0) == host.boot);
    const auto listing = notes.open_folder();
    REQUIRE(listing);
    CHECK(listing->markers.size() == markers);
    REQUIRE(listing->notes.size() == 1);
    const auto note = notes.read_note(listing->notes.front());
    REQUIRE(note);
    CHECK(note->state == state);
    CHECK_FALSE(note->is_of_other_boot);
    return listing->notes.front();
  };
  CHECK(only_note("notes", base::NoteState::ends_at_exit, 3).lockspace == "archive");

  const base::NoteName copy = only_note("copies", base::NoteState::received, 0);
  CHECK(copy.lockspace == "store");
  REQUIRE(table.group_copies().all().size() == 1);
  const CopyEntry* entry =
      table.group_copies().all().begin()->second.find(base::value(copy.session));
  REQUIRE(entry);
  CHECK(entry->host == host);
}

TEST_CASE("the sample frames of protocol 12 are decoded, and encoded to the same bytes") {
  namespace wire = liblock::protocol;
  for (const fs::path& sample : current_samples()) {
    CAPTURE(sample.filename().string());
    CHECK_FALSE(sampled_frames<wire::Request>(sample / "requests", wire::decode_request).empty());
    CHECK_FALSE(
        sampled_frames<wire::Response>(sample / "responses", wire::decode_response).empty());
  }
}

TEST_CASE("the sample frames of protocol 12 have their contents") {
  namespace wire = liblock::protocol;
  const auto requests =
      sampled_frames<wire::Request>(sample_of_format_13() / "requests", wire::decode_request);
  require_sampled<wire::ProcessId, wire::SetPermissions, wire::RaiseTokens, wire::RestoreSettings,
                  wire::Revoke, wire::LeasesQuery, wire::HttpOpen, wire::HttpRenew, wire::HttpClose,
                  wire::HttpOperate, wire::HttpPoll, wire::SetRetention, wire::RetentionQuery,
                  wire::RetainedLocksQuery, wire::Recover, wire::ConfirmFencing, wire::GroupEnter,
                  wire::GroupSend>(requests);
  require_sampled<wire::WaitTimesQuery, wire::EndColdStart, wire::EndSessionWait,
                  wire::OldClientsQuery, wire::LocksQuery, wire::GrantClaim, wire::CopyStatus,
                  wire::CopiesQuery, wire::GiveUpCopies, wire::CallersQuery, wire::ChangeCallers>(
      requests);
  CHECK(any_sampled<wire::KeepLock>(
      requests, [](const auto& keep) { return keep.milliseconds == wire::KeepLock::kEnd; }));

  const auto responses =
      sampled_frames<wire::Response>(sample_of_format_13() / "responses", wire::decode_response);
  require_sampled<wire::LeaseGranted, wire::Leases, wire::RetainedLocks, wire::GroupView,
                  wire::GroupDelivery, wire::OldClients, wire::LocksPage, wire::Copies>(responses);
  CHECK(first_sampled<wire::Welcome>(responses).version == 12);
  CHECK(any_sampled<wire::WaitTimes>(
      responses, [](const auto& times) { return times.cold_start.has_value(); }));
  CHECK(any_sampled<wire::Retention>(
      responses, [](const auto& retention) { return retention.machines.size() == 3; }));
  CHECK(any_sampled<wire::GrantVerdict>(responses, [](const auto& verdict) {
    return verdict.outcome == wire::GrantVerdict::Outcome::granted;
  }));
  CHECK(any_sampled<wire::HttpAnswer>(responses, [](const auto& answer) {
    return answer.outcome && answer.outcome->values.at(0).text == "ready";
  }));

  const auto callers = std::find_if(responses.rbegin(), responses.rend(), [](const auto& response) {
    return std::holds_alternative<wire::CallerList>(response);
  });
  REQUIRE((callers != responses.rend()));
  check_sampled_lock_api(std::get<wire::CallerList>(*callers).api, false);
}

}  // namespace
}  // namespace lockd
