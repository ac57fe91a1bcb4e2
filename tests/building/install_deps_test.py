"""Runs tools/install-deps with the real apt, dpkg and sudo, and on a PATH without them.

In its own mount namespace, each test has an empty package database and a local repository. The packages there have the
real names, but no files."""

import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

import harness as h

NOBODY = 65534
POLICY = Path("/usr/sbin/policy-rc.d")
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


def path_with(folder, *programs):
    """Returns a PATH that has only these programs."""
    made = tempfile.mkdtemp(dir=folder)
    os.chmod(made, 0o755)
    for program in programs:
        os.symlink(shutil.which(program), os.path.join(made, program))
    return made


def control(name):
    return f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: test <test@test.invalid>\nDescription: empty\n"


class System:
    """The package system of the test's namespace. It writes only to file systems in memory."""

    def __init__(self):
        for folder in ("/etc/apt", "/etc/dpkg", "/var/lib/dpkg", "/var/lib/apt", "/var/cache/apt", "/var/log", "/run"):
            h.call("mount", "-t", "tmpfs", "-o", "mode=755", "none", folder)
        self.folder = Path("/run/test")  # Every user can read this, unlike the checkout.
        self.repository = self.folder / "repository"
        for folder in ("repository", "upper", "work", "tools", "cmake", "/etc/apt/apt.conf.d", "/etc/apt/preferences.d",
                       "/var/log/apt", "/var/lib/dpkg/updates", "/var/lib/dpkg/info"):
            (self.folder / folder).mkdir(parents=True)
        h.call("mount", "-t", "overlay", "-o", f"lowerdir=/usr/sbin,upperdir={self.folder}/upper,workdir={self.folder}/work",
               "none", "/usr/sbin")
        POLICY.unlink(missing_ok=True)
        for path in ("tools/install-deps", "cmake/packages.txt"):
            shutil.copy(Path(h.ROOT, path), self.folder / path)
        (self.folder / "tools/install-python-deps").symlink_to("/bin/true")
        Path("/etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{self.repository} ./\n")
        self.set_installed([])

    def set_installed(self, names):
        Path("/var/lib/dpkg/status").write_text("".join(f"{control(name)}Status: install ok installed\n\n" for name in names))
        for name in names:
            Path(f"/var/lib/dpkg/info/{name}.list").touch()

    def installed(self):
        return set(h.call("dpkg-query", "--show", "--showformat=${Package}\n").split())

    def offer(self, *names, fields=""):
        """Adds packages to the repository. Each records how it was installed, in the file NAME.seen."""
        for name in names:
            debian = self.folder / name / "DEBIAN"
            debian.mkdir(parents=True)
            (debian / "control").write_text(control(name) + fields)
            (debian / "postinst").write_text(f'#!/bin/sh\n{POLICY} {name} start 2>/dev/null\n'
                                             f'echo "$DEBIAN_FRONTEND, policy $?" >{self.folder}/{name}.seen\n')
            (debian / "postinst").chmod(0o755)
            h.call("dpkg-deb", "-Znone", "--build", debian.parent, self.repository)
        (self.repository / "Packages").write_text(h.call("dpkg-scanpackages", ".", cwd=self.repository))

    def seen_by(self, name):
        return (self.folder / f"{name}.seen").read_text().strip()

    def run(self, *arguments, path=SYSTEM_PATH, user=0):
        return h.run(self.folder / "tools/install-deps", *arguments, env={"PATH": path}, cwd="/", user=user)

    def run_without_root(self, *arguments):
        return self.run(*arguments, user=NOBODY, path=path_with(self.folder, "readlink", "grep", "apt-get", "dpkg-query"))

    def lacks_only(self, lacking, *arguments):
        """Marks all other packages of this mode as installed."""
        self.set_installed([])
        wanted = re.search(r"apt-get install (.*)", self.run_without_root(*arguments).stderr)[1].split()
        assert set(lacking) <= set(wanted)
        self.set_installed(set(wanted) - set(lacking))


@pytest.fixture
def system(request):
    h.require_programs("apt-get", "dpkg-query", "dpkg-scanpackages")
    if not h.is_real_root():
        raise h.Unavailable("this test changes its user; run it as root")
    request.getfixturevalue("namespace")
    return System()


def test_it_is_silent_when_nothing_is_missing(system):
    for mode in [[], ["--ci"]]:
        system.lacks_only([], *mode)
        ended = system.run(*mode)
        assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", ""), ended
    assert not os.listdir("/var/lib/apt")


def test_it_installs_what_is_missing_and_nothing_else(system):
    system.lacks_only(["cmake", "libuv1-dev"])
    system.offer("cmake", "libuv1-dev", fields="Recommends: recommended\n")
    system.offer("recommended")
    before = system.installed()
    ended = system.run()
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "Installing cmake libuv1-dev\n", "")
    assert system.installed() - before == {"cmake", "libuv1-dev"}
    assert system.seen_by("cmake").startswith("noninteractive")


def test_large_packages_come_only_with_their_modes(system):
    plain = system.run_without_root().stderr.split()
    for mode, package in (("--ci", "systemd-container"), ("--ci", "mmdebstrap"), ("--package", "debhelper"),
                          ("--containers", "podman"), ("--containers", "buildah"), ("--containers", "crun"),
                          ("--against etcd", "etcd-server"), ("--against redlock", "redis-server")):
        assert package in system.run_without_root(*mode.split()).stderr.split() and package not in plain


def test_it_installs_the_system_that_a_drill_runs_against(system):
    system.lacks_only(["etcd-server"], "--against", "etcd")
    system.offer("etcd-server")
    assert system.run().returncode == 0 and "etcd-server" not in system.installed()
    assert system.run("--against", "etcd").returncode == 0 and "etcd-server" in system.installed()


def test_pacemaker_is_installed_without_being_started(system):
    """Pacemaker can restart the machine. The exit code 101 of the policy tells Debian not to start a service."""
    system.lacks_only(["pacemaker"], "--against", "pacemaker")
    system.offer("pacemaker")
    assert system.run("--against", "pacemaker").returncode == 0
    assert system.seen_by("pacemaker").endswith("policy 101") and not POLICY.exists()


def test_a_policy_of_the_machine_is_kept(system):
    system.lacks_only(["pacemaker"], "--against", "pacemaker")
    system.offer("pacemaker")
    POLICY.write_text("#!/bin/sh\nexit 104\n")
    POLICY.chmod(0o755)
    assert system.run("--against", "pacemaker").returncode == 0
    assert system.seen_by("pacemaker").endswith("policy 104") and POLICY.exists()


def test_it_shows_the_output_of_apt_when_apt_fails(system):
    system.lacks_only(["cmake"])
    system.offer("another")
    ended = system.run()
    assert ended.returncode == 1 and "Unable to locate package cmake" in ended.stderr


def test_only_a_user_needs_sudo(system):
    h.require_programs("sudo")
    sudoers = system.folder / "sudoers"
    sudoers.write_text(f'Defaults secure_path="{SYSTEM_PATH}", !fqdn\nnobody ALL=(root) NOPASSWD: ALL\n')
    sudoers.chmod(0o440)
    h.call("mount", "--bind", sudoers, "/etc/sudoers")  # From here on, sudo refuses root.
    system.offer("cmake")
    for user in (NOBODY, 0):
        system.lacks_only(["cmake"])
        ended = system.run(user=user)
        assert ended.returncode == 0 and "cmake" in system.installed(), ended


def test_a_user_without_sudo_is_told_the_command(system):
    system.lacks_only(["cmake"])
    ended = system.run_without_root()
    assert ended.returncode == 1 and ended.stderr.endswith("apt-get install cmake\n")


def without_apt(folder, programs, *arguments):
    return h.run(Path(h.ROOT, "tools/install-deps"), *arguments, env={"PATH": path_with(folder, "readlink", "sed", *programs)})


def test_without_apt_it_names_all_missing_programs(tmp_path):
    ended = without_apt(tmp_path, ["c++", "python3", "pkg-config"])
    assert ended.returncode == 1 and "not on the PATH: cmake ninja\n" in ended.stderr
    assert re.search(r"dnf install .* ninja-build .* mbedtls-devel ", ended.stderr)
    assert re.search(r"pacman -S .* ninja .* mbedtls ", ended.stderr)


def test_without_apt_the_programs_on_the_path_are_enough(tmp_path):
    programs = ["c++", "python3", "pkg-config", "cmake", "ninja"]
    ended = without_apt(tmp_path, programs)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", ""), ended
    ended = without_apt(tmp_path, programs, "--against", "etcd")
    assert ended.returncode == 0 and "etcd-server" in ended.stderr


@pytest.mark.parametrize("words, advice", [("--against another", "--against redlock or --against pacemaker"),
                                           ("--frobnicate", "--containers")])
def test_wrong_usage_exits_with_64(tmp_path, words, advice):
    ended = without_apt(tmp_path, [], *words.split())
    assert ended.returncode == 64 and advice in ended.stderr
