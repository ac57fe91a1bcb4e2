"""Names the files that tools/release writes, and finds them in the folder RINGLOCK_DIST."""

import os
import re
from pathlib import Path

import harness as h
from client_packages import ROOT, VERSION

ARCHITECTURES = ("x86_64", "aarch64")
TOP = f"ringlock-{VERSION}"  # An archive unpacks to this folder.

ARCHIVES = {name: f"{TOP}-linux-{name}.tar.gz" for name in ARCHITECTURES}
LIBRARY_SOURCES = f"{TOP}-library-sources.tar"
IMAGE = f"{TOP}-image.tar.*"
WHEELS = {name: f"{TOP}-py3-none-manylinux_2_28_{name}.whl" for name in ARCHITECTURES}
PURE_WHEEL = f"{TOP}-py3-none-any.whl"
TOOZ_WHEEL = f"ringlock_tooz-{VERSION}-py3-none-any.whl"
NPM_PACKAGE = f"{TOP}.tgz"
JAVA_CLIENT = (f"{TOP}.jar", f"{TOP}.pom")
SHEDLOCK = (f"ringlock-shedlock-{VERSION}.jar", f"ringlock-shedlock-{VERSION}.pom")
GO_ARCHIVE = f"{TOP}-go.tar.gz"
DEBIAN_PACKAGES = re.findall(r"^Package: (.*)$", (ROOT / "debian/control").read_text(), re.M)

# A file belongs here only if a test installs it.
PATTERNS = [*ARCHIVES.values(), LIBRARY_SOURCES, IMAGE, *WHEELS.values(), PURE_WHEEL, TOOZ_WHEEL, NPM_PACKAGE, *JAVA_CLIENT,
            *SHEDLOCK, GO_ARCHIVE, *(f"{name}_{VERSION}*.deb" for name in DEBIAN_PACKAGES)]


def folder():
    h.check("RINGLOCK_DIST" in os.environ, "RINGLOCK_DIST is not set; set it to the folder that tools/release has filled")
    return Path(os.environ["RINGLOCK_DIST"]).resolve()


def find(pattern):
    found = list(folder().glob(pattern))
    h.check(len(found) == 1, f"{folder()} has {len(found)} files named {pattern}")
    return found[0]


def block(page, language, words=""):
    """The first block of code in a page that contains these words."""
    return next(code for code in re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)
                if words in code)
