// Parses the command line of lockctl.
#pragma once

#include <liblock/barrier.h>
#include <span>
#include <string>
#include <variant>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/complete_cursor.h"

namespace tools::lockctl {

// Nothing is left to be done: help or version was asked for, or the line is wrong.
struct ParseEnd {
  int exit_code;
  std::string text;
};

base::Result<Options, ParseEnd> parse_options(int argc, const char* const* argv);

// Of a line that is not finished, without "lockctl"; as read_cursor().
Cursor cursor_at(std::span<const char* const> words);

}  // namespace tools::lockctl
