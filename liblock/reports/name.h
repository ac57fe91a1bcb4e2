// Names of locks as text. The cluster takes any 1 to 255 bytes; what a person types must also be
// readable.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace liblock::reports {

constexpr std::size_t kNameBytesMax = 255;

// UTF-8, 1 to 255 bytes, no control characters. The error is a sentence that says what is wrong and
// where.
base::Result<void, std::string> check_name(std::string_view name);

// Whether it is UTF-8, of any length.
bool is_utf8(std::string_view bytes);

// The same, and without control characters.
bool is_readable(std::string_view bytes);

// Any bytes, safe to print and different for different bytes: what is not readable text, and what
// nobody sees (marks of the writing direction, characters without width), becomes \xNN, and a
// backslash doubles.
std::string printable(std::string_view bytes);

// The same of what people write to each other: invisible characters belong to it, as in emoji.
std::string printable_message(std::string_view bytes);

}  // namespace liblock::reports
