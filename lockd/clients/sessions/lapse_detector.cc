#include "lockd/clients/sessions/lapse_detector.h"

#include <algorithm>
#include <utility>

namespace lockd {

void LapseDetector::on_note(const liblock::protocol::LeaseNote& note) {
  if (note.echo != note_.echo) note_ = note;
  if (note.echo == keepalive_) in_keepalive_answer_ = note_.echo + note_.remaining;
}

// A new session has no lock before its Welcome. A resumed one can lose its locks while the Welcome
// is on its way.
void LapseDetector::on_welcome(bool resumed) {
  (resumed ? in_welcome_ : known_) = note_.echo + note_.remaining;
}

void LapseDetector::on_reply(base::RequestId request) {
  if (request <= answered_) return;
  answered_ = request;
  if (!in_reply_) in_reply_ = Reply{request, note_.echo + note_.remaining};
}

// The message is checked before it counts as proof, because the client may have lost its locks
// first and read the newer deadline afterwards.
bool LapseDetector::on_message(base::Instant stamp, base::RequestId acknowledged,
                               bool is_keepalive) {
  const bool lapsed = !known_ || base::elapsed_at_most(*known_, stamp) >= base::Duration::zero();
  answered_ = std::max(answered_, acknowledged);
  if (const auto deadline = std::exchange(in_welcome_, std::nullopt)) learn(*deadline);
  if (in_reply_ && acknowledged >= in_reply_->request) {
    learn(in_reply_->deadline);
    in_reply_.reset();
  }
  if (is_keepalive) {
    if (const auto deadline = std::exchange(in_keepalive_answer_, std::nullopt)) learn(*deadline);
    keepalive_ = stamp;
  }
  return lapsed;
}

void LapseDetector::learn(base::Instant deadline) {
  if (!known_ || deadline.boot > known_->boot) known_ = deadline;
}

}  // namespace lockd
