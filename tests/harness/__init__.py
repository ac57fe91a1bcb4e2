"""The harness for tests with real processes. docs/testing.md shows how to use it.

It does not import pytest, so benchmarks can use it too. The fixtures are in tests/conftest.py."""

from .cluster import Cluster
from .configuration import merged, node_entry, read_configuration, write_configuration
from .daemon import Daemon, prefer
from .namespaces import is_real_root, own_namespace
from .networks import Networks
from .programs import (AGENT, BUILD, LOCKCTL, LOCKD, ROOT, TODAY, Unavailable, Version, call, copy_checkout,
                       raise_descriptor_limit, require_programs, run)
from .waiting import DEADLINE, Background, check, wait_until

__all__ = [
    "AGENT", "BUILD", "DEADLINE", "LOCKCTL", "LOCKD", "ROOT", "TODAY", "Background", "Cluster", "Daemon", "Networks",
    "Unavailable", "Version", "call", "check", "copy_checkout", "is_real_root", "merged", "node_entry", "own_namespace",
    "prefer", "raise_descriptor_limit", "read_configuration", "require_programs", "run", "wait_until", "write_configuration",
]
