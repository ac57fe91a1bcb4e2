#include "liblock/api/refusals.h"

#include <string_view>

#include "base/range_rules.h"

namespace liblock {
namespace {

constexpr std::string_view kWrongFlags = "This combination of mode and flags is not allowed.";

// A name may be any bytes; a sentence is text.
std::string in_quotes(std::string_view name) {
  std::string text = "\"";
  for (const char letter : name) {
    const auto byte = static_cast<unsigned char>(letter);
    text += byte < 0x20 || byte == 0x7f ? '?' : letter;
  }
  return text + '"';
}

// Empty if there is nothing to say of the name.
std::string why_wrong_name(std::string_view what, std::string_view name, std::size_t most) {
  if (!name.empty() && name.size() <= most) return {};
  return "The name of a " + std::string(what) + " must have 1 to " + std::to_string(most) +
         " bytes; this one has " + std::to_string(name.size()) + ".";
}

std::string why_wrong_names(std::string_view lockspace, std::string_view resource) {
  const std::string why = why_wrong_name("lock", resource, protocol::kResourceBytesMax);
  return why.empty() ? why_wrong_name("lockspace", lockspace, protocol::kLockspaceBytesMax) : why;
}

}  // namespace

std::string why_invalid(const LockRequest& request) {
  std::string why = why_wrong_names(request.lockspace, request.resource);
  if (!why.empty()) return why;
  if (request.recovers() && request.slots != 0)
    return "A semaphore permit cannot be a recovery request.";
  return std::string(
      base::range_refusal(request.range, request.flags, request.slots).value_or(kWrongFlags));
}

std::string why_invalid(const Grant& grant, const LockConversion& conversion) {
  return std::string(range_refusal(grant, conversion).value_or(kWrongFlags));
}

std::string why_invalid(const AllRequest& request) {
  if (request.parts.empty() || request.parts.size() > protocol::kPartsMax) {
    return why_invalid_count(request.parts.size());
  }
  for (const protocol::AcquirePart& part : request.parts) {
    std::string why = why_wrong_names(part.lockspace, part.resource);
    if (!why.empty()) return why;
    if (const auto refusal = base::range_refusal(part.range, request.flags))
      return std::string(*refusal);
  }
  const protocol::AcquirePart* twice = find_overlap(request);
  if (twice == nullptr) return std::string(kWrongFlags);
  return in_quotes(twice->resource) + (twice->range.whole()
                                           ? " is listed twice: list each lock only once."
                                           : " is listed with overlapping ranges: merge them.");
}

std::string why_invalid_count(std::size_t locks) {
  if (locks == 0) return "The list of locks is empty.";
  return std::to_string(locks) + " locks were requested; at most " +
         std::to_string(protocol::kPartsMax) + " can be acquired together.";
}

std::string why_full() {
  return "This client has reached its limit of " + std::to_string(kWaitingMax) +
         " waiting requests or " + std::to_string(kLocksMax) + " locks.";
}

}  // namespace liblock
