#include "lockd/shell/agents/agent_listener.h"

#include <strings.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <functional>
#include <utility>
#include <vector>

#include "base/address.h"
#include "base/check.h"
#include "evs/net/address.h"
#include "evs/net/close.h"
#include "evs/net/psa_lock.h"
#include "lockd/clients/connections/fair_share.h"

namespace lockd {

namespace {

// All agents of a cluster can arrive at once. The kernel may grant less.
constexpr int kAgentsWaitingMax = 4096;

constexpr std::size_t kBulkBacklogMax = 4 * Link::kWindow;

constexpr std::uint64_t kHourMs = std::uint64_t{3600} * 1000;

struct NodeCredentials {
  Authority authority;
  std::shared_ptr<const TlsIdentity> identity;
};

base::Result<NodeCredentials, std::string> credentials_of(const Config& config) {
  const auto lock = evs::net::lock_psa();
  const std::string& path = config.agents_authority;
  const auto pem = read_private_file(path);
  if (!pem) {
    return base::error(pem.error() +
                       "; \"lockctl setup agent\" creates this file, which must be the same on all "
                       "nodes ([agents] authority)");
  }
  const auto authority = Authority::read(*pem);
  if (!authority) return base::error(path + ": " + authority.error());
  const auto issued = authority->issue_for_node(base::to_string(config.self));
  if (!issued) return base::error(path + ": " + issued.error());
  auto identity = TlsIdentity::create(*issued, Role::node, *pem);
  if (!identity) return base::error(path + ": " + identity.error());
  return NodeCredentials{*authority, std::move(*identity)};
}

// The kernel may otherwise grow a link's receive buffer to many megabytes, where a keep-alive
// waits behind another client's flood. Links inherit the size, because TCP needs it from the start.
constexpr int kLinkReceiveBytes = 128 * 1024;

// A socket that listens, or why there is none.
base::Result<liblock::Descriptor, std::string> listen_at(const std::string& text) {
  const auto address = evs::net::Address::parse(text);
  if (!address) return base::error(address.error());
  liblock::Descriptor fd(
      socket(address->get()->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (fd && setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
      setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &kLinkReceiveBytes, sizeof(int)) == 0 &&
      bind(fd.get(), address->get(), address->size()) == 0 &&
      ::listen(fd.get(), kAgentsWaitingMax) == 0)
    return fd;
  const std::string cause = reason(errno);
  return base::error("cannot listen for agents on " + text + ": " + cause +
                     "; choose an address of this machine and a free TCP port ([agents] listen)");
}

}  // namespace

base::Result<std::unique_ptr<AgentListener>, std::string> AgentListener::open(
    uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log,
    std::size_t links_max) {
  std::unique_ptr<AgentListener> made(new AgentListener(loop, config, clients, log));
  made->links_max_ = links_max;
  if (const auto started = made->restart(config); !started) return base::error(started.error());
  return made;
}

base::Result<void, std::string> AgentListener::restart(const Config& config) {
  stop();
  auto credentials = credentials_of(config);
  if (!credentials) return base::error(credentials.error());
  auto listening = listen_at(config.agents_listen);
  if (!listening) return base::error(listening.error());
  liblock::Descriptor stop_signal(eventfd(0, EFD_CLOEXEC));
  if (!stop_signal) return base::error("cannot listen for agents: " + reason(errno));
  identity_ = credentials->identity;
  authority_ = credentials->authority.certificate();
  renewals_.emplace(loop_, std::move(credentials->authority), log_,
                    std::bind_front(&AgentListener::hand_out, this));
  handshakes_.emplace(loop_, std::move(*listening), std::move(stop_signal), identity_,
                      std::bind_front(&AgentListener::take, this));
  uv_timer_start(
      hourly_,
      [](uv_timer_t* timer) { static_cast<AgentListener*>(timer->data)->check_certificates(); },
      kHourMs, kHourMs);
  check_certificates();
  log_.info("listening for agents", {{"address", config.agents_listen}});
  return {};
}

base::Result<void, std::string> AgentListener::check(const Config& config) {
  if (const auto read = credentials_of(config); !read) return base::error(read.error());
  if (const auto fd = listen_at(config.agents_listen); !fd) return base::error(fd.error());
  return {};
}

AgentListener::AgentListener(uv_loop_t& loop, const Config& config, ClientServer::Listener& clients,
                             Log& log)
    : loop_(loop),
      listener_(clients),
      log_(log),
      hello_{kLinkVersion, RINGLOCK_VERSION, config.self, config.lease, false, config.generation},
      bans_{config.agents_refused, {}},
      port_(base::parse_address(config.agents_listen).value_or(base::Address{}).port),
      hourly_(new uv_timer_t) {
  CHECK(uv_timer_init(&loop_, hourly_) == 0);
  hourly_->data = this;
}

AgentListener::~AgentListener() {
  stop_listening();
  evs::net::close_and_delete(hourly_);
}

void AgentListener::stop_listening() {
  handshakes_.reset();
  authority_.clear();
  uv_timer_stop(hourly_);
}

void AgentListener::stop() {
  stop_listening();
  for (auto& [carrier, guest] : guests_) {
    Link& link = guest->carrier->link();
    link.end("this node is shutting down");
    while (const auto event = link.poll_event()) on_event(*guest->carrier, *event);
  }
  unflushed_.clear();
  guests_.clear();
  links_of_name_.clear();
  agents_ = 0;
}

// ---- Who comes ----

void AgentListener::take(HandshakeThread::Report report) {
  for (SecuredConnection& connection : report.secured) {
    resumed_ += connection.tls->is_resumed() ? 1 : 0;
    auto guest = std::make_unique<Guest>();
    guest->address = connection.address;
    Carrier::Listener& self = *this;
    guest->carrier = std::make_unique<Carrier>(loop_, std::move(connection.socket),
                                               std::move(connection.tls), hello_, self);
    const Carrier* key = guest->carrier.get();
    guests_.emplace(key, std::move(guest));
  }
  if (report.failures == 0) return;
  refused_ += report.failures;
  log_.repeated(LogLevel::warning, "agent connection refused",
                {{"address", report.address}, {"cause", report.cause}});
}

std::string AgentListener::why_refused(const Subject& agent) const {
  return bans_.why_refused(agent.name, agent.serial);
}

// Machines that use the same certificate count as one agent.
std::string AgentListener::limit_reached(const Subject& agent) const {
  const auto found = links_of_name_.find(agent.name);
  const std::size_t own = found == links_of_name_.end() ? 0 : found->second;
  const std::size_t taken = agents();
  if (is_within_share(links_max_, taken, own)) return "";
  if (taken < links_max_) {
    return "agent " + agent.name + " has " + std::to_string(own) +
           " links to this node, and the remaining links are reserved for other agents; give each "
           "machine its own name";
  }
  return "this node has " + std::to_string(links_max_) +
         " agents, which is its limit; connect some agents to other nodes";
}

void AgentListener::on(Guest& guest, const LinkHello& hello) {
  const Subject& agent = guest.carrier->peer();
  std::string why = why_refused(agent);
  if (why.empty()) why = limit_reached(agent);
  if (!why.empty()) return guest.carrier->link().refuse(why);
  guest.let_in = true;
  guest.instance = hello.instance;
  guest.admission = ++admissions_;
  guest.version = hello.program;
  ++agents_;
  ++links_of_name_[agent.name];
  guest.carrier->link().set_serves(hello_.serves);
  guest.carrier->link().let_in();
  guest.carrier->link().tell(members_);
  log_.info("agent connected",
            {{"agent", agent.name}, {"address", guest.address}, {"version", hello.program}});
  check_certificate(guest);
}

void AgentListener::set_members(const MemberSet& members, const AddressBook& book) {
  if (std::exchange(bans_.of_cluster, members.settings.bans) != members.settings.bans)
    dismiss_refused();
  std::vector<std::string> addresses;
  for (const Member& member : members.members) {
    if (member.witness) continue;
    for (const std::string& of_ring : book.of(member.id)) {
      const auto parsed = base::parse_address(of_ring);
      if (!parsed || addresses.size() == MemberAddresses::kMax) continue;
      const std::string address = to_string(base::Address{parsed->host, port_});
      if (base::parse_address(address) && std::ranges::count(addresses, address) == 0)
        addresses.push_back(address);
    }
  }
  if (addresses == members_.addresses) return;
  members_.addresses = std::move(addresses);
  for (auto& [carrier, guest] : guests_) {
    if (!guest->let_in) continue;
    guest->carrier->link().tell(members_);
    guest->carrier->flush();
  }
}

void AgentListener::add_counters(std::vector<liblock::protocol::Counter>& counters) const {
  counters.push_back({"agents", agents_});
  counters.push_back({"agent_clients", clients_.size()});
  counters.push_back({"agents_refused", refused_});
  if (refused_banned_ != 0) counters.push_back({"agents_refused_banned", refused_banned_});
  counters.push_back({"agents_malformed", malformed_});
  counters.push_back({"agent_handshakes_resumed", resumed_});
  std::int64_t first = identity_->subject().expires;
  for (const auto& [carrier, guest] : guests_) {
    if (guest->let_in) first = std::min(first, carrier->peer().expires);
  }
  counters.push_back({"agent_certificate_expires", static_cast<std::uint64_t>(first)});
}

AgentPage AgentListener::list(std::uint64_t cursor) const {
  std::vector<const Guest*> rest;
  for (const auto& [carrier, guest] : guests_) {
    if (guest->admission > cursor && !guest->carrier->link().over()) rest.push_back(guest.get());
  }
  std::ranges::sort(rest, {}, &Guest::admission);
  AgentPage page;
  if (rest.size() > AgentPage::kAgentsMax) {
    rest.resize(AgentPage::kAgentsMax);
    page.next = rest.back()->admission;
  }
  for (const Guest* guest : rest) {
    const Subject& agent = guest->carrier->peer();
    page.agents.push_back({agent.name, guest->instance, guest->address, guest->version,
                           agent.serial, static_cast<std::uint32_t>(guest->clients.size())});
  }
  return page;
}

void AgentListener::refuse(const std::set<std::string>& refused) {
  for (const std::string& name : refused) {
    if (!bans_.configured.contains(name)) log_.info("an agent is banned", {{"agent", name}});
  }
  for (const std::string& name : bans_.configured) {
    if (!refused.contains(name)) log_.info("an agent is no longer banned", {{"agent", name}});
  }
  bans_.configured = refused;
  dismiss_refused();
}

void AgentListener::dismiss_refused() {
  for (auto& [carrier, guest] : guests_) {
    if (!guest->let_in || guest->carrier->link().over()) continue;
    const std::string why = why_refused(guest->carrier->peer());
    if (why.empty()) continue;
    guest->carrier->link().refuse(why);
    guest->carrier->flush();
  }
}

void AgentListener::check_certificates() {
  warn_of_end(identity_->subject());
  for (const auto& [carrier, guest] : guests_) {
    if (guest->let_in) check_certificate(*guest);
  }
}

void AgentListener::check_certificate(Guest& guest) {
  const Subject& agent = guest.carrier->peer();
  const std::int64_t now = std::time(nullptr);
  const bool is_renewable = now < agent.expires && agent.expires < identity_->subject().expires;
  if (!is_renewable) {
    warn_of_end(agent);
  } else if (agent.is_due_for_renewal(now)) {
    renewals_->request(agent.serial, guest.carrier->tls().peer_certificate());
  }
}

void AgentListener::hand_out(const std::string& serial, const std::string& certificate) {
  for (auto& [carrier, guest] : guests_) {
    if (!guest->let_in || carrier->peer().serial != serial) continue;
    guest->carrier->link().tell(RenewedCertificate{certificate});
    guest->carrier->flush();
    log_.info("the certificate of an agent was renewed",
              {{"agent", carrier->peer().name}, {"serial", serial}});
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
        "the certificate of an agent expires soon",
        {{"agent", subject.name},
         {"days", days},
         {"advice", "run \"lockctl setup agent " + subject.name + "\" on a member again"}});
  } else {
    log_.warning(
        "the certificate authority for agents expires soon",
        {{"days", days},
         {"advice", "run \"lockctl agents enable --new-authority\", and invite all agents again"}});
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
  Peer peer = peer_behind(guest.carrier->peer().name, opened.by.uid, opened.by.pid);
  peer.instance = guest.instance;
  listener_.on_connect(id, peer);
}

void AgentListener::on(Guest& guest, const ChannelBytes& bytes) {
  const auto found = guest.clients.find(bytes.channel);
  if (found == guest.clients.end()) return;
  Client& client = clients_.at(found->second);
  client.withheld += bytes.bytes.size();
  listener_.on_bytes(found->second, bytes.bytes);
  if (client.reading)
    guest.carrier->link().make_room(bytes.channel, std::exchange(client.withheld, 0));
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
  std::erase(guest.bulk_queue, id);
  clients_.erase(id);
  listener_.on_hang_up(id, ended.how);
}

void AgentListener::on_over(Carrier& carrier, const std::string& why) {
  const auto found = guests_.find(&carrier);
  const std::unique_ptr<Guest> guest = std::move(found->second);
  guests_.erase(found);
  malformed_ += carrier.link().malformed() ? 1 : 0;
  unflushed_.erase(&carrier);
  if (guest->let_in) {
    --agents_;
    if (--links_of_name_[carrier.peer().name] == 0) links_of_name_.erase(carrier.peer().name);
    log_.warning("agent disconnected",
                 {{"agent", carrier.peer().name}, {"address", guest->address}, {"cause", why}});
  } else {
    ++refused_;
    if (!why_refused(carrier.peer()).empty()) ++refused_banned_;
    log_.repeated(LogLevel::warning, "agent connection refused",
                  {{"address", guest->address}, {"cause", why}});
  }
}

std::size_t AgentListener::write(ConnectionId id, base::Bytes bytes) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return 0;
  unflushed_.insert(found->second.guest->carrier.get());
  return found->second.guest->carrier->link().write(found->second.channel, bytes);
}

// The link itself is always read, because it carries other clients too.
void AgentListener::set_reading(ConnectionId id, bool on) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  Client& client = found->second;
  client.reading = on;
  if (!on) return;
  client.guest->carrier->link().make_room(client.channel, std::exchange(client.withheld, 0));
  unflushed_.insert(client.guest->carrier.get());
}

void AgentListener::close(ConnectionId id) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  const Client client = found->second;
  clients_.erase(found);
  client.guest->clients.erase(client.channel);
  std::erase(client.guest->bulk_queue, id);
  client.guest->carrier->link().hang_up(client.channel, HangUp::broken);
  unflushed_.insert(client.guest->carrier.get());
}

bool AgentListener::may_write_bulk(ConnectionId id) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return true;
  Client& client = found->second;
  Guest& guest = *client.guest;
  if (client.bulk == Client::Bulk::queued) return false;
  if (std::exchange(client.bulk, Client::Bulk::idle) == Client::Bulk::due) return true;
  if (guest.bulk_queue.empty() && guest.carrier->link().unsent().size() < kBulkBacklogMax)
    return true;
  client.bulk = Client::Bulk::queued;
  guest.bulk_queue.push_back(id);
  unflushed_.insert(guest.carrier.get());
  return false;
}

void AgentListener::grant_bulk_turns(Guest& guest) {
  std::size_t backlog = guest.carrier->link().unsent().size();
  for (; !guest.bulk_queue.empty() && backlog < kBulkBacklogMax; backlog += Link::kWindow) {
    const ConnectionId id = guest.bulk_queue.front();
    guest.bulk_queue.pop_front();
    clients_.at(id).bulk = Client::Bulk::due;
    listener_.on_writable(id);
  }
  if (!guest.bulk_queue.empty()) unflushed_.insert(guest.carrier.get());
}

void AgentListener::flush() {
  for (Carrier* carrier : std::exchange(unflushed_, {})) {
    carrier->flush();
    grant_bulk_turns(*guests_.at(carrier));
  }
}

void AgentListener::set_serves(bool serves) {
  if (std::exchange(hello_.serves, serves) == serves) return;
  for (auto& [carrier, guest] : guests_) guest->carrier->link().set_serves(serves);
}

}  // namespace lockd
