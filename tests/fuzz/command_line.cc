// Parses or completes a command line of lockctl, without running it. Each line of the input is an
// argument, and a final tab asks for completion.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/command_line.h"

namespace fuzz::command_line {

void run(const std::uint8_t* data, std::size_t size) {
  const bool completes = view_of(bytes_of(data, size)).ends_with('\t');
  Input input(data, completes ? size - 1 : size);
  std::vector<std::string> words = {input.line()};
  while (!input.empty()) words.push_back(input.line());
  std::vector<const char*> arguments = {"lockctl"};
  for (const std::string& word : words) arguments.push_back(word.c_str());

  if (completes) {
    const auto cursor = tools::lockctl::cursor_at(std::span(arguments).subspan(1));
    require(cursor.command < words.size(), "a wrapped command starts within the line");
  } else {
    const auto options =
        tools::lockctl::parse_options(static_cast<int>(arguments.size()), arguments.data());
    require(options || !options.error().text.empty(), "a command is refused with a reason");
  }
}

}  // namespace fuzz::command_line
