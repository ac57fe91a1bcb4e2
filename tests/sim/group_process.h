// A simulated process in the group, with its socket and its timer. Subclasses supply the program.
#pragma once

#include <functional>
#include <string_view>

#include "base/random.h"
#include "tests/sim/group_promise_checker.h"
#include "tests/sim/group_state_checker.h"
#include "tests/sim/note_files.h"

namespace sim {

class GroupProcess;

struct GroupContext {
  GroupRun& run;
  GroupStreamChecker& streams;
  GroupStateChecker& states;
  GroupPromiseChecker& promise;

  // A process calls this at the moments at which a fault is most harmful. The name is a literal.
  std::function<void(GroupProcess&, std::string_view)> reached;
};

class GroupProcess {
 public:
  GroupProcess(const GroupContext& context, ProgramIndex index, std::size_t place,
               base::Random random);
  virtual ~GroupProcess() = default;

  ProgramIndex index() const { return index_; }
  std::size_t place() const { return place_; }
  bool is_alive() const { return is_alive_; }
  bool is_running() const { return is_alive_ && run_.now() >= stopped_until_; }
  std::optional<std::uint64_t> socket() const { return socket_; }
  const GroupStream* stream() const { return stream_; }  // It is null without a connection.

  void receive(base::Bytes bytes, bool ends);
  void pass_note(NoteFiles::Descriptor note) { passed_note_ = std::move(note); }

  // The process has ended, and its last note shows that.
  bool has_left_note() const { return has_left_note_; }
  virtual bool has_state() const { return false; }
  virtual bool rejoins() const { return false; }

  // These must be called only while the process is running. stop() acts like SIGSTOP, whereas the
  // library keeps working during a stall.
  virtual void send() = 0;
  virtual void send_final_write() {}
  virtual void leave() = 0;
  virtual void stall(Duration until) = 0;
  virtual void break_connection() = 0;
  void stop(Duration until);
  void exit();

  // Says what the program is still waiting for, or returns null.
  virtual const char* unrest() const = 0;

 protected:
  // Does all that is possible now.
  virtual void turn() = 0;
  void wake_at(Duration at);

  bool connect(std::uint32_t pid, base::MemberRole role);
  void close();
  void release_note(std::optional<base::NoteState> state);
  void write(base::Buffer bytes);

  // Returns an empty buffer at the end of the connection, and nothing if it would block.
  std::optional<base::Buffer> read();

  MessageIndex compose(std::optional<MemberId> to);
  Duration clock() const { return run_.now() + boot_time_; }
  void trace(const std::string& what) const { run_.host.trace("program", index_, what); }

  const GroupContext& context_;
  GroupRun& run_;
  base::Random random_;
  const Duration boot_time_;
  GroupStream* stream_ = nullptr;

 private:
  ProgramIndex index_;
  std::size_t place_;
  bool is_alive_ = true;
  Duration stopped_until_{};
  std::set<Duration> timers_;
  std::optional<std::uint64_t> socket_;
  base::Buffer unread_;
  bool has_ended_ = false;

  NoteFiles::Descriptor passed_note_;  // It is still in the socket.
  NoteFiles::Descriptor note_;
  bool has_left_note_ = false;
};

}  // namespace sim
