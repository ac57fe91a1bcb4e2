"""The compilers with which tests build the examples. CTest passes those of the build."""

import os

CC = os.environ.get("RINGLOCK_CC") or "cc"
CXX = os.environ.get("RINGLOCK_CXX") or "c++"
FLAGS = os.environ.get("RINGLOCK_EXAMPLE_FLAGS", "")  # A sanitized library needs a sanitized program.
