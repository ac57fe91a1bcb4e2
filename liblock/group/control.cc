#include "liblock/group/control.h"

#include "base/check.h"
#include "base/fields.h"

namespace liblock::group {

base::Buffer encode_control(const Control& control) {
  base::Buffer bytes;
  base::FieldWriter out(bytes, base::Counts::two_bytes);
  out("kind", static_cast<std::uint8_t>(control.index() + 1));
  std::visit([&](const auto& body) { out("", body); }, control);
  return bytes;
}

std::optional<Control> decode_control(base::Bytes bytes) {
  const std::array<Control, std::variant_size_v<Control>> kinds{
      Decide{}, Retry{},  Credit{}, Chunk{},   Abort{},  Resume{},
      Bid{},    Accept{}, Appeal{}, Granted{}, Refused{}};
  base::FieldReader in(bytes, base::Counts::two_bytes);
  std::uint8_t kind = 0;
  in("kind", kind);
  if (kind == 0 || kind > kinds.size()) return std::nullopt;
  Control control = kinds[kind - 1U];
  std::visit([&](auto& body) { in("", body); }, control);
  return in.finish() ? std::optional(control) : std::nullopt;
}

}  // namespace liblock::group
