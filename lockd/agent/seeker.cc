#include "lockd/agent/seeker.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/os/clocks.h"
#include "evs/net/address.h"
#include "evs/net/close.h"

namespace lockd {

namespace {

// A socket on its way to this address, or the errno of what went wrong at once.
base::Result<liblock::Descriptor, int> connect_to(const evs::net::Address& address) {
  liblock::Descriptor fd(
      socket(address.get()->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (fd && (connect(fd.get(), address.get(), address.size()) == 0 || errno == EINPROGRESS))
    return fd;
  return base::error(errno);
}

}  // namespace

NodeSeeker::NodeSeeker(uv_loop_t& loop, Log& log, std::function<void(NodeFound)> found)
    : loop_(loop), log_(log), found_(std::move(found)), names_(loop, log), timer_(new uv_timer_t) {
  CHECK(uv_timer_init(&loop_, timer_) == 0);
  timer_->data = this;
}

NodeSeeker::~NodeSeeker() {
  evs::net::close_and_delete(timer_);
}

void NodeSeeker::use(std::shared_ptr<const TlsIdentity> identity, std::string instance) {
  attempts_.clear();
  identity_ = std::move(identity);
  instance_ = std::move(instance);
  resumption_ = {};
}

void NodeSeeker::set_nodes(std::vector<std::string> preferred, std::vector<std::string> others) {
  preferred_ = std::move(preferred);
  others_ = std::move(others);
}

void NodeSeeker::seek(bool same_first, bool serving_only) {
  if (seeks_ && serving_only_ == serving_only) return;
  same_first_ = same_first;
  seeks_ = true;
  serving_only_ = serving_only;
  pause_ = kPauseMin;
  begin_round();
}

void NodeSeeker::rest() {
  seeks_ = false;
  uv_timer_stop(timer_);
  attempts_.clear();
}

void NodeSeeker::begin_round() {
  tried_.clear();
  names_.attend(base::read_clocks());
  names_.refresh();
  for (const std::string& address : preferred_) {
    const NameResolver::Found name = names_.find(address);
    if (name.numbers.empty() && !name.wrong.empty()) note(address, name.wrong);
  }
  try_next(untried());
}

// In the order in which they are tried. An answer of the name service counts as soon as it arrives.
std::vector<NodeSeeker::Target> NodeSeeker::untried() {
  std::vector<Target> targets = in_order(preferred_);
  for (Target& target : in_order(others_)) targets.push_back(std::move(target));
  std::erase_if(targets, [&](const Target& target) { return tried_.contains(target.number); });
  return targets;
}

std::vector<NodeSeeker::Target> NodeSeeker::in_order(const std::vector<std::string>& nodes) {
  std::vector<Target> targets;
  for (const std::string& address : nodes) {
    const NameResolver::Found name = names_.find(address);
    for (const std::string& number : name.numbers) targets.push_back({address, number});
  }
  if (targets.empty()) return targets;
  auto first = std::ranges::find(targets, last_, &Target::number);
  if (first == targets.end()) {
    const std::string own_name = identity_->subject().name + instance_;
    const std::uint64_t hash = base::hash_bytes(0, base::bytes_of(own_name));
    first = targets.begin() + static_cast<std::ptrdiff_t>(hash % targets.size());
  } else if (!same_first_) {
    ++first;
  }
  std::rotate(targets.begin(), first, targets.end());
  return targets;
}

// Then choose() looks again. Callbacks of a carrier leave all to it: no other may end meanwhile.
void NodeSeeker::wait(base::Duration time, bool late) {
  late_ = late;
  uv_timer_start(
      timer_,
      [](uv_timer_t* timer) {
        auto& self = *static_cast<NodeSeeker*>(timer->data);
        self.choose(self.late_);
      },
      static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count()), 0);
}

// Goes on until there is one to wait for.
void NodeSeeker::try_next(const std::vector<Target>& targets) {
  for (const Target& target : targets) {
    if (!tried_.insert(target.number).second) continue;
    const auto is_tried = [&](const Attempt& one) { return one.target.number == target.number; };
    if (std::ranges::any_of(attempts_, is_tried)) continue;
    const auto address = evs::net::Address::parse(target.number);
    auto fd = address ? connect_to(*address) : base::error(EINVAL);
    if (!fd) {
      note(target.address, reason(fd.error()));
      continue;
    }
    Carrier::Listener& self = *this;
    const LinkHello hello{kLinkVersion, RINGLOCK_VERSION, {}, {}, false, 0, instance_};
    auto carrier = std::make_unique<Carrier>(
        loop_, std::move(*fd), std::make_unique<Tls>(identity_, resumption_), hello, self);
    attempts_.push_back({target, std::move(carrier)});
    return wait(kHeadStart, false);
  }
  wait(base::Duration::zero(), false);
}

// `late`: the round is over, whoever has not answered.
void NodeSeeker::choose(bool late) {
  if (!seeks_) return;
  const auto is_there = [](const Attempt& one) {
    return one.greeted && !one.carrier->link().over();
  };
  auto best = std::ranges::find_if(
      attempts_, [&](const Attempt& one) { return is_there(one) && one.carrier->link().serves(); });
  const std::vector<Target> targets = untried();
  const bool all_tried = targets.empty();
  const bool all_answered = all_tried && std::ranges::all_of(attempts_, is_there);
  if (best == attempts_.end() && !serving_only_ && (all_answered || late))
    best = std::ranges::find_if(attempts_, is_there);
  if (best != attempts_.end()) {
    resumption_ = best->carrier->tls().resumption();
    NodeFound found{std::move(best->carrier), best->target.address, *best->greeted,
                    std::move(best->members), std::move(best->certificate)};
    last_ = best->target.number;
    trouble_.clear();
    rest();
    return found_(std::move(found));
  }
  if (!all_tried) return try_next(targets);
  if (!late) return wait(all_answered ? pause_ : kHeadStart, true);
  pause_ = std::min(2 * pause_, kPauseMax);
  begin_round();
}

void NodeSeeker::on_event(Carrier& carrier, const LinkEvent& event) {
  Attempt& attempt = *attempt_of(carrier);
  if (const auto* members = std::get_if<MemberAddresses>(&event)) attempt.members = *members;
  if (const auto* renewed = std::get_if<RenewedCertificate>(&event)) attempt.certificate = *renewed;
  const auto* hello = std::get_if<LinkHello>(&event);
  if (hello == nullptr) return;
  if (hello->generation < generation_) {
    return carrier.link().end(
        "this node belongs to the cluster that \"lockctl recover\" has replaced; wipe the node");
  }
  attempt.greeted = *hello;
  wait(base::Duration::zero(), false);
}

void NodeSeeker::on_over(Carrier& carrier, const std::string& why) {
  const auto ended = attempt_of(carrier);
  note(ended->target.address, why);
  attempts_.erase(ended);
  wait(base::Duration::zero(), false);
}

std::vector<NodeSeeker::Attempt>::iterator NodeSeeker::attempt_of(const Carrier& carrier) {
  return std::ranges::find_if(attempts_,
                              [&](const Attempt& one) { return one.carrier.get() == &carrier; });
}

void NodeSeeker::note(const std::string& address, const std::string& why) {
  trouble_ = address + ": " + why;
  log_.repeated(LogLevel::warning, "cannot connect to a node",
                {{"address", address}, {"cause", why}});
}

}  // namespace lockd
