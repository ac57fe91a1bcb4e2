// Turns the events of a MemberDriver into the callbacks of liblock/include/liblock/group.h, which
// documents the behaviour.
#pragma once

#include <liblock/group.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "liblock/evs/member_driver.h"

struct lock_group_writer {
  enum class Use : std::uint8_t { in_callback, replaced, kept };

  std::shared_ptr<liblock::MemberDriver> driver;
  liblock::group::TaskId task{};
  Use use = Use::in_callback;
  bool has_failed = false;
};

struct lock_group_reader {
  std::shared_ptr<liblock::MemberDriver> driver;
  liblock::group::TaskId task{};
  bool has_failed = false;
};

namespace liblock {

lock_group_member_id public_member_id(const group::MemberId& id);

class GroupDispatcher {
 public:
  // The callbacks receive `handle`.
  GroupDispatcher(lock_group* handle, std::shared_ptr<MemberDriver> driver,
                  const lock_group_options& options)
      : handle_(handle), driver_(std::move(driver)), options_(options) {}

  MemberResult<int> dispatch(unsigned max, MemberDriver::Wait wait);

  // Fails the save from whose callback this is called, because leaving would wait for it in vain.
  void abandon_own_save();

 private:
  // Waits until no other thread is dispatching, and deducts that time from `wait`.
  bool begin(MemberDriver::Wait& wait);
  void end();

  void on(const group::ViewPtr& view, const MemberEvent&);
  void on(const group::Message& message, const MemberEvent& event);
  void on(const group::Save& save, const MemberEvent&);
  void on(const group::Load& load, const MemberEvent&);
  void on(const group::Rank& rank, const MemberEvent&);
  void on(const group::Superseded& superseded, const MemberEvent&);
  void on(const group::SaveFailed&, const MemberEvent& event);
  void on(const group::Undeliverable& undeliverable, const MemberEvent&);
  void on(const group::UnknownOutcome& unknown, const MemberEvent&);
  void on(const group::Disconnected&, const MemberEvent& event);

  template <typename Callback, typename... Arguments>
  void notify(Callback* callback, Arguments... arguments) {
    if (callback != nullptr) callback(handle_, arguments..., options_.arg);
  }

  lock_group* const handle_;
  const std::shared_ptr<MemberDriver> driver_;
  const lock_group_options options_;

  std::mutex mutex_;
  std::condition_variable became_idle_;
  std::thread::id dispatching_;
  const lock_group_writer* saving_ = nullptr;  // Only the dispatching thread uses this.
};

}  // namespace liblock
