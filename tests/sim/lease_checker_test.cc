// The lease checker accepts correct histories, and reports each kind of mistake.
#include "tests/sim/lease_checker.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace sim {
namespace {

using std::chrono::seconds;

constexpr base::Processor kFirst{base::NodeId{1}, base::Incarnation{11}};
constexpr base::Processor kSecond{base::NodeId{2}, base::Incarnation{12}};
constexpr base::SessionId kSession{10};

// The nodes have a lease of 2 s, and the limit has fallen from 20 s to 10 s.
struct Cluster {
  Cluster() {
    checker.activated(seconds(20));
    checker.activated(seconds(10));
  }

  std::string verdict() const { return checker.violation() ? checker.violation()->property : ""; }

  LeaseChecker checker{{seconds(2), 1.5, seconds(1)}};
};

std::string verdict_on_grant(const AskedLease& asked, Duration lease) {
  Cluster cluster;
  cluster.checker.granted({}, asked, lease);
  return cluster.verdict();
}

std::string verdict_on_refusal(const AskedLease& asked) {
  Cluster cluster;
  cluster.checker.refused({}, asked);
  return cluster.verdict();
}

TEST_CASE("an explicit lease may be raised to the node's lease, but never shortened") {
  CHECK(verdict_on_grant({seconds(1)}, seconds(2)).empty());
  CHECK(verdict_on_grant({seconds(15)}, seconds(15)).empty());
  CHECK(verdict_on_grant({seconds(15)}, seconds(10)) == "LEASE");
  CHECK(verdict_on_grant({seconds(5)}, seconds(10)) == "LEASE");
  CHECK(verdict_on_grant({seconds(30)}, seconds(30)) == "LEASE");
}

TEST_CASE("a preferred lease may be lowered only as far as a limit") {
  CHECK(verdict_on_grant({seconds(15), true}, seconds(10)).empty());
  CHECK(verdict_on_grant({seconds(15), true}, seconds(2)) == "LEASE");
}

TEST_CASE("only an explicit lease above a limit may be refused") {
  CHECK(verdict_on_refusal({seconds(15)}).empty());
  CHECK(verdict_on_refusal({seconds(10)}) == "LEASE");
  CHECK(verdict_on_refusal({seconds(30), true}) == "LEASE");
}

TEST_CASE_FIXTURE(Cluster, "a daemon that knows of a revocation must not renew the session") {
  checker.revoked(seconds(1), kFirst, kSession);
  checker.promised(seconds(1), kFirst, kSession);
  checker.promised(seconds(2), kSecond, kSession);
  CHECK(verdict().empty());
  checker.promised(seconds(2), kFirst, kSession);
  CHECK(verdict() == "REVOKE");
}

TEST_CASE_FIXTURE(Cluster, "a wait must end in time, unless the cluster is disturbed") {
  const LeaseChecker::Waits waits = {{"an orphan", seconds(2)}};
  checker.waiting(seconds(0), waits);
  checker.activated(seconds(10));
  checker.waiting(seconds(5), waits);
  checker.waiting(seconds(6), {});
  checker.waiting(seconds(10), waits);
  checker.waiting(seconds(14), waits);
  CHECK(verdict().empty());
  checker.waiting(seconds(15), waits);
  CHECK(verdict() == "WAIT");
}

}  // namespace
}  // namespace sim
