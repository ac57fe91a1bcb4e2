#include "lockd/clients/sessions/lapse_detector.h"

#include <algorithm>
#include <utility>

namespace lockd {

void LapseDetector::on_note(const liblock::protocol::LeaseNote& note) {
  if (note.echo != note_.echo) note_ = note;
  if (note.echo == keepalive_) in_keepalive_answer_ = note_.echo + note_.remaining;
}

void LapseDetector::on_reply(base::RequestId request) {
  if (request <= answered_) return;
  answered_ = request;
  if (!in_reply_) in_reply_ = Reply{request, note_.echo + note_.remaining};
}

void LapseDetector::on_message(base::Instant stamp, base::RequestId acknowledged,
                               bool is_keepalive) {
  answered_ = std::max(answered_, acknowledged);
  if (in_reply_ && acknowledged >= in_reply_->request) {
    learn(in_reply_->deadline);
    in_reply_.reset();
  }
  if (is_keepalive) {
    if (const auto deadline = std::exchange(in_keepalive_answer_, std::nullopt)) learn(*deadline);
    keepalive_ = stamp;
  }
}

void LapseDetector::learn(base::Instant deadline) {
  if (!known_ || deadline.boot > known_->boot) known_ = deadline;
}

}  // namespace lockd
