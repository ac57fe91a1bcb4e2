"""The wheel is all that a program needs. With RINGLOCK_COMPILE_WHEEL=1 its library is compiled too, which takes minutes."""

import email
import os
import pathlib
import re
import sys

import pytest

import harness as h

PROGRAM = """
import ringlock
with ringlock.lock("a"):
    print(*{line.split()[-1] for line in open("/proc/self/maps") if "liblock" in line})
"""


@pytest.mark.no_sanitizer("cannot be linked into a wheel")
def test_a_wheel_from_a_git_url_works_in_a_fresh_environment(ringlock_daemon, tmp_path):
    h.require_modules("pip", "setuptools", "wheel")
    checkout, venv = tmp_path / "checkout", tmp_path / "venv"
    h.copy_checkout(checkout)
    for words in ("init", "add .", "-c user.name=test -c user.email=test@ringlock.invalid commit -m test"):
        h.call("git", *words.split(), cwd=checkout)
    environment = {name: os.environ[name] for name in ("PATH", "LOCKD_SOCKET")}
    if os.environ.get("RINGLOCK_COMPILE_WHEEL") != "1":
        environment["RINGLOCK_ARCHIVE"] = os.path.join(h.BUILD, "liblock", "liblock.a")

    def call(*command):
        return h.call(*command, cwd=tmp_path, env=environment, timeout=1800)

    pip = (sys.executable, "-m", "pip", "--no-cache-dir")
    call(*pip, "wheel", "--no-index", "--no-build-isolation", f"git+{checkout.as_uri()}#subdirectory=liblock/python")
    version = re.search(r"ringlock VERSION (\S+)", (checkout / "CMakeLists.txt").read_text())[1]
    wheel, = tmp_path.glob(f"ringlock-{version}-py3-none-linux_*.whl")
    call(sys.executable, "-m", "venv", "--without-pip", venv)
    call(*pip, "--python", venv / "bin" / "python", "install", "--no-index", wheel)

    library = pathlib.Path(call(venv / "bin" / "python", "-c", PROGRAM).strip())
    assert library.is_relative_to(venv) and library.with_name("py.typed").exists()
    information, = library.parents[1].glob("ringlock-*.dist-info")
    metadata = email.message_from_string((information / "METADATA").read_text())
    assert [path.read_text() for path in information.rglob("LICENSE")] == [(checkout / "LICENSE").read_text()]
    assert metadata["License"] == "BSD-3-Clause" and "import ringlock" in metadata.get_payload()
    needed = re.findall(r"NEEDED\s+(\S+)", call("objdump", "-p", library))
    print(wheel.name, "needs", needed)
    assert needed and all(re.match(r"libc\.|libm\.|libpthread\.|ld-linux", name) for name in needed)
