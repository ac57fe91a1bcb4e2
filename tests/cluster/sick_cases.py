"""The cases of tests/bench/sick_nodes and sick_nodes_test.py. A name has the form FAULT/NODES/SICK: loss-90/5/4,5 is a
cluster of five nodes in which nodes 4 and 5 lose 90 % of their datagrams. The times in a name are milliseconds."""

import itertools

import sick_faults as f
from sick_runs import Case

# Node 1 is the representative of the ring.
PLACES = ((3, (1,)), (3, (3,)), (5, (1,)), (5, (4, 5)))

FAULTS = {
    "stop-1000-run-2500": f.recurring(f.stopped, 1000, 2500),
    "stop-490-run-10": f.recurring(f.stopped, 490, 10),
    "stop-99-run-1": f.recurring(f.stopped, 99, 1),
    "stop-150-run-350": f.recurring(f.stopped, 150, 350),
    "loss-90": f.loss(90),
    "loss-75": f.loss(75),
    "loss-50": f.loss(50),
    "inbound-loss-90": f.loss(90, f.INBOUND),
    "outbound-loss-90": f.loss(90, f.OUTBOUND),
    "down-400-up-100": f.recurring(f.loss(100), 400, 100),
    "down-250-up-50": f.recurring(f.loss(100), 250, 50),
    "kill-300-run-500": f.recurring(f.killed, 300, 500),
    "quota-1-of-100": f.cpu_quota(1, 100),
    "quota-10-of-500": f.cpu_quota(10, 500),
    "large-inbound": f.together(f.large_messages, f.large_loss(f.INBOUND)),
    "large-outbound": f.together(f.large_messages, f.large_loss(f.OUTBOUND)),
}
DEAD_LINKS = ((3, "1-3"), (3, "1>2"), (5, "1-3,1-4,2-4,3-4"), (5, "1-2,3-4"))

# Each of these clusters gets a pause and a loss.
SETUPS = (
    ("votes-2", 4, (3, 4), {"votes": {1: 2}}),
    ("votes-3-2", 5, (1, 2, 3), {"votes": {4: 3, 5: 2}}),  # Most nodes are sick, but most votes are healthy.
    ("witness-well", 3, (2,), {"witnesses": (3,)}),
    ("witness-sick", 3, (3,), {"witnesses": (3,)}),
    ("two-networks", 3, (1,), {"two_networks": True}),
    ("two-networks", 5, (4, 5), {"two_networks": True}),
    ("timeout-100", 3, (1,), {"token_timeouts_ms": {1: 100}}),
    ("timeout-600", 3, (1,), {"token_timeouts_ms": {1: 600}}),
)


def with_sick(name, nodes, sick, fault, **setup):
    return Case(f"{name}/{nodes}/{','.join(map(str, sick))}", nodes, fault, sick, **setup)


def with_dead_links(nodes, links):
    dead = set(f.directions(links))
    majorities = tuple(group for group in itertools.combinations(range(1, nodes + 1), nodes // 2 + 1)
                       if dead.isdisjoint(itertools.permutations(group, 2)))
    return Case(f"dead-links/{nodes}/{links.replace('>', 'to')}", nodes, f.dead_links(links), majorities=majorities)


def all_healthy(name, fault, **setup):
    return [Case(f"healthy-{name}/{nodes}", nodes, fault, **setup) for nodes in (3, 5)]


CASES = {case.name: case for case in (
    *(with_sick(name, nodes, sick, fault) for name, fault in FAULTS.items() for nodes, sick in PLACES),
    *(with_dead_links(nodes, links) for nodes, links in DEAD_LINKS),
    *(with_sick(f"{name}+{fault}", nodes, sick, FAULTS[fault], **setup)
      for name, nodes, sick, setup in SETUPS for fault in ("stop-490-run-10", "loss-90")),
    *all_healthy("full-load", f.full_load, busy_polling=True),
    *all_healthy("delay-25", f.delay(25), relayed=True),
    *all_healthy("loss-30", f.loss_on_network(30)),
    *all_healthy("one-network-down", f.loss_on_network(100), two_networks=True),
    *all_healthy("timeout-600", f.no_fault, token_timeouts_ms={1: 600}),
)}
