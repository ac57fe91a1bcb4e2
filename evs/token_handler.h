// What Operational and Recovery both do with a token: they check it, retransmit and request
// packets, apply flow control, and pass it on [Totem95 section 4; rules 1 to 3]. It owns the
// windows.
#pragma once

#include <cstddef>

#include "evs/outbox.h"
#include "evs/reporter.h"
#include "evs/token_pass.h"
#include "evs/windows.h"

namespace evs {

class TokenHandler {
 public:
  TokenHandler(const Config& config, Outbox& outbox, Reporter& reporter, Statistics& statistics)
      : config_(config),
        outbox_(outbox),
        reporter_(reporter),
        statistics_(statistics),
        windows_(config) {}

  // The steps of a visit, in their order.
  bool acceptable(const Ring& ring, const TokenPass& pass, base::NodeId from,
                  const TokenMessage& token) const;
  void refuse(const Ring& ring, const TokenPass& pass, base::NodeId from,
              const TokenMessage& token);
  void accept(Instant now, Ring& ring, TokenPass& pass, const TokenMessage& token);
  // The rotation window does not reduce the result below `share`.
  Allowance allowance(const Ring& ring, const TokenPass& pass, const TokenMessage& token,
                      std::uint32_t share = 0) const;
  void answer_requests(const Ring& ring, TokenMessage& token, Allowance& left);
  Buffer number_packet(Ring& ring, TokenMessage& token, PacketMessage packet);
  std::size_t request_missing(const Ring& ring, TokenMessage& token, Sequence up_to);
  void pass_on(Instant now, const Ring& ring, TokenPass& pass, TokenMessage token);

  // The token is sent again until a receipt or a newer packet shows that it has arrived.
  void retransmit(Instant now, const Ring& ring, TokenPass& pass);
  static void on_receipt(base::NodeId from, const TokenReceiptMessage& receipt, TokenPass& pass,
                         const Ring& ring);
  static void on_packet(TokenPass& pass, Sequence numbered);

  Windows& windows() { return windows_; }
  const Windows& windows() const { return windows_; }

 private:
  const Config& config_;
  Outbox& outbox_;
  Reporter& reporter_;
  Statistics& statistics_;
  Windows windows_;
};

}  // namespace evs
