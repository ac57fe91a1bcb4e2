// Converts grants between modes. A grant is unchanged while its conversion waits.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "liblock/client/common.h"
#include "liblock/client/grants.h"

namespace liblock {

struct LockConversion {
  protocol::Mode mode = protocol::Mode::nl;
  LockFlags flags = 0;
  std::uint32_t patience = 0;
  std::optional<ValueBlock> value;
  std::optional<base::Range> range{};  // Without it, the lock keeps its range.
};

// Returns why the held or the wanted range rules out this conversion.
std::optional<std::string_view> range_refusal(const Grant& grant, const LockConversion& conversion);

class Conversions {
 public:
  Conversions(Common& common, Grants& grants) : common_(common), grants_(grants) {}

  base::Result<RequestId, CallError> convert(RequestId acquire, const LockConversion& conversion);
  void on_outcome(const protocol::Reply& reply, ConvertCommand& command);

  // Ends the conversion because its lock is ending. A conversion that was sent is repeated until it
  // is answered, and the release follows it.
  void end(Grant& grant, Failure failure);

  // Fails the conversion. The lock stays held, and is unchanged unless it was demoted.
  void fail(RequestId operation, Failure failure, protocol::GrantNotes notes,
            const std::string& advice);

 private:
  void take(const protocol::Reply& granted, const ConvertCommand& command);
  void lose(RequestId operation);

  Common& common_;
  Grants& grants_;
};

}  // namespace liblock
