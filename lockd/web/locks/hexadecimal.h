// The text form of hold ids and session secrets.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace lockd::web {

inline std::string to_hexadecimal(std::span<const std::byte> bytes) {
  std::string text;
  for (const std::byte byte : bytes) {
    for (const int shift : {4, 0})
      text += "0123456789abcdef"[std::to_integer<int>(byte >> shift) & 15];
  }
  return text;
}

// Returns false unless the text has exactly two digits for each byte.
inline bool from_hexadecimal(std::string_view text, std::span<std::byte> bytes) {
  if (text.size() != 2 * bytes.size()) return false;
  for (std::byte& byte : bytes) {
    std::uint8_t value = 0;
    if (std::from_chars(text.data(), text.data() + 2, value, 16).ptr != text.data() + 2)
      return false;
    byte = std::byte{value};
    text.remove_prefix(2);
  }
  return true;
}

}  // namespace lockd::web
