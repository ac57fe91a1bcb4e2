#include "lockd/shell/background.h"

#include <memory>
#include <utility>

#include "base/check.h"

namespace lockd {

void Background::run(std::function<void()> work, std::function<void()> done) {
  CHECK(!busy());
  job_ = new Job{{}, this, std::move(work), std::move(done)};
  job_->request.data = job_;
  const auto start = [](uv_work_t* request) { static_cast<Job*>(request->data)->work(); };
  const auto finish = [](uv_work_t* request, int) {
    const std::unique_ptr<Job> job(static_cast<Job*>(request->data));
    if (job->owner == nullptr) return;
    job->owner->job_ = nullptr;
    job->done();
  };
  CHECK(uv_queue_work(&loop_, &job_->request, start, finish) == 0);
}

}  // namespace lockd
