"""Packages each client in the way of its ecosystem, and installs it into a project outside the checkout."""

import fcntl
import hashlib
import os
import re
import shutil
import sys
import zipfile
from pathlib import Path

import harness as h

ROOT = Path(h.ROOT)
SOURCES = ROOT / "liblock"
DRIVERS = Path(__file__).parent / "drivers"
DRIVER_FILES = {"go": "driver.go", "java": "Driver.java", "node": "driver.mjs", "python": "driver.py"}
GENERATED = ("node_modules", "dist", "target")
BUILD_SECONDS = 600
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]


def version_of(root):
    return re.search(r"project\(\w+\s+VERSION (\S+)", (root / "CMakeLists.txt").read_text())[1]


VERSION = version_of(ROOT)


def require_version(program, option, least):
    """Skips the test unless the program works and has at least this version."""
    h.require_programs(program)
    found = re.search(r"(\d+)(?:\.(\d+))?", h.run(program, option).stdout)
    if not found or tuple(map(int, found.groups("0"))) < least:
        raise h.Unavailable(f"PATH has no {program} {'.'.join(map(str, least))} or later; install it from its makers")


def require_go():
    require_version("go", "version", (1, 27))


def copy_sources(language, folder, root=ROOT):
    return shutil.copytree(root / "liblock" / language, folder / "package", ignore=shutil.ignore_patterns(*GENERATED))


def driver_source(language, root):
    return root / "tests/http/drivers" / DRIVER_FILES[language]


def commands(language, folder):
    """The commands that run the driver and the example of an installation."""
    if language == "python":
        return [[sys.executable, "-S", folder / "driver.py"], None]
    if language == "java":
        return [[*JAVA, "-cp", f"{next(folder.glob('*.jar'))}:{folder}", name] for name in ("Driver", "Example")]
    return [["node", folder / f"{name}.mjs"] if language == "node" else [folder / name] for name in ("driver", "example")]


def go(folder, *words, **variables):
    environment = {**os.environ, "CGO_ENABLED": "0", "GOPROXY": "off", "GOPATH": str(folder / "gopath"),
                   "GOCACHE": os.path.join(h.BUILD, "go-cache"), "GOFLAGS": "-buildvcs=false", **variables}
    return h.call("go", *words, cwd=folder, env=environment, timeout=BUILD_SECONDS)


def install_go(folder, root=ROOT):
    require_go()
    copy_sources("go", folder, root)
    go(folder, "mod", "init", "application")
    go(folder, "mod", "edit", "-require=ringlock@v0.0.0", "-replace=ringlock=./package")
    go(folder, "build", "-o", "driver", shutil.copy(driver_source("go", root), folder))
    go(folder, "build", "-o", "example", "ringlock/example")
    return commands("go", folder)


def require_node():
    require_version("node", "--version", (26,))
    h.require_programs("npm")


def require_java():
    for program in ("java", "javac"):
        require_version(program, "--version", (25,))


def fetch_node_tools(package):
    fetched = h.run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-update-notifier", "--prefer-offline", cwd=package,
                    timeout=BUILD_SECONDS)
    if re.search(r"code (ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH|ETIMEDOUT|ENOTCACHED)", fetched.stderr):
        raise h.Unavailable("npm cannot download the TypeScript compiler; run the test with access to an npm registry")
    h.check(fetched.returncode == 0, f"npm ci failed:\n{fetched.stderr}")


def install_node(folder, root=ROOT):
    require_node()
    package = copy_sources("node", folder, root)
    fetch_node_tools(package)
    h.call("npm", "pack", cwd=package, timeout=BUILD_SECONDS)
    (folder / "package.json").write_text("{}")
    h.call("npm", "install", "--no-audit", "--offline", package / f"ringlock-{version_of(root)}.tgz", cwd=folder)
    h.call(package / "node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "--types", "node",
           "--typeRoots", package / "node_modules/@types", shutil.copy(package / "example.mts", folder),
           cwd=folder, timeout=BUILD_SECONDS)
    shutil.rmtree(package)
    shutil.copy(driver_source("node", root), folder)
    return commands("node", folder)


def install_java(folder, root=ROOT):
    require_java()
    require_version("mvn", "--version", (3, 10))
    package = copy_sources("java", folder, root)
    built = h.run("mvn", "--batch-mode", "compiler:compile", "jar:jar", cwd=package, timeout=BUILD_SECONDS)
    # Maven 3.10 also warns about optional metadata, which is not in the group org.apache.
    if built.returncode != 0 and re.search(r"Could not transfer (artifact|metadata org\.apache)|Unknown host", built.stdout):
        raise h.Unavailable("Maven cannot download its plugins; run the test with access to Maven Central")
    h.check(built.returncode == 0, f"mvn failed:\n{built.stdout}")
    jar = shutil.copy(package / "target" / f"ringlock-{version_of(root)}.jar", folder)
    h.check("module-info.class" in zipfile.ZipFile(jar).namelist(), "the jar is a module")
    h.call("javac", "-cp", jar, "-d", folder, driver_source("java", root), package / "Example.java", timeout=BUILD_SECONDS)
    shutil.rmtree(package)
    return commands("java", folder)


def install_python(folder, root=ROOT):
    """The wheel has no liblock, and the driver sees no other package."""
    h.require_modules("pip", "setuptools", "wheel")
    package = shutil.copytree(root / "liblock/python", folder / "package", ignore=shutil.ignore_patterns("build", "*.egg-info"))
    h.call(sys.executable, "-m", "pip", "install", "--disable-pip-version-check", "--no-index", "--no-build-isolation",
           "--target", folder, package, env=os.environ | {"RINGLOCK_HTTP_ONLY": "1"}, timeout=BUILD_SECONDS)
    shutil.rmtree(package)
    shutil.copy(driver_source("python", root), folder)
    return commands("python", folder)


def export_release(folder, release=h.LAST_RELEASE):
    """Extracts the released clients and their drivers from the Git history, and returns the root of that tree."""
    h.require_programs("git", "tar")
    if h.run("git", "cat-file", "-e", release, cwd=ROOT).returncode != 0:
        raise h.Unavailable(f"the Git history lacks the commit {release}; run git fetch --unshallow")
    h.call("git", "archive", "--output", folder / "sources.tar", release, "CMakeLists.txt", "LICENSE", "tests/http/drivers",
           *(f"liblock/{language}" for language in DRIVER_FILES), cwd=ROOT)
    h.call("tar", "xf", "sources.tar", cwd=folder)
    return folder


def fingerprint(language, root):
    """A digest of all that an installation depends on."""
    h.require_programs(language)
    toolchain = h.run(language, "version" if language == "go" else "--version").stdout
    files = [Path(__file__), driver_source(language, root)]
    for parent, folders, names in os.walk(root / "liblock" / language):
        folders[:] = sorted(set(folders) - set(GENERATED))
        files += [Path(parent, name) for name in sorted(names)]
    inputs = toolchain, version_of(root), [(file.name, file.read_bytes()) for file in files]
    return hashlib.sha256(repr(inputs).encode()).hexdigest()


def install(language, folder, root=ROOT):
    """Returns the commands. The build folder keeps the latest installation, so that all CTest tests share one build."""
    if language == "python":
        return install_python(folder, root)
    kept = Path(h.BUILD, "http-clients", language if root == ROOT else f"{language}-{version_of(root)}")
    kept.parent.mkdir(exist_ok=True)
    with open(f"{kept}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        stamp = kept / fingerprint(language, root)
        if stamp.exists():
            shutil.copytree(kept, folder, symlinks=True, dirs_exist_ok=True)
        else:
            {"go": install_go, "java": install_java, "node": install_node}[language](folder, root)
            shutil.rmtree(kept, ignore_errors=True)
            shutil.copytree(folder, kept, symlinks=True)
            stamp.touch()
    return commands(language, folder)
