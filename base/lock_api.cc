#include "base/lock_api.h"

#include <algorithm>
#include <utility>

#include "base/address.h"

namespace base {

std::string CallerToken::digits() const {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::string text;
  for (const std::byte byte : hash) {
    text += kHexDigits[std::to_integer<std::size_t>(byte) >> 4U];
    text += kHexDigits[std::to_integer<std::size_t>(byte) & 15U];
  }
  return text;
}

bool is_name_or_address(std::string_view text) {
  const Address address{std::string(text), kLockApiPort};
  return text.size() <= kApiHostNameBytesMax && !text.contains('\0') &&
         parse_address(to_string(address)) == address;
}

const CallerToken* LockApi::find(const TokenHash& hash) const {
  const auto found = std::ranges::find(tokens, hash, &CallerToken::hash);
  return found == tokens.end() ? nullptr : &*found;
}

bool LockApi::has_caller(std::string_view name) const {
  return std::ranges::contains(tokens, name, &CallerToken::caller);
}

std::size_t LockApi::list_bytes() const {
  std::size_t bytes = 0;
  for (const CallerToken& token : tokens) bytes += 1 + token.caller.size() + token.hash.size();
  for (const HostName& name : listener.host_names) bytes += 1 + name.text.size();
  return bytes;
}

Result<LockApi, std::string> changed(LockApi api, const LockApiChange& change) {
  const auto refuse = [](std::string why) { return error(std::move(why)); };
  for (const CallerToken& token : change.removed) std::erase(api.tokens, token);
  for (const CallerToken& token : change.added) {
    if (!is_caller_name(token.caller)) return refuse(kCallerNameAdvice);
    const CallerToken* const known = api.find(token.hash);
    if (known == nullptr) {
      api.tokens.push_back(token);
    } else if (known->caller != token.caller) {
      return refuse("the token " + token.id() + " already belongs to " + known->caller +
                    "; remove it there first");
    }
  }
  if (change.listener) {
    api.listener = *change.listener;
    if (api.listener.port == 0) return refuse("the port must be between 1 and 65535");
    if (!std::ranges::all_of(api.listener.host_names, is_name_or_address, &HostName::text))
      return refuse("a host name must be a DNS name or an IP address, without a port");
  }
  if (api.tokens.size() > kCallerTokensMax || api.list_bytes() > kCallerListBytesMax) {
    return refuse("the list of callers is full: it holds about 160 tokens (" +
                  std::to_string(kCallerListBytesMax) +
                  " bytes). Remove unused ones with \"lockctl callers remove\", or list further "
                  "callers in the file of lockd-web --callers");
  }

  if (change.dropped_authority) {
    const auto is_dropped = [&](const ApiAuthority& one) {
      return one.certificate == change.dropped_authority->certificate;
    };
    if (std::erase_if(api.authorities, is_dropped) > 0 && api.authorities.empty())
      return refuse("the lock API has only one authority; run \"lockctl callers authority add\"");
  }
  if (change.new_authority &&
      !std::ranges::contains(api.authorities, change.new_authority->certificate,
                             &ApiAuthority::certificate)) {
    if (api.authorities.size() == kApiAuthoritiesMax)
      return refuse("the lock API has two authorities; run \"lockctl callers authority switch\"");
    api.authorities.push_back(*change.new_authority);
  }
  if (api.listener.is_enabled && api.authorities.empty())
    return refuse("the lock API has no authority; run \"lockctl callers enable\"");
  return api;
}

}  // namespace base
