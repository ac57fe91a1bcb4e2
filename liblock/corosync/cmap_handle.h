// A handle of libcmap: it reads and writes keys, lists them, and reports their changes. The keys
// that describe the cluster are computed from lockd's answers (liblock/corosync/cmap_keys.h).
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "liblock/corosync/cmap_keys.h"
#include "liblock/corosync/nodes.h"

namespace corosync {

// These two are part of corosync's ABI.
struct CmapNotifyValue {
  int type;
  std::size_t size;
  const void* data;
};
using CmapNotify = void(std::uint64_t handle, std::uint64_t tracker, std::int32_t event,
                        const char* key, CmapNotifyValue after, CmapNotifyValue before,
                        void* context);

class Cmap : public NodesHandle {
 public:
  // The maximum number of trackers per handle, and also of iterations.
  static constexpr std::size_t kOpenMax = 4096;

  struct Tracker {
    std::string key;
    std::int32_t flags = 0;  // CMAP_TRACK_*.
    CmapNotify* notify = nullptr;
    void* context = nullptr;
  };

  explicit Cmap(bool has_statistics) : has_statistics_(has_statistics) {}

  base::Result<Keys, cs_error_t> keys();
  cs_error_t write(const std::string& key, int type, std::string bytes);
  cs_error_t remove(const std::string& key);

  cs_error_t begin(Keys found, std::uint64_t& iteration);
  cs_error_t next(std::uint64_t iteration, char* key, std::size_t* size, int* type);
  cs_error_t end(std::uint64_t iteration);

  cs_error_t add_tracker(Tracker tracker, std::uint64_t& id);
  cs_error_t remove_tracker(std::uint64_t id);

 private:
  base::Result<Keys, cs_error_t> cluster_keys();
  cs_error_t change(const protocol::ChangeKey& wish);
  cs_error_t follow_changes();
  void hear(liblock::EvsEvent&& event) override;

  // These two run the program's callbacks, so the mutex must not be held.
  void report_cluster_changes();
  void report(const std::string& key, const std::optional<Value>& before,
              const std::optional<Value>& after);

  const bool has_statistics_;

  // The handle's mutex guards the rest.
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, Keys> iterations_;  // What each still has to list.
  std::map<std::uint64_t, Tracker> trackers_;
  Keys reported_;  // The cluster's keys, as the trackers know them.
  bool refresh_is_queued_ = false;
};

}  // namespace corosync
