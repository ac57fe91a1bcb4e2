// The connections that hold no lock and wait for none, in the order in which they are closed when
// the server runs out of room. Those that have never named a caller go first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

namespace lockd::web {

class IdleConnections {
 public:
  using Place = std::uint64_t;

  Place add(int socket, bool is_authenticated) {
    (is_authenticated ? authenticated_ : anonymous_).emplace(++last_, socket);
    return last_;
  }

  void remove(Place place) {
    if (authenticated_.erase(place) == 0) anonymous_.erase(place);
  }

  // Removes the next connection to close, and returns its socket. Callers renew in turn, so the one
  // that has just finished needs its connection last.
  std::optional<int> take_victim() {
    if (anonymous_.size() <= kNewcomers && !authenticated_.empty())
      return authenticated_.extract(authenticated_.rbegin()->first).mapped();
    if (anonymous_.empty()) return std::nullopt;
    return anonymous_.extract(anonymous_.begin()).mapped();
  }

 private:
  static constexpr std::size_t kNewcomers = 128;  // These get the time to send their first request.

  Place last_ = 0;
  std::map<Place, int> anonymous_;
  std::map<Place, int> authenticated_;
};

}  // namespace lockd::web
