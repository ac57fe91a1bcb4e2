// What several verbs read alike: names, durations, and how a lock is asked for.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "base/lock_flags.h"
#include "base/time.h"

namespace tools::lockctl {

// Checks answer nothing, or say what would be right.
std::string checked_name(const std::string& text);
std::string checked_lockspace(const std::string& text);

// A node is given by its id or its name. A word that looks like a number must be an id.
std::string checked_node(const std::string& text);

// It is 0 if the text is not an id.
std::uint32_t node_id_of(const std::string& text);

std::string checked_duration(const std::string& text);

// Of a text that was checked; none if it is empty, since no option was given then.
std::optional<base::Duration> duration_of(const std::string& text);

// What changes of the cluster's members and rules have in common.
void add_change_terms(CLI::App& verb, bool& dry_run, std::uint32_t& from, std::string& wait);

// The mode of a lock, and how long to wait for it.
class RequestOptions {
 public:
  void add_to(CLI::App& verb);
  void add_wait_to(CLI::App& verb);  // Without the mode.

  // As parsed. None: no mode was given.
  std::optional<base::LockMode> mode() const;

  // As parsed. None: without end; 0: not at all.
  std::optional<base::Duration> wait() const;

 private:
  std::string mode_;
  std::string wait_;
  bool shared_ = false;
  bool exclusive_ = false;
  bool no_wait_ = false;
};

}  // namespace tools::lockctl
