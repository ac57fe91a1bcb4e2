// On a quiet ring, a safe packet asks for acknowledgements outside the token, so that it need not
// wait for a rotation [rule 3]. This class decides when to ask and when to answer, and measures how
// long the answers take. It sends nothing.
#pragma once

#include <optional>

#include "evs/ring.h"

namespace evs {

// The time until all members have acknowledged a packet outside the token. The estimate falls
// immediately but rises gradually, because long samples come from a process that was delayed.
struct AnswerTime {
  Sequence awaited = 0;  // 0: none.
  Duration since{};
  Duration usual{};  // 0: not known.

  void asked(Duration now, Sequence sequence, Sequence stable) {
    if (awaited != 0 || sequence <= stable) return;
    awaited = sequence;
    since = now;
  }
  void answered(Duration now, Sequence stable) {
    if (awaited == 0 || awaited > stable) return;
    const Duration took = now - since;
    usual = usual == Duration{} ? took
            : took < usual      ? (usual + took) / 2
                                : usual + (took - usual) / 16;
    awaited = 0;
  }
  void answered_by_token(Sequence stable) {
    if (awaited <= stable) awaited = 0;
  }
};

class DirectAcknowledgements {
 public:
  DirectAcknowledgements(const Config& config, Ring& ring) : config_(config), ring_(ring) {}

  // Returns whether the next packet, which ends a batch with a safe message, requests
  // acknowledgements.
  bool ask(const TokenMessage& token);
  void on_sent(Duration now) { own_.asked(now, asking_, ring_.stable()); }

  // Call this at the install. The first packets of the ring are then acknowledged to all members,
  // whether or not they ask.
  void answer_first_packets();

  // A packet that asks is also the acknowledgement of its sender.
  void on_asked(std::size_t sender, Sequence sequence);
  void time_others(Duration now, Sequence sequence) {
    others_.asked(now, sequence, ring_.stable());
  }

  struct Answer {
    Sequence received = 0;
    MemberMask to = 0;
    MemberMask askers = 0;
  };

  // Raises this member's entry if an answer is due, and returns it. Each request is answered once.
  std::optional<Answer> answer();

  void on_acknowledgement(Duration now, std::size_t member, Sequence received);
  void on_token();

  // In a large ring only the member that has asked gets the answers. This returns what it has to
  // announce to the others. on_announcement() returns false if the number cannot be true.
  std::optional<Sequence> poll_announcement();
  bool on_announcement(Duration now, Sequence stable);

  // The last packet with which this member has asked.
  Sequence asking() const { return asking_; }

  // The usual time until all have answered this member, or another one. It is zero if unknown.
  Duration own_time() const { return own_.usual; }
  Duration others_time() const { return others_.usual; }

  bool collects() const {
    return config_.collect_from_members != 0 && ring_.size() >= config_.collect_from_members;
  }

 private:
  const Config& config_;
  Ring& ring_;
  Sequence asked_ = 0;
  Sequence asking_ = 0;
  Sequence first_packets_end_ = 0;
  MemberMask askers_ = 0;                // These wait for an answer.
  std::optional<Sequence> announce_at_;  // An announcement is due when this is stable.
  AnswerTime own_;
  AnswerTime others_;
};

}  // namespace evs
