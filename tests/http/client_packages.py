"""Packages each client in the way of its ecosystem, and installs it into a project outside the checkout."""

import os
import re
import shutil
import zipfile
from pathlib import Path

import harness as h

SOURCES = Path(h.ROOT) / "liblock"
DRIVERS = Path(__file__).parent / "drivers"
VERSION = re.search(r"project\(\w+\s+VERSION (\S+)", (Path(h.ROOT) / "CMakeLists.txt").read_text())[1]
BUILD_SECONDS = 600
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
MAVEN_REPOSITORY = Path("/usr/share/maven-repo")


def require_version(program, option, least):
    """Skips the test unless the program works and has at least this version."""
    h.require_programs(program)
    found = re.search(r"(\d+)(?:\.(\d+))?", h.run(program, option).stdout)
    if not found or tuple(map(int, found.groups("0"))) < least:
        raise h.Unavailable(f"PATH has no {program} {'.'.join(map(str, least))} or later; run tools/install-deps --ci")


def require_go():
    require_version("go", "version", (1, 19))


def copy_sources(language, folder):
    return shutil.copytree(SOURCES / language, folder / "package",
                           ignore=shutil.ignore_patterns("node_modules", "dist", "target"))


def go(folder, *words, **variables):
    environment = {**os.environ, "CGO_ENABLED": "0", "GOPROXY": "off", "GOPATH": str(folder / "gopath"),
                   "GOCACHE": os.path.join(h.BUILD, "go-cache"), "GOFLAGS": "-buildvcs=false", **variables}
    return h.call("go", *words, cwd=folder, env=environment, timeout=BUILD_SECONDS)


def install_go(folder):
    """Returns the commands that run the driver and the example. So do the other two functions."""
    require_go()
    copy_sources("go", folder)
    go(folder, "mod", "init", "application")
    go(folder, "mod", "edit", "-require=ringlock@v0.0.0", "-replace=ringlock=./package")
    go(folder, "build", "-o", "driver", shutil.copy(DRIVERS / "driver.go", folder))
    go(folder, "build", "-o", "example", "ringlock/example")
    return [folder / "driver"], [folder / "example"]


def install_node(folder):
    require_version("node", "--version", (18,))
    h.require_programs("npm")
    package = copy_sources("node", folder)
    fetched = h.run("npm", "ci", "--no-audit", "--prefer-offline", cwd=package, timeout=BUILD_SECONDS)
    if re.search(r"code (ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH|ETIMEDOUT|ENOTCACHED)", fetched.stderr):
        raise h.Unavailable("npm cannot download the TypeScript compiler; run the test with access to an npm registry")
    h.check(fetched.returncode == 0, f"npm ci failed:\n{fetched.stderr}")
    h.call("npm", "pack", cwd=package, timeout=BUILD_SECONDS)
    (folder / "package.json").write_text("{}")
    h.call("npm", "install", "--no-audit", "--offline", package / f"ringlock-{VERSION}.tgz", cwd=folder)
    h.call(package / "node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "--typeRoots",
           package / "node_modules/@types", shutil.copy(package / "example.mts", folder), cwd=folder, timeout=BUILD_SECONDS)
    shutil.rmtree(package)
    return ["node", shutil.copy(DRIVERS / "driver.mjs", folder)], ["node", folder / "example.mjs"]


def install_java(folder):
    h.require_programs("java", "javac", "mvn")
    for program in ("java", "javac"):
        require_version(program, "--version", (17,))
    h.require_files(f"{MAVEN_REPOSITORY}/org/junit/junit-bom")  # Maven's plugins refer to it.
    package = copy_sources("java", folder)
    # Maven runs offline, with the plugins that the distribution has.
    versions = []
    for plugin in ("compiler", "jar"):
        jars = list(MAVEN_REPOSITORY.glob(f"org/apache/maven/plugins/maven-{plugin}-plugin/*/*.jar"))
        if not jars:
            raise h.Unavailable(f"Maven's {plugin} plugin is not installed; run tools/install-deps --ci")
        versions.append(f"-D{plugin}.plugin.version={jars[0].parent.name}")
    h.call("mvn", "--batch-mode", "--offline", f"-Dmaven.repo.local={MAVEN_REPOSITORY}", *versions, "compiler:compile", "jar:jar",
           cwd=package, timeout=BUILD_SECONDS)
    jar = shutil.copy(package / "target" / f"ringlock-{VERSION}.jar", folder)
    h.check("module-info.class" in zipfile.ZipFile(jar).namelist(), "the jar is a module")
    h.call("javac", "-cp", jar, "-d", folder, DRIVERS / "Driver.java", package / "Example.java", timeout=BUILD_SECONDS)
    shutil.rmtree(package)
    return [[*JAVA, "-cp", f"{jar}:{folder}", name] for name in ("Driver", "Example")]
