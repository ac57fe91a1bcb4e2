// The commands on barriers: who may send them, and what the barrier table learns about sessions and
// members. docs/barriers.md describes what they do in that table.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "lockd/state/state_context.h"

namespace lockd {

class BarrierRules : private StateContext {
 public:
  BarrierRules(const StateContext& context, barrier::Table& barriers)
      : StateContext(context), barriers_(barriers) {}

  void on(const Step& step, const BarrierCreate& create);
  void on(const Step& step, const BarrierChange& change);
  void on(const Step& step, const BarrierArrive& arrive);
  void on(const Step& step, const BarrierLeave& leave);
  void on(const Step& step, const BarrierWithdraw& withdraw);
  void on(const Step& step, const BarrierCancel& cancel);
  void on(const Step& step, const BarrierDelete& removal);
  void on(const Step& step, const BarrierAcknowledge& acknowledge);
  void on(const Step& step, const BarrierTimeOut& time_out);

  // These report changes of lockspaces and sessions to the barriers that wait for them.
  void change_members(const std::string& lockspace, std::vector<Processor> failed,
                      Effects& effects);
  void add_member(const std::string& lockspace, SessionId session, Effects& effects);
  void remove_session(const Session& session, Effects& effects);

 private:
  bool admit_to(const Step& step, const Request& request, const barrier::Name& name);
  bool lets_arrive(const Session& session, std::size_t places, std::size_t bytes) const;
  barrier::Create creation_of(const Request& request, const barrier::Name& name,
                              const BarrierSettings& settings) const;
  barrier::Membership members_of(const std::string& name) const;

  // The first effect is the answer to the request.
  void answer_with(const Step& step, const Request& request, const barrier::Effects& outcome);
  void tell_barriers(std::span<const barrier::Effect> told, Effects& effects);

  barrier::Table& barriers_;
};

}  // namespace lockd
