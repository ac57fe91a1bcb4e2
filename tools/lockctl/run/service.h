// What systemd does with the service whose main process is this lockctl.
#pragma once

namespace tools::lockctl {

struct Service {
  bool exists = false;

  // Whether a standby on another machine may be waiting for this service to end. That is assumed of
  // every service that systemd restarts, except for a one-shot job that has succeeded.
  bool fails_over_after_success = false;
  bool fails_over_after_failure = false;
};

// This asks systemd only if it has started this very process.
Service find_own_service();

}  // namespace tools::lockctl
