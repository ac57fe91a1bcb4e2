// Delays the signals that control a daemon until its handlers are installed. Otherwise such a
// signal would kill a daemon that already accepts connections, and process 1 would miss it.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <initializer_list>

namespace lockd {

// `how` is SIG_BLOCK or SIG_UNBLOCK. The signals must be blocked before any other thread starts.
inline void mask_control_signals(int how) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&signals, number);
  pthread_sigmask(how, &signals, nullptr);
}

}  // namespace lockd
