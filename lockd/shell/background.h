// Runs one job at a time in libuv's thread pool, so that the loop does not wait for it.
#pragma once

#include <uv.h>

#include <functional>

namespace lockd {

class Background {
 public:
  explicit Background(uv_loop_t& loop) : loop_(loop) {}

  // A running job continues, but its `done` is not called.
  ~Background() {
    if (job_ != nullptr) job_->owner = nullptr;
  }
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;

  bool busy() const { return job_ != nullptr; }

  // `work` runs in another thread, and must own all that it uses. Then the loop calls `done`.
  void run(std::function<void()> work, std::function<void()> done);

 private:
  struct Job {
    uv_work_t request;
    Background* owner;
    std::function<void()> work;
    std::function<void()> done;
  };

  uv_loop_t& loop_;
  Job* job_ = nullptr;
};

}  // namespace lockd
