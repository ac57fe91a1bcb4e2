// A program that shares the group with the members, but uses libcpg or the raw EVS interface.
#pragma once

#include "liblock/evs/evs_machine.h"
#include "tests/sim/group_process.h"

namespace sim {

class GroupRawProgram : public GroupProcess {
 public:
  using GroupProcess::GroupProcess;

  void send() override;
  void leave() override;
  void stall(Duration) override {}  // It has no work besides that of the library.
  void break_connection() override { exit(); }
  const char* unrest() const override;

 private:
  enum class Style : std::uint8_t { cpg, instance, non_member };

  void turn() override;
  void enter();

  const Style style_ = static_cast<Style>(random_.below(3));
  liblock::EvsMachine machine_{{}, "simulated"};
  std::optional<std::uint32_t> query_;
  bool is_leaving_ = false;
};

}  // namespace sim
