"""Tests what `cmake --install` puts down: it works wherever it is moved, and pkg-config and CMake find it in any layout.

tests/unit/liblock has the test of the installed client library."""

import os
import re
import shutil
from pathlib import Path

import pytest

import harness as h

ROOT, BUILD = Path(h.ROOT), Path(h.BUILD).resolve()

# Asks for the package as a program does, and prints what it found.
PACKAGE_USER = """cmake_minimum_required(VERSION 3.25)
project(user C)
foreach(version "" 0.1 0.1.0 0.0.9 0.2 0.1.999 0.3 0.4 0.5 0.6 0.7 0.8 0.9 0.10 0.11 0.12 0.13 1.0)
  find_package(ringlock ${version} QUIET)
  message(STATUS "version '${version}': ${ringlock_FOUND}")
endforeach()
find_package(ringlock REQUIRED)
get_target_property(archive ringlock::evs IMPORTED_LOCATION)
get_target_property(include ringlock::evs INTERFACE_INCLUDE_DIRECTORIES)
message(STATUS "files: ${archive};${include}")
"""
FOUND = {"": True, "0.1": True, "0.1.0": True, "0.0.9": True, "0.2": True, "0.1.999": True, "0.3": True, "0.4": True,
         "0.5": True, "0.6": True, "0.7": True, "0.8": True, "0.9": True, "0.10": True, "0.11": True,
         "0.12": True, "0.13": False, "1.0": False}


def write(path, text, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def made_for(*targets):
    """The words of the commands that build these targets. They include each output, relative to the build folder."""
    return set(h.call("ninja", "-C", BUILD, "-t", "commands", *targets).replace(f"{BUILD}/", "").split())


def installed(build):
    """The files that are built, not merely configured, and then installed. They are relative to the build folder."""
    outputs = {line.rsplit(": ", 1)[0] for line in h.call("ninja", "-C", build, "-t", "targets", "all").splitlines()}
    scripts = "".join(script.read_text() for script in build.rglob("cmake_install.cmake"))
    return outputs & set(re.findall(rf'"{re.escape(str(build))}/([^"]+)"', scripts))


def copy_what_is_built(build):
    """Fills another build folder, so that nothing has to be compiled there."""
    for path in installed(build):
        (build / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(BUILD / path, build / path)


def test_an_installation_can_be_moved(tmp_path):
    h.call("cmake", "--install", BUILD, "--prefix", tmp_path / "prefix")
    moved = (tmp_path / "prefix").rename(tmp_path / "moved")
    for program in ("lockd", "lockctl"):
        assert h.call(moved / "bin" / program, "--version").startswith(program)
    for path in ("man/man1/lockctl.1", "man/man3/lock_try.3", "man/man5/lockd.toml.5", "man/man8/lockd.8",
                 "bash-completion/completions/lockctl", "zsh/site-functions/_lockctl", "fish/vendor_completions.d/lockctl.fish"):
        assert (moved / "share" / path).exists()
    h.call(moved / "bin/lockctl", "keygen", tmp_path / "key")
    assert (tmp_path / "key").stat().st_mode & 0o077 == 0


def test_the_target_installed_builds_everything_that_is_installed():
    made, files = made_for("installed"), installed(BUILD)
    assert "tools/lockctl" in files
    # The command that writes the manual pages names only their folder.
    assert not {path for path in files if not {path, str(Path(path).parent.parent)} & made}


@pytest.mark.parametrize("words, program", [([], "demos/demo.py"), (["partition"], "drill/partition.py"),
                                            (["recovery"], "demos/demo_recovery.py"), (["groups"], "demos/demo_groups.py")])
def test_the_tutorials_can_follow_any_demo(tmp_path, words, program):
    """A tutorial uses only what the demo has built, and the targets that the tutorial itself tells the reader to build."""
    write(tmp_path / "build", f'#!/bin/bash\necho "$@" >{tmp_path}/asked; echo {tmp_path}\n', 0o755)
    write(tmp_path / program, "")
    shutil.copy(ROOT / "tools/python", tmp_path)
    h.call(shutil.copy(ROOT / "tools/demo", tmp_path), *words)
    preset, *targets = (tmp_path / "asked").read_text().split()
    assert preset == "release"
    all_used = set()
    for page in (ROOT / "docs/tutorials").glob("*.md"):
        text = page.read_text()
        commands = "".join(re.findall(r"^```console\n(.*?)^```$", text, re.M | re.S))
        used = set(re.findall(r"\$PWD/build/([\w./-]+\.so[\w.]*|tests/[\w./-]+)", commands))
        more = " ".join(re.findall(r"`tools/build release ([^`]+)`", text)).split()
        assert used | {"lockd/lockd", "tools/lockctl"} <= made_for(*targets, *more), page.name
        all_used |= used
    assert len(all_used) >= 3


def test_nothing_is_installed_until_everything_is_built(tmp_path):
    source, build, prefix = (tmp_path / name for name in ("source", "build", "prefix"))
    write(source / "one.c", "int one(void); int one(void) { return 1; }\n")
    write(source / "CMakeLists.txt", f"""cmake_minimum_required(VERSION 4.4)
project(one C)
include(GNUInstallDirs)
include({ROOT}/cmake/install.cmake)
add_library(one STATIC one.c)
add_library(other STATIC one.c)
ringlock_install(one other)
""")
    h.call("cmake", "-G", "Ninja", "-S", source, "-B", build, f"-DCMAKE_INSTALL_PREFIX={prefix}")
    h.call("cmake", "--build", build, "--target", "one")
    refused = h.run("cmake", "--install", build)
    assert refused.returncode != 0 and "libother.a is not built yet" in refused.stderr
    assert not prefix.exists()
    h.call("bash", "-c", re.search(r"^ +(cmake --build .*)$", refused.stderr, re.M)[1])
    h.call("cmake", "--install", build)
    assert len(list(prefix.glob("lib*/**/*.a"))) == 2


# "multiarch" is the folder in which CMake looks on this system: lib/x86_64-linux-gnu on a PC with Debian.
@pytest.mark.parametrize("prefix, folders", [
    pytest.param("/usr", {"LIBDIR": "{multiarch}"}, id="multiarch"),
    pytest.param("/opt/ringlock", {"LIBDIR": "/usr/{multiarch}", "INCLUDEDIR": "/usr/include/ringlock-0", "BINDIR": "/usr/bin"},
                 id="absolute")])
def test_pkg_config_and_cmake_find_a_staged_installation(tmp_path, prefix, folders):
    multiarch = os.path.join("lib", h.run("cc", "-print-multiarch").stdout.strip()).rstrip("/")
    folders = {name: folder.format(multiarch=multiarch) for name, folder in folders.items()}
    build, stage = tmp_path / "build", tmp_path / "stage"
    h.call("cmake", "-G", "Ninja", "-S", ROOT, "-B", build, f"-DCMAKE_INSTALL_PREFIX={prefix}", "-DCMAKE_SKIP_RPATH=ON",
           "-DBUILD_TESTING=OFF", *(f"-DCMAKE_INSTALL_{name}={folder}" for name, folder in folders.items()))
    copy_what_is_built(build)
    h.call("cmake", "--install", build, env={**os.environ, "DESTDIR": str(stage)})

    libraries = Path(f"{stage}{Path(prefix, folders['LIBDIR'])}").resolve()
    headers = Path(f"{stage}{Path(prefix, folders.get('INCLUDEDIR', 'include'))}").resolve()
    modules = [path.stem for path in libraries.glob("pkgconfig/*.pc")]
    assert len(modules) == 5
    for module in modules:
        words = h.call("pkg-config", "--cflags-only-I", "--libs-only-L", module,
                       env={**os.environ, "PKG_CONFIG_PATH": str(libraries / "pkgconfig")}).split()
        found = {word[:2]: Path(word[2:]).resolve() for word in words}
        assert found["-L"] == libraries, module
        assert found["-I"].is_dir() and found["-I"].is_relative_to(headers), module

    user = tmp_path / "user"
    write(user / "CMakeLists.txt", PACKAGE_USER)
    said = h.call("cmake", "-G", "Ninja", "-S", user, "-B", user / "build", f"-DCMAKE_PREFIX_PATH={stage}/usr")
    for version, is_found in FOUND.items():
        assert f"version '{version}': {int(is_found)}\n" in said
    archive, include, *_ = re.search(r"^-- files: (.*)$", said, re.M)[1].split(";")
    assert Path(archive).samefile(libraries / "libringlock_evs.a")
    assert Path(include, "evs/node.h").exists()
