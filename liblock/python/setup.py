"""Builds a wheel that contains liblock, linked so that it needs only glibc. If the library cannot be compiled, or
RINGLOCK_HTTP_ONLY is 1, the wheel has only Python code, which is enough for HTTP.

RINGLOCK_ARCHIVE can name the liblock.a of an existing build, which saves compiling it again. For a release,
RINGLOCK_PREBUILT names a finished shared library instead, and RINGLOCK_PLATFORM is the wheel's platform tag."""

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
EXPORTS = HERE.parent / "liblock.map"
COMPILER = shlex.split(os.environ.get("CXX") or "c++")
PREBUILT = os.environ.get("RINGLOCK_PREBUILT")
PLATFORM = os.environ.get("RINGLOCK_PLATFORM") or sysconfig.get_platform()


def can_build_library() -> bool:
    if os.environ.get("RINGLOCK_HTTP_ONLY") == "1":
        return False
    if PREBUILT or os.environ.get("RINGLOCK_ARCHIVE"):
        return True
    if sys.platform != "linux" or not EXPORTS.exists() or not (shutil.which("cmake") and shutil.which(COMPILER[0])):
        return False
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run(["cmake", "-S", HERE, "-B", folder], check=False).returncode == 0


def compile_archive(folder: str) -> Path:
    subprocess.run(["cmake", "-S", HERE, "-B", folder, "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_CXX_FLAGS_RELEASE=-O2"], check=True)
    subprocess.run(["cmake", "--build", folder, "--parallel", "2", "--target", "liblock_static"], check=True)
    return Path(folder, "ringlock", "liblock", "liblock.a")


class BuildWithLibrary(build_py):  # type: ignore
    def run(self) -> None:
        super().run()
        library = Path(HERE if self.editable_mode else self.build_lib, "ringlock", "liblock.so.0")
        if PREBUILT:
            shutil.copyfile(PREBUILT, library)
            return
        with tempfile.TemporaryDirectory() as folder:
            archive = os.environ.get("RINGLOCK_ARCHIVE") or compile_archive(folder)
            subprocess.run([*COMPILER, "-shared", "-pthread", "-s", "-o", library,
                            "-Wl,--whole-archive", archive, "-Wl,--no-whole-archive", "-static-libstdc++", "-static-libgcc",
                            "-Wl,--gc-sections,-Bsymbolic,-z,defs", "-Xlinker", f"--version-script={EXPORTS}"], check=True)


class BuildWithoutLibrary(build_py):  # type: ignore
    def run(self) -> None:
        super().run()
        Path(self.build_lib, "ringlock", "liblock.so.0").unlink(missing_ok=True)  # An earlier build may have left it.
        print("This wheel has no liblock, so it needs HTTP or the package liblock0. To include the library, install "
              "GCC 16 and CMake 4.4, and build in a checkout of Ringlock.", file=sys.stderr)


# The licence is set here, because old and new versions of setuptools disagree about its form in pyproject.toml.
if can_build_library():
    # The wheel depends on the platform, but not on the version of Python.
    setup(cmdclass={"build_py": BuildWithLibrary}, options={"bdist_wheel": {"plat_name": PLATFORM}}, license="BSD-3-Clause")
else:
    setup(cmdclass={"build_py": BuildWithoutLibrary}, license="BSD-3-Clause")
