// The queries that follow events.
#include "liblock/reports/query.h"

#include <chrono>
#include <ctime>
#include <thread>

#include "liblock/api/ask.h"
#include "liblock/api/holder_queries.h"
#include "liblock/reports/watch_json.h"

namespace liblock::reports {

void Query::follow(const std::string& socket, Happenings& happenings) {
  constexpr int kPatienceMs = 2000;
  protocol::Watch wish;
  wish.events = watch_events(happening_types());
  const auto write_down = [&](const protocol::Response* news) {
    if (auto happening = happening_of(*news)) happenings.add(std::move(*happening));
    return 0;
  };
  for (;;) {
    if (const auto query = connect(socket, kPatienceMs)) {
      query->client_->client.watch(wish, std::nullopt, write_down);
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));  // The daemon is away, or refuses.
  }
}

base::Result<void, Failure> Query::watch(const WatchOptions& options, const std::string& lockspace,
                                         const std::function<bool(const std::string&)>& tell) {
  constexpr int kEnough = 1;
  protocol::Watch wish;
  wish.events = watch_events(options.types);
  wish.lockspace = lockspace;
  wish.resource = options.name;
  wish.prefix = options.prefix;
  wish.detailed = true;
  std::uint64_t told = 0;
  const auto on_news = [&](const protocol::Response* news) {
    if (!tell(json_of(*news))) return kEnough;
    return ++told == options.count ? kEnough : 0;
  };
  const int error = client_->client.watch(std::move(wish), std::nullopt, on_news);
  if (error != kEnough) return base::error(failure(error));
  return {};
}

base::Result<void, Failure> Query::lead(
    const std::string& lockspace, const std::string& name, std::optional<base::Duration> wait,
    const std::function<bool(const liblock::Leadership&)>& tell) {
  const liblock::QualifiedName election{lockspace.empty() ? "default" : lockspace, name};
  if (wait == base::Duration(0)) {  // A question, and no watch.
    const auto found = liblock::find_leader(client_.get(), election);
    if (!found) return base::error(failure(found.error()));
    tell(*found);
    return {};
  }
  const auto begun = std::chrono::steady_clock::now();
  std::optional<liblock::Leadership> last;
  const int error =
      liblock::watch_leader(client_.get(), election, [&](const liblock::Leadership& now) {
        if (std::exchange(last, now) != now && !tell(now)) return false;
        return !wait || std::chrono::steady_clock::now() - begun < *wait;
      });
  if (error != 0) return base::error(failure(error));
  return {};
}

}  // namespace liblock::reports
