"""The harness for tests with real processes. docs/internals/testing.md shows how to use it.

Most names come from tools/local_cluster. It does not import pytest, so benchmarks can use it too. The fixtures are in
tests/conftest.py."""

from local_cluster.addresses import reserve_ports
from local_cluster.configuration import merged, node_configuration, node_entry, read_configuration, write_configuration
from local_cluster.daemon import Daemon, prefer, print_log
from local_cluster.namespaces import effective_user, own_namespace, require_namespaces
from local_cluster.programs import AGENT, BUILD, LOCKCTL, LOCKD, PYTHON, ROOT, TODAY, Version, call, raise_descriptor_limit, run
from local_cluster.requirements import Unavailable, is_real_root, require_files, require_modules, require_programs, require_root
from local_cluster.waiting import DEADLINE, Background, check, wait_until

from .checkout import copy_checkout
from .holder import holder
from .releases import FIRST_RELEASE, LAST_RELEASE, OUTDATED_RELEASE, RELEASES, released, released_file
from .timing import Cluster, Networks

__all__ = [
    "AGENT", "BUILD", "Background", "Cluster", "DEADLINE", "Daemon", "FIRST_RELEASE", "LAST_RELEASE", "LOCKCTL", "LOCKD",
    "Networks", "OUTDATED_RELEASE", "PYTHON", "RELEASES", "ROOT", "TODAY", "Unavailable", "Version", "call", "check",
    "copy_checkout", "effective_user", "holder", "is_real_root", "merged", "node_configuration", "node_entry", "own_namespace",
    "prefer", "print_log", "raise_descriptor_limit", "read_configuration", "released", "released_file", "require_files",
    "require_modules", "require_namespaces", "require_programs", "require_root", "reserve_ports", "run", "wait_until",
    "write_configuration",
]
