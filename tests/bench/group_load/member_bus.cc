// Runs the load of tools/evs_load through a member of liblock/group.h that shares an empty state.
#include <liblock/group.h>

#include <stdexcept>
#include <string>

#include "tools/evs_load/load.h"

namespace tools::evs_load {
namespace {

class MemberBus final : public Bus {
 public:
  MemberBus(const std::string& socket, Listener& listener) {
    lock_group_options options{};
    options.size = sizeof options;
    options.socket_path = socket.c_str();
    options.arg = &listener;
    options.save = [](lock_group*, lock_group_writer*, void*) { return 0; };
    options.load = [](lock_group*, lock_group_reader* reader, void*) {
      char byte = 0;
      return lock_group_read(reader, &byte, 1);
    };
    options.view = [](lock_group*, const lock_group_view* view, void* arg) {
      static_cast<Listener*>(arg)->on_members(view->members_len);
    };
    options.message = [](lock_group*, const lock_group_message* message, void* arg) {
      static_cast<Listener*>(arg)->on_message(
          message->number != 0, {static_cast<const std::byte*>(message->data), message->data_len});
    };
    check(lock_group_enter("evs_load", &options, &group_));
  }

  ~MemberBus() override { lock_group_close(group_); }
  MemberBus(const MemberBus&) = delete;
  MemberBus& operator=(const MemberBus&) = delete;

  int descriptor() const override { return lock_group_fd(group_); }

  bool send(bool safe, base::Bytes message) override {
    const int error = lock_group_send(group_, nullptr, safe ? LOCK_EVS_SAFE : LOCK_EVS_AGREED,
                                      message.data(), message.size(), nullptr);
    if (error == LOCK_ERROR_TRY_AGAIN) return false;
    check(error);
    return true;
  }

  void dispatch() override { check(lock_group_dispatch(group_, 0, 0)); }

 private:
  static void check(int result) {
    if (result < 0) throw std::runtime_error(lock_strerror(result));
  }

  lock_group* group_ = nullptr;
};

}  // namespace

std::unique_ptr<Bus> open_bus(const std::string& where, Bus::Listener& listener) {
  return std::make_unique<MemberBus>(where, listener);
}

}  // namespace tools::evs_load
