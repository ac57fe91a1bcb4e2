#include "liblock/corosync/cmap_handle.h"

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>

namespace corosync {
namespace {

constexpr std::int32_t kTrackDelete = 1;
constexpr std::int32_t kTrackModify = 2;
constexpr std::int32_t kTrackAdd = 4;
constexpr std::int32_t kTrackPrefix = 8;

// Programs may not write keys that begin like this, nor those that describe the cluster.
constexpr std::string_view kGuarded[] = {
    "internal_configuration.", "nodelist.", "runtime.config.", "runtime.services.",
    "runtime.totem.",          "system.",   "totem.",          "uidgid.config."};

// A program could have written an invalid value without this library.
std::optional<Value> value_of(const std::optional<protocol::Key>& key) {
  if (!key || !is_valid(key->type, key->value)) return std::nullopt;
  return Value{ValueType{key->type}, key->value};
}

CmapNotifyValue notify_value(const std::optional<Value>& value) {
  if (!value) return {0, 0, ""};
  return {value->type, value->bytes.size(), value->bytes.data()};
}

}  // namespace

base::Result<Keys, cs_error_t> Cmap::keys() {
  auto keys = cluster_keys();
  protocol::KeysQuery question;
  while (keys && !has_statistics_) {
    const auto page = ask<protocol::Keys>(question);
    if (!page) return base::error(page.error());
    if (page->keys.empty()) break;
    // A listing that does not move on would never end.
    if (page->keys.back().name <= question.after) return base::error(CS_ERR_LIBRARY);
    question.after = page->keys.back().name;
    for (const protocol::Key& key : page->keys) {
      if (auto value = value_of(key)) keys->try_emplace(key.name, std::move(*value));
    }
  }
  return keys;
}

base::Result<Keys, cs_error_t> Cmap::cluster_keys() {
  // A new config_version must not appear with the old nodes, so it is read first.
  auto settings = info();
  if (!settings) return base::error(settings.error());
  auto members = nodes();
  if (!members) return base::error(members.error());
  auto now = status();
  if (!now) return base::error(now.error());
  const ClusterFacts facts{std::move(*members), std::move(*now), std::move(*settings)};
  if (!has_statistics_) return configuration_keys(facts);
  const auto of_ring = ask<protocol::RingStatus>(protocol::RingStatusQuery{});
  if (!of_ring) return base::error(of_ring.error());
  return statistics_keys(facts, *of_ring);
}

cs_error_t Cmap::write(const std::string& key, int type, std::string bytes) {
  if (!is_valid(type, bytes) || bytes.size() > protocol::kKeyValueBytesMax) {
    return CS_ERR_INVALID_PARAM;
  }
  return change({0, false, {key, static_cast<std::uint8_t>(type), std::move(bytes)}});
}

cs_error_t Cmap::remove(const std::string& key) {
  return change({0, true, {key, 0, ""}});
}

cs_error_t Cmap::change(const protocol::ChangeKey& wish) {
  const std::string& name = wish.key.name;
  if (has_statistics_) return CS_ERR_NOT_SUPPORTED;
  // "pcs quorum unblock" writes this key.
  if (name == "quorum.cancel_wait_for_all" && wish.key.type == kUint8 && wish.key.value[0] != 0)
    return change_quorum({0, protocol::CorosyncAction::cancel_wait});
  if (std::any_of(std::begin(kGuarded), std::end(kGuarded),
                  [&](std::string_view prefix) { return name.starts_with(prefix); })) {
    return CS_ERR_ACCESS;
  }
  const auto fixed = cluster_keys();
  if (!fixed) return fixed.error();
  if (fixed->count(name) > 0) return CS_ERR_ACCESS;
  const auto answer = ask<protocol::NodeAnswer>(wish);
  return answer ? error_of(answer->outcome) : answer.error();
}

cs_error_t Cmap::begin(Keys found, std::uint64_t& iteration) {
  const Lock lock(mutex_);
  if (iterations_.size() == kOpenMax) return CS_ERR_NO_RESOURCES;
  iteration = ++last_id_;
  iterations_.emplace(iteration, std::move(found));
  return CS_OK;
}

cs_error_t Cmap::next(std::uint64_t iteration, char* key, std::size_t* size, int* type) {
  const Lock lock(mutex_);
  const auto found = iterations_.find(iteration);
  if (found == iterations_.end()) return CS_ERR_BAD_HANDLE;
  if (found->second.empty()) return CS_ERR_NO_SECTIONS;
  const auto one = found->second.extract(found->second.begin());
  std::memcpy(key, one.key().c_str(), one.key().size() + 1);
  if (size != nullptr) *size = one.mapped().bytes.size();
  if (type != nullptr) *type = one.mapped().type;
  return CS_OK;
}

cs_error_t Cmap::end(std::uint64_t iteration) {
  const Lock lock(mutex_);
  return iterations_.erase(iteration) > 0 ? CS_OK : CS_ERR_BAD_HANDLE;
}

cs_error_t Cmap::add_tracker(Tracker tracker, std::uint64_t& id) {
  constexpr std::int32_t kAllFlags = kTrackDelete | kTrackModify | kTrackAdd | kTrackPrefix;
  if ((tracker.flags & ~kAllFlags) != 0) return CS_ERR_INVALID_PARAM;
  if (const cs_error_t error = follow_changes(); error != CS_OK) return error;
  const Lock lock(mutex_);
  if (trackers_.size() == kOpenMax) return CS_ERR_NO_RESOURCES;
  id = ++last_id_;
  trackers_.emplace(id, std::move(tracker));
  return CS_OK;
}

cs_error_t Cmap::remove_tracker(std::uint64_t id) {
  const Lock lock(mutex_);
  return trackers_.erase(id) > 0 ? CS_OK : CS_ERR_BAD_HANDLE;
}

// It subscribes before it reads the keys, so that no change falls between the two.
cs_error_t Cmap::follow_changes() {
  using Action = protocol::CorosyncAction;
  Lock lock(mutex_);
  if (!reported_.empty()) return CS_OK;
  const protocol::CorosyncCall call{
      0, has_statistics_ ? Action::follow_statistics : Action::follow_keys};
  if (const cs_error_t error = wait_for(lock, machine_.question(call)); error != CS_OK)
    return error;
  lock.unlock();
  auto now = cluster_keys();
  if (!now) return now.error();
  lock.lock();
  if (reported_.empty()) reported_ = std::move(*now);
  return CS_OK;
}

void Cmap::hear(liblock::EvsEvent&& event) {
  const auto* changed = std::get_if<protocol::KeyChanged>(&event);
  if (changed == nullptr) return;
  if (!changed->before && !changed->after) {
    if (!std::exchange(refresh_is_queued_, true)) tell([this] { report_cluster_changes(); });
    return;
  }
  tell([this, key = (changed->before ? changed->before : changed->after)->name,
        before = value_of(changed->before),
        after = value_of(changed->after)] { report(key, before, after); });
}

void Cmap::report_cluster_changes() {
  Lock lock(mutex_);
  refresh_is_queued_ = false;
  lock.unlock();
  const auto now = cluster_keys();
  if (!now) return;  // The next dispatch reports that the daemon is gone.
  lock.lock();
  Keys before = std::exchange(reported_, *now);
  lock.unlock();
  for (const auto& [key, value] : *now) {
    const auto old = before.extract(key);
    report(key, old.empty() ? std::nullopt : std::optional(old.mapped()), value);
  }
  for (const auto& [key, value] : before) report(key, value, std::nullopt);
}

// A callback may add or remove trackers, or finalize the handle.
void Cmap::report(const std::string& key, const std::optional<Value>& before,
                  const std::optional<Value>& after) {
  if (before == after) return;
  const std::int32_t event = !before ? kTrackAdd : after ? kTrackModify : kTrackDelete;
  Lock lock(mutex_);
  const std::uint64_t newest = last_id_;
  for (std::uint64_t id = 0; !is_finalized();) {
    const auto next = trackers_.upper_bound(id);
    if (next == trackers_.end() || next->first > newest) return;
    id = next->first;
    const Tracker tracker = next->second;
    const bool matches =
        (tracker.flags & kTrackPrefix) != 0 ? key.starts_with(tracker.key) : key == tracker.key;
    if (!matches || (tracker.flags & event) == 0) continue;
    lock.unlock();
    tracker.notify(number, id, event, key.c_str(), notify_value(after), notify_value(before),
                   tracker.context);
    lock.lock();
  }
}

}  // namespace corosync
