#include "lockd/shell/ring/name_resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <vector>

namespace lockd {
namespace {

addrinfo hints() {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_DGRAM;
  return hints;
}

// IPv4 first, so that all nodes choose the same of a name that has both.
std::vector<std::string> numbers_in(const addrinfo* answers, std::uint16_t port) {
  std::vector<std::string> numbers;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const addrinfo* one = answers; one != nullptr; one = one->ai_next) {
      if (one->ai_family != family) continue;
      sockaddr_in ipv4{};
      sockaddr_in6 ipv6{};
      const void* bits = &ipv4.sin_addr;
      if (family == AF_INET) {
        std::memcpy(&ipv4, one->ai_addr, sizeof ipv4);
      } else {
        std::memcpy(&ipv6, one->ai_addr, sizeof ipv6);
        bits = &ipv6.sin6_addr;
      }
      std::array<char, INET6_ADDRSTRLEN> text{};
      inet_ntop(family, bits, text.data(), text.size());
      numbers.push_back(to_string(base::Address{text.data(), port}));
    }
  }
  numbers.resize(std::min(numbers.size(), NameResolver::kNumbersMax));
  return numbers;
}

std::string no_answer(const base::Address& address, const std::string& cause) {
  return "the name " + address.host + " cannot be resolved (" + cause +
         "); add it to DNS or /etc/hosts, or use an IP address";
}

}  // namespace

struct NameResolver::Query {
  uv_getaddrinfo_t request{};
  NameResolver* resolver = nullptr;  // Null: it is gone.
  Name* name = nullptr;
};

NameResolver::~NameResolver() {
  for (auto& [text, name] : names_) {
    if (name.query == nullptr) continue;
    name.query->resolver = nullptr;
    uv_cancel(reinterpret_cast<uv_req_t*>(&name.query->request));
  }
}

NameResolver::Found NameResolver::find(const std::string& address) {
  const auto known = names_.find(address);
  if (known != names_.end()) {
    known->second.retries = 0;
    return known->second.found;
  }
  const auto parsed = base::parse_address(address);
  if (!parsed) {
    return {"", "address \"" + address +
                    "\": expected an IP address or a host name with a port, such as "
                    "192.0.2.1:5500, [2001:db8::1]:5500 or node2.example:5500"};
  }
  if (!parsed->is_name()) return {address, "", {address}};
  if (names_.size() >= kNamesMax) return {"", "there are too many host names; use an IP address"};
  Name& name = names_[address];
  name.address = *parsed;
  ask(name);
  return name.found;
}

base::Result<std::string, std::string> NameResolver::look_up(const base::Address& address) {
  if (!address.is_name()) return to_string(address);
  const addrinfo wanted = hints();
  addrinfo* answers = nullptr;
  const int status = getaddrinfo(address.host.c_str(), nullptr, &wanted, &answers);
  if (status != 0) return base::error(no_answer(address, gai_strerror(status)));
  const std::vector<std::string> numbers = numbers_in(answers, address.port);
  freeaddrinfo(answers);
  if (numbers.empty()) return base::error(no_answer(address, "no answer"));
  return numbers.front();
}

void NameResolver::refresh() {
  for (auto& [text, name] : names_) ask(name);
}

void NameResolver::refresh(const std::string& address) {
  const auto name = names_.find(address);
  if (name != names_.end()) ask(name->second);
}

void NameResolver::attend(base::Instant now) {
  if (now.boot - asked_at_ < kRetryInterval) return;
  asked_at_ = now.boot;
  std::erase_if(names_, [](const auto& entry) {
    const Name& name = entry.second;
    return name.found.number.empty() && name.query == nullptr && name.retries >= kRetriesMax;
  });
  for (auto& [text, name] : names_) {
    if (!name.found.number.empty()) continue;
    ++name.retries;
    ask(name);
  }
}

void NameResolver::ask(Name& name) {
  if (name.query != nullptr) return;
  auto query = std::make_unique<Query>();
  query->resolver = this;
  query->name = &name;
  query->request.data = query.get();
  const addrinfo wanted = hints();
  const int asked = uv_getaddrinfo(
      &loop_, &query->request,
      [](uv_getaddrinfo_t* request, int status, addrinfo* answers) {
        const std::unique_ptr<Query> done(static_cast<Query*>(request->data));
        if (done->resolver != nullptr) done->resolver->take(*done->name, status, answers);
        uv_freeaddrinfo(answers);
      },
      name.address.host.c_str(), nullptr, &wanted);
  if (asked == 0) name.query = query.release();
}

// Of several numbers the one that is used stays, as long as it is among them.
void NameResolver::take(Name& name, int status, const addrinfo* answers) {
  name.query = nullptr;
  const std::vector<std::string> numbers = numbers_in(answers, name.address.port);
  const std::string text = to_string(name.address);
  if (status != 0 || numbers.empty()) {
    std::string wrong = no_answer(name.address, status != 0 ? uv_strerror(status) : "no answer");
    if (name.found.wrong.empty()) {
      log_.warning("cannot resolve a host name",
                   {{"address", text}, {"cause", wrong}, {"used", name.found.number}});
    }
    name.found.wrong = std::move(wrong);
    return;
  }
  name.found.wrong.clear();
  name.found.numbers = numbers;
  std::ranges::sort(name.found.numbers);
  if (std::find(numbers.begin(), numbers.end(), name.found.number) != numbers.end()) return;
  name.found.number = numbers.front();
  ++changes_;
  log_.info("host name resolved", {{"address", text}, {"number", name.found.number}});
}

}  // namespace lockd
