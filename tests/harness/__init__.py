"""The harness for tests with real processes. docs/testing.md shows how to use it.

It does not import pytest, so benchmarks can use it too. The fixtures are in tests/conftest.py."""

from .cluster import Cluster
from .configuration import merged, node_configuration, node_entry, read_configuration, write_configuration
from .daemon import Daemon, prefer, print_log
from .holder import holder
from .namespaces import effective_user, is_real_root, own_namespace, require_root
from .networks import Networks
from .programs import (AGENT, BUILD, LOCKCTL, LOCKD, ROOT, TODAY, Unavailable, Version, call, copy_checkout,
                       raise_descriptor_limit, released, require_programs, run)
from .waiting import DEADLINE, Background, check, wait_until

__all__ = [
    "AGENT", "BUILD", "DEADLINE", "LOCKCTL", "LOCKD", "ROOT", "TODAY", "Background", "Cluster", "Daemon", "Networks",
    "Unavailable", "Version", "call", "check", "copy_checkout", "holder", "is_real_root", "merged", "node_configuration",
    "node_entry", "own_namespace", "prefer", "print_log", "raise_descriptor_limit", "read_configuration", "released",
    "require_programs", "require_root", "run", "wait_until", "write_configuration", "effective_user",
]
