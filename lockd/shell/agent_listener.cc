#include "lockd/shell/agent_listener.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/os/clocks.h"
#include "evs/net/address.h"
#include "evs/net/close.h"
#include "lockd/clients/fair_share.h"

namespace lockd {

namespace {

// To prove who one is takes some milliseconds of this thread, which the ring needs too. Agents come
// together when another node has died: so many are let in quickly. Beyond that they get a small
// part of the time, whoever knocks. The others wait in the queue of the kernel.
constexpr base::Duration kTimeOfAgent = std::chrono::milliseconds(50);
constexpr base::Duration kTimeOfCrowd = 64 * kTimeOfAgent;
constexpr std::uint64_t kPauseInCrowdMs = 10;
constexpr int kAgentsWaitingMax = 512;

constexpr unsigned kDaysOfNode = 3650;
constexpr std::uint64_t kHourMs = std::uint64_t{3600} * 1000;

base::Result<std::shared_ptr<const TlsIdentity>, std::string> identity_of(const Config& config) {
  const std::string& path = config.agents_authority;
  const auto pem = read_private_file(path);
  if (!pem) {
    return base::error(pem.error() +
                       "; \"lockctl setup agent\" makes it, and it has to be the same "
                       "on all nodes ([agents] authority)");
  }
  const auto authority = Authority::read(*pem);
  if (!authority) return base::error(path + ": " + authority.error());
  const auto issued =
      authority->issue(Role::node, base::to_string(config.self), std::time(nullptr), kDaysOfNode);
  if (!issued) return base::error(path + ": " + issued.error());
  auto identity = TlsIdentity::create(*issued, Role::node);
  if (!identity) return base::error(path + ": " + identity.error());
  return identity;
}

// A socket that listens, or why there is none.
base::Result<int, std::string> listen_at(const std::string& text) {
  const auto address = evs::net::Address::parse(text);
  if (!address) return base::error(address.error());
  const int fd = socket(address->get()->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const int on = 1;
  if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
      bind(fd, address->get(), address->size()) == 0 && ::listen(fd, kAgentsWaitingMax) == 0)
    return fd;
  const std::string cause = reason(errno);
  if (fd >= 0) ::close(fd);
  return base::error("cannot listen for agents on " + text + ": " + cause +
                     "; choose an address of this machine and a free TCP port ([agents] listen)");
}

}  // namespace

base::Result<std::unique_ptr<AgentListener>, std::string> AgentListener::open(
    uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log,
    std::size_t links_max) {
  auto identity = identity_of(config);
  if (!identity) return base::error(identity.error());
  const auto fd = listen_at(config.agents_listen);
  if (!fd) return base::error(fd.error());
  std::unique_ptr<AgentListener> made(new AgentListener(loop, config, clients, log));
  made->identity_ = std::move(*identity);
  made->links_max_ = links_max;
  made->fd_ = *fd;
  CHECK(uv_poll_init(&loop, made->listening_, *fd) == 0);
  made->listening_->data = made.get();
  made->accept_when_ready();
  made->warn_of_ends();
  log.info("agents are let in", {{"address", config.agents_listen}});
  return made;
}

base::Result<void, std::string> AgentListener::check(const Config& config) {
  if (const auto identity = identity_of(config); !identity) return base::error(identity.error());
  const auto fd = listen_at(config.agents_listen);
  if (!fd) return base::error(fd.error());
  ::close(*fd);
  return {};
}

AgentListener::AgentListener(uv_loop_t& loop, const Config& config, ClientServer::Listener& clients,
                             Log& log)
    : loop_(loop),
      listener_(clients),
      log_(log),
      hello_{1, RINGLOCK_VERSION, config.self, config.lease, false},
      refused_names_(config.agents_refused),
      listening_(new uv_poll_t),
      pause_(new uv_timer_t),
      hourly_(new uv_timer_t) {
  CHECK(uv_timer_init(&loop_, pause_) == 0);
  CHECK(uv_timer_init(&loop_, hourly_) == 0);
  pause_->data = hourly_->data = this;
  uv_timer_start(
      hourly_, [](uv_timer_t* timer) { static_cast<AgentListener*>(timer->data)->warn_of_ends(); },
      kHourMs, kHourMs);
}

AgentListener::~AgentListener() {
  stop_listening();
}

void AgentListener::stop_listening() {
  if (pause_ == nullptr) return;
  if (fd_ >= 0) {
    evs::net::close_and_delete(listening_);
    ::close(fd_);
  } else {
    delete listening_;
  }
  evs::net::close_and_delete(std::exchange(pause_, nullptr));
  evs::net::close_and_delete(hourly_);
}

void AgentListener::stop() {
  stop_listening();
  for (auto& [carrier, guest] : guests_) {
    Link& link = guest->carrier->link();
    link.end("this node stops");
    while (const auto event = link.poll_event()) on_event(*guest->carrier, *event);
  }
  guests_.clear();
}

// ---- Who comes ----

void AgentListener::accept_when_ready() {
  uv_poll_start(listening_, UV_READABLE, [](uv_poll_t* handle, int, int) {
    static_cast<AgentListener*>(handle->data)->accept_one();
  });
}

void AgentListener::accept_one() {
  sockaddr_in6 from{};
  socklen_t size = sizeof from;
  const int fd =
      accept4(fd_, reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd >= 0) {
    auto guest = std::make_unique<Guest>();
    guest->address = evs::net::Address(from).to_string();
    Carrier::Listener& self = *this;
    guest->carrier = std::make_unique<Carrier>(loop_, fd, identity_, hello_, self);
    const Carrier* key = guest->carrier.get();
    guests_.emplace(key, std::move(guest));
  } else if (errno == EMFILE || errno == ENFILE) {
    log_.repeated(LogLevel::warning, "agent not let in",
                  {{"cause", "no file descriptor is left; raise the limit of open files"}});
  }
  const base::Duration now = base::read_clocks().boot;
  taken_until_ = std::max(taken_until_, now) + kTimeOfAgent;
  const bool too_many = taken_until_ - now > kTimeOfCrowd;
  uv_poll_stop(listening_);
  uv_timer_start(
      pause_,
      [](uv_timer_t* timer) { static_cast<AgentListener*>(timer->data)->accept_when_ready(); },
      too_many ? static_cast<std::uint64_t>(kTimeOfAgent / std::chrono::milliseconds(1))
               : kPauseInCrowdMs,
      0);
}

std::string AgentListener::why_refused(const Subject& agent) const {
  if (refused_names_.contains(agent.name)) return "[agents] refuse has " + agent.name;
  if (refused_names_.contains(agent.serial)) return "[agents] refuse has " + agent.serial;
  return "";
}

// Machines that use the same certificate count as one agent.
std::string AgentListener::limit_reached(const Subject& agent) const {
  const auto own = static_cast<std::size_t>(std::ranges::count_if(guests_, [&](const auto& one) {
    return one.second->let_in && one.first->peer().name == agent.name;
  }));
  const std::size_t taken = agents();
  if (is_within_share(links_max_, taken, own)) return "";
  if (taken < links_max_) {
    return "agent " + agent.name + " has " + std::to_string(own) +
           " links to this node, and the rest is kept for others; give each machine its own name";
  }
  return "this node has " + std::to_string(links_max_) +
         " agents, which is its limit; let some use other nodes";
}

void AgentListener::on(Guest& guest, const LinkHello& hello) {
  const Subject& agent = guest.carrier->peer();
  std::string why = why_refused(agent);
  if (why.empty()) why = limit_reached(agent);
  if (!why.empty()) return guest.carrier->link().refuse(why);
  guest.let_in = true;
  guest.carrier->link().set_serves(hello_.serves);
  guest.carrier->link().let_in();
  log_.info("agent came",
            {{"agent", agent.name}, {"address", guest.address}, {"version", hello.program}});
  warn_of_end(agent);
}

std::size_t AgentListener::agents() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(guests_, [](const auto& one) { return one.second->let_in; }));
}

void AgentListener::refuse(const std::set<std::string>& refused) {
  refused_names_ = refused;
  for (auto& [carrier, guest] : guests_) {
    if (!guest->let_in || guest->carrier->link().over()) continue;
    const std::string why = why_refused(guest->carrier->peer());
    if (why.empty()) continue;
    guest->carrier->link().refuse(why);
    guest->carrier->flush();
  }
}

void AgentListener::warn_of_ends() {
  warn_of_end(identity_->subject());
  for (const auto& [carrier, guest] : guests_) {
    if (guest->let_in) warn_of_end(carrier->peer());
  }
}

void AgentListener::warn_of_end(const Subject& subject) {
  constexpr std::int64_t kDay = std::int64_t{24} * 60 * 60;
  const std::int64_t now = std::time(nullptr);
  if (subject.expires - now > kEndsSoon) return;
  std::erase_if(warned_, [now](const auto& one) { return now - one.second >= kDay; });
  const bool agent = subject.role == Role::agent;
  if (!warned_.emplace((agent ? "agent " : "node ") + subject.name, now).second) return;
  const std::int64_t days = std::max<std::int64_t>(0, (subject.expires - now) / kDay);
  if (agent) {
    log_.warning(
        "the certificate of an agent ends soon",
        {{"agent", subject.name},
         {"days", days},
         {"advice", "run \"lockctl setup agent " + subject.name + "\" on a member again"}});
  } else {
    log_.warning("the authority of the agents ends soon",
                 {{"days", days},
                  {"advice",
                   "make a new one: remove the file of [agents] authority on all nodes, "
                   "and run \"lockctl setup agent\" for each agent again"}});
  }
}

// ---- Their clients ----

void AgentListener::on_event(Carrier& carrier, const LinkEvent& event) {
  Guest& guest = *guests_.at(&carrier);
  std::visit([&](const auto& one) { on(guest, one); }, event);
}

void AgentListener::on(Guest& guest, const ChannelOpened& opened) {
  const ConnectionId id{++last_connection_};
  guest.clients.emplace(opened.channel, id);
  clients_.emplace(id, Client{&guest, opened.channel});
  listener_.on_connect(id, peer_behind(guest.carrier->peer().name, opened.by.uid, opened.by.pid));
}

// The daemon takes all at once.
void AgentListener::on(Guest& guest, const ChannelBytes& bytes) {
  const auto found = guest.clients.find(bytes.channel);
  if (found == guest.clients.end()) return;
  const std::size_t size = bytes.bytes.size();
  listener_.on_bytes(found->second, bytes.bytes);
  guest.carrier->link().make_room(bytes.channel, size);
}

void AgentListener::on(Guest& guest, const ChannelWritable& writable) {
  const auto found = guest.clients.find(writable.channel);
  if (found != guest.clients.end()) listener_.on_writable(found->second);
}

void AgentListener::on(Guest& guest, const ChannelEnded& ended) {
  const auto found = guest.clients.find(ended.channel);
  if (found == guest.clients.end()) return;
  const ConnectionId id = found->second;
  guest.clients.erase(found);
  clients_.erase(id);
  listener_.on_hang_up(id, ended.how);
}

void AgentListener::on_over(Carrier& carrier, const std::string& why) {
  const auto found = guests_.find(&carrier);
  const std::unique_ptr<Guest> guest = std::move(found->second);
  guests_.erase(found);
  malformed_ += carrier.link().malformed() ? 1 : 0;
  if (guest->let_in) {
    log_.warning("agent has gone",
                 {{"agent", carrier.peer().name}, {"address", guest->address}, {"cause", why}});
  } else {
    ++refused_;
    log_.repeated(LogLevel::warning, "agent not let in",
                  {{"address", guest->address}, {"cause", why}});
  }
}

std::size_t AgentListener::write(ConnectionId id, base::Bytes bytes) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return 0;
  return found->second.guest->carrier->link().write(found->second.channel, bytes);
}

void AgentListener::close(ConnectionId id) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  const Client client = found->second;
  clients_.erase(found);
  client.guest->clients.erase(client.channel);
  client.guest->carrier->link().hang_up(client.channel, HangUp::broken);
}

void AgentListener::flush() {
  for (auto& [carrier, guest] : guests_) {
    if (!guest->carrier->link().unsent().empty()) guest->carrier->flush();
  }
}

void AgentListener::set_serves(bool serves) {
  hello_.serves = serves;
  for (auto& [carrier, guest] : guests_) guest->carrier->link().set_serves(serves);
}

}  // namespace lockd
