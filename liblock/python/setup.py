"""Builds a wheel that contains liblock, linked so that it needs only glibc.

RINGLOCK_ARCHIVE can name the liblock.a of an existing build, which saves compiling it again."""

import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

from setuptools import setup  # type: ignore
from setuptools.command.build_py import build_py  # type: ignore

HERE = Path(__file__).resolve().parent


def compile_archive(folder: str) -> Path:
    if shutil.which("cmake") is None:
        sys.exit("Building ringlock needs CMake and a C++ compiler. On Debian, run: apt install cmake make g++ libexpected-dev")
    subprocess.run(["cmake", "-S", HERE, "-B", folder, "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_CXX_FLAGS_RELEASE=-O2"], check=True)
    subprocess.run(["cmake", "--build", folder, "--parallel", "2", "--target", "liblock_static"], check=True)
    return Path(folder, "ringlock", "liblock", "liblock.a")


class BuildWithLibrary(build_py):  # type: ignore
    def run(self) -> None:
        super().run()
        exports = HERE.parent / "liblock.map"
        if not exports.exists():
            sys.exit("The sources of liblock are missing. Build the wheel in a checkout of Ringlock: pip wheel ./liblock/python")
        library = Path(HERE if self.editable_mode else self.build_lib, "ringlock", "liblock.so.0")
        with tempfile.TemporaryDirectory() as folder:
            archive = os.environ.get("RINGLOCK_ARCHIVE") or compile_archive(folder)
            subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), "-shared", "-pthread", "-s", "-o", library,
                            "-Wl,--whole-archive", archive, "-Wl,--no-whole-archive", "-static-libstdc++", "-static-libgcc",
                            "-Wl,--gc-sections,-Bsymbolic,-z,defs", "-Xlinker", f"--version-script={exports}"], check=True)


# The wheel depends on the platform, but not on the version of Python. The licence is set here, because old and new versions
# of setuptools disagree about its form in pyproject.toml.
setup(cmdclass={"build_py": BuildWithLibrary}, options={"bdist_wheel": {"plat_name": sysconfig.get_platform()}},
      license="BSD-3-Clause")
