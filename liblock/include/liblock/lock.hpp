// Cluster locks for C++20. This is a header-only wrapper for liblock/lock.h, which documents the
// behaviour and errors of each call, and the guarantees during a network failure.
//
//   ringlock::client client;
//   {
//     ringlock::held job = client.acquire("jobs");  // Released at the end of the scope.
//     work_for_hours(job.lost_token());             // The token is stopped if the lock is lost.
//   }
//
//   // Acquiring several locks atomically cannot deadlock, and is faster than one at a time.
//   ringlock::scoped_lock accounts(client, {"account/7", "account/9"});
//
//   // Locks on disjoint ranges of one resource do not conflict.
//   ringlock::held page = client.acquire({"disk", ringlock::byte_range{4096, 8192}});
//
//   // The standard lock guards work too.
//   ringlock::mutex mutex(client, "jobs");
//   std::lock_guard guard(mutex);
//
// A failed call throws std::system_error with a code in ringlock::category(), which can be compared
// with ringlock::errc. A deadlock throws ringlock::deadlock. Several threads may share a client,
// which must outlive its locks. One background thread renews the locks, and another signals the
// stop tokens of lost locks. Notifications are delivered in dispatch().
#ifndef LIBLOCK_LOCK_HPP
#define LIBLOCK_LOCK_HPP
#if __cplusplus <= 201703L
#error "liblock/lock.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/client.hpp>
#include <liblock/error.hpp>
#include <liblock/held.hpp>
#include <liblock/mutex.hpp>

#endif
#endif
