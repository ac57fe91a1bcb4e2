"""Gives the tests of the adapters the fixtures of tests/http, which pytest would offer only within that directory."""

import importlib.util
from pathlib import Path

_spec = importlib.util.spec_from_file_location("http_fixtures", Path(__file__).parents[1] / "http" / "conftest.py")
_fixtures = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(_fixtures)
globals().update({name: value for name, value in vars(_fixtures).items() if not name.startswith(("_", "pytest_"))})
