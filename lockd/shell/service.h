// A daemon in its process: the driver's loop of lockd/daemon.h on libuv, with the ring member, the
// clients' socket, the record's file and the log around it. It decides nothing.
#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/os/clocks.h"
#include "base/result.h"
#include "evs/net/keyring.h"
#include "evs/net/member.h"
#include "lockd/backlog.h"
#include "lockd/clients/connections/client_scheduler.h"
#include "lockd/daemon.h"
#include "lockd/replica/clock_watch.h"
#include "lockd/shell/admin/administration.h"
#include "lockd/shell/admin/members_file.h"
#include "lockd/shell/agents/agent_listener.h"
#include "lockd/shell/background.h"
#include "lockd/shell/busy_polling.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/config.h"
#include "lockd/shell/disk/disk_probe.h"
#include "lockd/shell/disk/disk_writer.h"
#include "lockd/shell/disk/hold_store.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/disk/ring_log_file.h"
#include "lockd/shell/disk/saved_table_file.h"
#include "lockd/shell/disk/slow_disk_log.h"
#include "lockd/shell/dlm_tree.h"
#include "lockd/shell/idle_memory.h"
#include "lockd/shell/log/advice_log.h"
#include "lockd/shell/log/evs_trace.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/log/probation_log.h"
#include "lockd/shell/log/refusal_log.h"
#include "lockd/shell/ring/distance_watch.h"
#include "lockd/shell/ring/passive_mode.h"
#include "lockd/shell/ring/relative_notices.h"
#include "lockd/shell/ring/ring_steward.h"
#include "lockd/shell/turn_watch.h"
#include "lockd/shell/web_user.h"

namespace lockd {

class Service : private evs::net::Member::Listener,
                private ClientServer::Listener,
                private ClientScheduler::Driver,
                private Administration::Node {
 public:
  // Binds everything and joins the ring; `loop`, `log`, `record` and `trace`, which may be null,
  // outlive the service. The error says what is wrong, and what to do.
  static base::Result<std::unique_ptr<Service>, std::string> start(uv_loop_t& loop,
                                                                   const Config& config,
                                                                   const evs::net::Keyring& keys,
                                                                   RecordStore& record, Log& log,
                                                                   EvsTrace* trace);

  // The loop must run once more before it is closed. No record may be being written.
  ~Service() override;
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Waits until the other nodes can go on without this one, leaves cleanly, and ends the loop. A
  // second call ends it at once.
  void stop();
  bool is_waiting_to_stop() const { return stage_ == Stage::waiting_to_stop; }

  // Reads the key file and the configuration again, and uses the keys, the addresses, the size of
  // datagrams and the list of refused agents in them from now on. If a file is not as it has to be,
  // what came from it stays, and the log says why.
  void reread();

  bool grants_locks() const;

  // How it stands, in a line for people.
  std::string status() const;

  // Why the daemon had to stop, if it had to.
  const std::optional<std::string>& failure() const { return daemon_->failure(); }

 private:
  enum class Stage : std::uint8_t { serving, waiting_to_stop, leaving };

  Service(uv_loop_t& loop, RecordStore& record, Log& log, EvsTrace* trace);

  base::Result<void, std::string> open(const Config& config, evs::net::Keyring keys);
  base::Result<void, std::string> join(const Config& config, evs::net::Keyring keys);
  WebServerConfig web_server_config();
  bool reread_keys();
  bool reread_configuration();
  std::optional<std::string> wrong_address(base::NodeId node, const std::string& address,
                                           std::size_t link);

  // The ring.
  void on_event(Instant now, evs::Event&& event) override;
  void on_acknowledged() override;
  void on_progress(Instant now) override;
  void on_notice(Instant now, base::NodeId from, base::Bytes text) override;
  void on_ancestor_notice(Instant now, base::Bytes text) override;
  void on_refusal(Instant now, evs::net::Refusal why, const std::string& from) override;

  // The clients.
  void on_connect(ConnectionId connection, const Peer& peer) override;
  void on_bytes(ConnectionId connection, base::Bytes bytes) override;
  void on_hang_up(ConnectionId connection, HangUp how) override;
  void on_writable(ConnectionId connection) override;
  Instant read_clocks() override;
  std::size_t serve_request(Instant now, ConnectionId connection, base::Bytes bytes) override;
  void serve_hang_up(Instant now, ConnectionId connection, HangUp how) override;
  void set_reading(ConnectionId connection, bool on) override;

  // What lockctl changes from any node.
  const Config& config() const override { return config_; }
  const Queries& queries() const override { return daemon_->queries(); }
  const evs::net::Keyring& keys() const override { return keys_; }
  base::Result<void, std::string> use_keys(evs::net::Keyring keys) override;
  std::string authority() const override { return agents_ ? agents_->authority() : ""; }
  base::Result<void, std::string> admit_agents_as_stored() override;
  AgentPage list_agents(std::uint64_t cursor) const override {
    return agents_ ? agents_->list(cursor) : AgentPage();
  }
  std::optional<liblock::protocol::WebServer> web_server() const override {
    return daemon_->clients().caller_queries().server(base::read_clocks());
  }
  bool holds_format() const override { return daemon_->replica().holds_format(); }
  void set_format_hold(bool held) override;
  void confirm_update() override;
  void on_admin_reply() override { unsettled_ = true; }

  base::Result<void, std::string> admit_agents(const Config& config);
  std::optional<Outgoing> poll_multicast(std::size_t room);
  bool is_behind() const;
  void note_client_traffic();
  void resume_clients();
  void before_waiting();
  void keep_house(Instant now);
  void serve(Instant now);
  void wake_by(Instant now, base::Duration due);
  void follow_members();
  void poll_for_input();
  void obey();
  void watch_clocks(Instant now);
  void pump(Instant now);
  void begin(TurnWatch::Activity activity);
  void shed_memory(Instant now);
  void flush();
  void write_events();
  void write_record();
  void write_holds();
  void write_trace();
  void write_tree();
  void watch_disk(Instant now);
  void begin_leaving(Instant now);
  void end();
  void finish_table();
  void stop_loop_if_done();

  uv_loop_t& loop_;
  RecordStore& record_;
  Log& log_;
  EvsTrace* trace_;  // Null: nothing is recorded.
  RefusalLog refusals_;
  DiskWriter writer_{
      loop_,
      log_,
      {"cannot write the voting record; retrying", "voting record written after retrying"}};

  // A slow write of holds must not delay the record, on which the leases depend.
  DiskWriter hold_writer_{
      loop_, log_, {"cannot store minimum holds; retrying", "minimum holds stored after retrying"}};
  std::optional<HoldStore> hold_store_;
  std::optional<DiskProbe> probe_;
  std::optional<RingAddresses> addresses_;
  std::unique_ptr<evs::net::Member> member_;
  ClockWatch clock_watch_;
  IdleMemory memory_;
  Background disposal_{loop_};
  BusyPolling polling_;
  bool may_poll_ = false;
  std::optional<RingLogFile> ring_log_;  // Reads what the member has recorded.
  std::optional<WebUser> web_user_;
  std::unique_ptr<Daemon> daemon_;
  std::optional<Backlog> backlog_;
  std::optional<TurnWatch> turns_;
  std::optional<RingSteward> steward_;
  std::optional<PassiveMode> passive_;
  std::optional<RelativeNotices> relatives_;
  std::optional<AdviceLog> advice_;
  std::optional<SlowDiskLog> slow_disks_;
  std::optional<SavedTableFile> saved_table_;
  ProbationLog probation_log_{log_};
  DistanceWatch distance_{log_};
  ClientScheduler scheduler_{*this};
  std::unique_ptr<ClientServer> clients_;
  std::unique_ptr<AgentListener> agents_;  // Null: none is let in.
  std::optional<DlmTree> tree_;
  std::optional<Administration> administration_;
  std::optional<MembersFile> members_file_;
  uv_prepare_t* prepare_ = nullptr;
  uv_timer_t* timer_ = nullptr;

  Config config_;  // As at the start, but for the size of datagrams and for agents.
  evs::net::Keyring keys_;
  evs::net::ClusterId cluster_{};
  MemberSetPtr members_;  // As follow_members() saw them last.
  bool reload_failed_ = false;
  bool has_hold_file_ = false;
  std::uint64_t turned_away_told_ = 0;
  std::uint64_t without_memory_told_ = 0;

  // The daemon had an input that was not carried on yet.
  bool unsettled_ = true;
  bool has_output_ = true;  // The daemon may have something for clients, the disk or the log.
  base::Duration due_{};    // The next time-out of the daemon or the steward.
  base::Duration housekeeping_at_{};
  std::optional<base::Duration> timer_at_;
  Stage stage_ = Stage::serving;
  bool obeyed_ = false;  // An order to end.
  bool ended_ = false;
  bool finished_ = false;  // The table is final, and is saved once the record has been written.
  bool saved_ = false;
};

}  // namespace lockd
