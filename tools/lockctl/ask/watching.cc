// The queries that follow events.
#include "tools/lockctl/ask/query.h"

#include <chrono>
#include <ctime>
#include <thread>

#include "liblock/api/ask.h"
#include "tools/lockctl/ask/watch_json.h"

namespace tools::lockctl {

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
  std::uint64_t told = 0;
  const auto on_news = [&](const protocol::Response* news) {
    if (!tell(json_of(*news))) return kEnough;
    return ++told == options.count ? kEnough : 0;
  };
  const int error = client_->client.watch(std::move(wish), std::nullopt, on_news);
  if (error != kEnough) return base::error(failure(error));
  return {};
}

namespace {

// Hears of one election, and tells of each change once.
class Election {
 public:
  using Show = std::function<base::Result<Showing, Failure>()>;
  using Tell = std::function<bool(const Leadership&)>;

  using LeaseLeft = std::function<base::Duration()>;

  Election(Show show, LeaseLeft lease_left, const Tell& tell)
      : show_(std::move(show)), lease_left_(std::move(lease_left)), tell_(tell) {}

  // False: enough was told, or `failure` has happened.
  bool hear(const protocol::Response* news) {
    if (news != nullptr) std::visit([this](const auto& one) { take(one); }, *news);
    if (!has_lease()) {
      behind_ = true;
      return tell_once(Leadership::not_known());
    }
    if (behind_ && !look()) return false;
    return behind_ || tell_once(succession_.now());
  }

  const std::optional<Failure>& failure() const { return failure_; }

 private:
  void take(const protocol::WatchGap&) { behind_ = true; }
  void take(const protocol::LockWatched& news) { succession_.take(news); }
  void take(const protocol::QuorumWatched& news) { succession_.take(news); }
  void take(const auto&) {}

  // The daemon is asked only when the lease that it stated last has ended.
  bool has_lease() {
    const base::Duration now = base::read_clocks().boot;
    if (now >= lease_until_) lease_until_ = now + lease_left_();
    return now < lease_until_;
  }

  bool tell_once(const Leadership& leadership) {
    return std::exchange(told_, leadership) == leadership || tell_(leadership);
  }

  // A daemon that is away for a moment is asked again.
  bool look() {
    const auto showing = show_();
    if (!showing && showing.error().exit_code != kUnavailable) {
      failure_ = showing.error();
      return false;
    }
    if (showing) succession_.take(*showing);
    behind_ = !showing;
    return true;
  }

  Show show_;
  LeaseLeft lease_left_;
  base::Duration lease_until_{};
  const Tell& tell_;
  Succession succession_;
  std::optional<Leadership> told_;
  bool behind_ = true;  // Events were missed: who leads has to be asked.
  std::optional<Failure> failure_;
};

}  // namespace

base::Result<void, Failure> Query::lead(const std::string& lockspace, const std::string& name,
                                        std::optional<base::Duration> wait,
                                        const std::function<bool(const Leadership&)>& tell) {
  constexpr int kEnough = 1;
  const auto lease_left = [this] {
    if (const auto measured = meters()) return measured->lease_left;
    const auto now = status();  // An older daemon has no meters.
    return now && now->primary ? now->lease : base::Duration::zero();
  };
  if (wait == base::Duration(0)) {  // A question, and no watch.
    const auto showing = locks_on(lockspace, name);
    if (!showing) return base::error(showing.error());
    Succession succession;
    succession.take(*showing);
    tell(lease_left() > base::Duration::zero() ? succession.now() : Leadership::not_known());
    return {};
  }
  constexpr std::chrono::milliseconds kLook{200};  // At the clock, and at a daemon that was away.
  const auto begun = std::chrono::steady_clock::now();
  protocol::Watch wish;
  wish.events = watch_events({"granted", "converted", "released", "quorum"});
  wish.lockspace = lockspace.empty() ? "default" : lockspace;
  wish.resource = name;
  Election election([&] { return locks_on(lockspace, name); }, lease_left, tell);
  const auto on_news = [&](const protocol::Response* news) {
    const bool over = wait && std::chrono::steady_clock::now() - begun >= *wait;
    return election.hear(news) && !over ? 0 : kEnough;
  };
  const int error = client_->client.watch(std::move(wish), kLook, on_news);
  if (error != kEnough) return base::error(failure(error));
  if (election.failure()) return base::error(*election.failure());
  return {};
}

}  // namespace tools::lockctl
