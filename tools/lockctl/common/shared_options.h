// Options that several subcommands share: names, durations and the terms of a lock request.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "base/lock_flags.h"
#include "base/time.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// Each check returns an error message, or an empty string if the text is valid.
std::string checked_name(const std::string& text);
std::string checked_lockspace(const std::string& text);

// A node is given by its id or its name. An argument that looks like a number must be an id.
std::string checked_node(const std::string& text);

// Returns 0 if the text is not an id.
std::uint32_t node_id_of(const std::string& text);

std::string checked_duration(const std::string& text);
std::string checked_group(const std::string& text);

// `text` must have been checked. Returns nothing if it is empty, meaning the option was not given.
std::optional<base::Duration> duration_of(const std::string& text);

// Returns nothing unless the text is a decimal number of at most 64 bits.
std::optional<std::uint64_t> number_of(const std::string& text);

// Adds --range. The default help text suits a command that takes a lock.
CLI::Option* add_range(
    CLI::App& verb, base::Range& range,
    const std::string& help =
        "Lock only this range of the resource. END is excluded; omit it to lock the rest");

// Adds --lease. `usual` describes the default in the help text.
void add_lease(CLI::App& verb, std::string& lease, const std::string& usual);

// Returns the lease of a job. Without --lease, that is kJobLease or the cluster's limit.
LeaseOption job_lease_of(const std::string& text);

constexpr const char* kJobLeaseText = "15s, or lease_max_ms if that is lower";

// Adds the options that membership changes and rule changes share.
void add_change_terms(CLI::App& verb, bool& dry_run, std::uint32_t& from, std::string& wait);

// The mode of a lock, and how long to wait for it.
class RequestOptions {
 public:
  void add_to(CLI::App& verb);
  void add_wait_to(CLI::App& verb);  // Without the mode.

  // Returns nothing if no mode was given.
  std::optional<base::LockMode> mode() const;

  // An empty result means to wait indefinitely, and 0 means not to wait.
  std::optional<base::Duration> wait() const;

 private:
  std::string mode_;
  std::string wait_;
  bool shared_ = false;
  bool exclusive_ = false;
  bool no_wait_ = false;
};

}  // namespace tools::lockctl
