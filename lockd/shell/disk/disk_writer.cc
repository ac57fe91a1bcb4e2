#include "lockd/shell/disk/disk_writer.h"

#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "evs/net/close.h"

namespace lockd {

namespace {

constexpr std::uint64_t kPauseMilliseconds = 200;

}  // namespace

DiskWriter::DiskWriter(uv_loop_t& loop, Log& log, Messages messages)
    : loop_(loop), log_(log), messages_(messages), pause_(new uv_timer_t) {
  CHECK(uv_timer_init(&loop_, pause_) == 0);
  work_.data = pause_->data = this;
}

DiskWriter::~DiskWriter() {
  CHECK(!busy_);
  evs::net::close_and_delete(pause_);
}

void DiskWriter::write(Write write, Ended ended) {
  CHECK(!busy_);
  busy_ = true;
  write_ = std::move(write);
  ended_ = std::move(ended);
  begin();
}

void DiskWriter::give_up() {
  given_up_ = true;
  if (!busy_ || working_) return;
  uv_timer_stop(pause_);
  busy_ = false;
}

void DiskWriter::begin() {
  working_ = true;
  begun_ = base::read_clocks().boot;
  const int queued = uv_queue_work(
      &loop_, &work_,
      [](uv_work_t* work) {
        auto& self = *static_cast<DiskWriter*>(work->data);
        self.result_ = self.write_();
      },
      [](uv_work_t* work, int) { static_cast<DiskWriter*>(work->data)->end(); });
  CHECK(queued == 0);
}

void DiskWriter::end() {
  working_ = false;
  times_.add(base::read_clocks().boot - begun_);
  if (!result_) {
    ++failures_;
    failing_ = true;
    log_.repeated(LogLevel::error, messages_.failed, {{"cause", result_.error()}});
  } else if (std::exchange(failing_, false)) {
    log_.info(messages_.recovered);
  }
  if (result_ || given_up_) {
    busy_ = false;
    write_ = nullptr;
    std::exchange(ended_, nullptr)(result_.has_value());
    return;
  }
  uv_timer_start(
      pause_, [](uv_timer_t* timer) { static_cast<DiskWriter*>(timer->data)->begin(); },
      kPauseMilliseconds, 0);
}

}  // namespace lockd
