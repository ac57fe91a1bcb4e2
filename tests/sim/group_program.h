// A program with the product's Member and Connection. It drives them as the library's thread does,
// and handles their events at its own pace.
#pragma once

#include <chrono>
#include <list>

#include "tests/sim/group_end_checker.h"
#include "tests/sim/group_event_checker.h"
#include "tests/sim/group_process.h"

namespace sim {

class GroupProgram : public GroupProcess {
 public:
  GroupProgram(const GroupContext& context, ProgramIndex index, std::size_t place,
               base::Random random, const group::MemberConfig& config);

  bool has_state() const override { return config_.has_state; }
  bool rejoins() const override { return config_.rejoins; }
  void send() override;
  void send_final_write() override;
  void leave() override;
  void stall(Duration until) override;
  void break_connection() override;
  const char* unrest() const override;

 private:
  struct Task {
    group::TaskId id{};
    std::optional<std::size_t> fault_at;  // It fails or hangs after this many bytes.
    Duration due{};
  };
  struct Saving {
    Task task;
    SaveIndex save = 0;
    std::size_t written = 0;
  };
  struct Loading {
    Task task;
    base::Buffer bytes;
  };
  enum class Step : std::uint8_t { blocked, advanced, finished };

  void turn() override;

  // The library's part is in group_program.cc.
  void drive();
  void open_connection();
  void pump();
  void send_outgoing();
  void pass_on(group::StreamEvent event);
  void mark_moment(const group::Outgoing& message);
  void disconnect(const group::ConnectionEnd* end);
  void check_buffers();
  void excuse_silence(Duration until) { silent_since_ = std::max(silent_since_, until); }

  // The program's part is in group_program_script.cc.
  void submit(MessageIndex composed);
  bool work();
  void handle(const group::Event& event);
  void on_message(const group::Message& message);
  Task draw_task(group::TaskId id, std::size_t bytes);
  bool fails(Task& task, std::size_t done);
  Duration draw_hang();
  bool is_due(Duration at);
  Step write_some(Saving& saving);
  Step read_some(Loading& loading);

  const group::MemberConfig config_;
  const Duration pace_;  // Each step of the program takes up to this long.
  const Duration answer_timeout_ = std::chrono::milliseconds(random_.chance(1, 3) ? 400 : 2000);
  const bool takes_snapshots_ = random_.chance(1, 2);
  const bool reads_to_end_ = random_.chance(3, 4);

  base::CopyId copy_;
  group::Member member_{config_};
  std::optional<group::Connection> connection_;
  GroupEventChecker events_;
  GroupEndChecker ends_;
  Duration silent_since_{};
  bool has_member_ended_ = false;

  group::ViewPtr view_;
  std::optional<MessageIndex> confirmed_last_;
  Duration busy_until_{};
  std::list<Saving> saves_;
  std::optional<Loading> load_;
  std::optional<std::pair<group::TaskId, std::uint64_t>> rank_;
};

}  // namespace sim
