#include "evs/process_word.h"

#include <utility>

#include "base/check.h"
#include "base/fields.h"
#include "evs/config.h"

namespace evs {

namespace {

// This is added to the kind of a numbered word, and once more if it has copy ids.
constexpr std::uint8_t kNumberedKinds = 4;
static_assert(std::variant_size_v<ProcessWord::Body> <= kNumberedKinds);
static_assert(64 + kProcessLimits.all * (60 + kProcessNameBytesMax + kGroupTitleBytesMax) <
              kMessageBytesMax);

void number_by_pid(ProcessWord::Body& body) {
  const auto number = [](ProcessPlace& place) { place.number = place.pid; };
  if (auto* enters = std::get_if<ProcessEnters>(&body)) number(enters->process.place);
  if (auto* leaves = std::get_if<ProcessLeaves>(&body)) number(leaves->place);
  if (auto* list = std::get_if<ProcessList>(&body)) {
    for (ProcessEntry& entry : list->processes) number(entry.place);
  }
}

// Returns false for a word that has no process entries.
bool copy_fields(auto& io, auto& body) {
  if (auto* enters = std::get_if<ProcessEnters>(&body)) {
    io("copy", enters->process.copy);
    return true;
  }
  auto* list = std::get_if<ProcessList>(&body);
  if (list == nullptr) return false;
  for (auto& entry : list->processes) io("copy", entry.copy);
  return true;
}

template <std::size_t index = 0>
std::optional<ProcessWord::Body> read_word_body(std::uint8_t kind, base::FieldReader& in) {
  if constexpr (index == std::variant_size_v<ProcessWord::Body>) {
    return std::nullopt;
  } else {
    if (kind != index) return read_word_body<index + 1>(kind, in);
    std::variant_alternative_t<index, ProcessWord::Body> body;
    in("", body);
    return body;
  }
}

}  // namespace

base::Buffer encode(const ProcessWord& word) {
  base::Buffer bytes;
  base::FieldWriter out(bytes, base::Counts::one_byte, word.numbered);
  out("ring", word.ring);
  const std::size_t form = word.has_copies ? 2 : word.numbered ? 1 : 0;
  out("kind", static_cast<std::uint8_t>(word.body.index() + form * kNumberedKinds));
  std::visit([&](const auto& body) { out("", body); }, word.body);
  if (word.has_copies) {
    const bool has_entries = copy_fields(out, word.body);
    CHECK(word.numbered && has_entries);
  }
  return bytes;
}

std::optional<ProcessWord> decode_process_word(base::Bytes bytes) {
  base::ByteReader head(bytes);
  ProcessWord word;
  word.ring = head.ring();
  const std::uint8_t kind = head.u8();
  word.numbered = kind >= kNumberedKinds;
  base::FieldReader in(head.rest(), base::Counts::one_byte, word.numbered);
  word.has_copies = kind >= 2 * kNumberedKinds;
  if (kind >= 3 * kNumberedKinds) return std::nullopt;
  auto body = read_word_body(kind % kNumberedKinds, in);
  if (head.failed() || !body || (word.numbered && std::holds_alternative<StopOrder>(*body)))
    return std::nullopt;
  if ((word.has_copies && !copy_fields(in, *body)) || !in.finish()) return std::nullopt;
  if (!word.numbered) number_by_pid(*body);
  word.body = std::move(*body);
  return word;
}

}  // namespace evs
