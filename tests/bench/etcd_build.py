"""Compiles a current etcd from its Go module, because Debian 12 has only version 3.4."""

import json
import os
import re
import shutil
import tempfile
from pathlib import Path

from local_cluster.programs import call
from local_cluster.waiting import Failure

ETCD_VERSION = "v3.7.4"
ETCD_MODULE = "go.etcd.io/etcd/server/v3"
GO_VERSION = (1, 26, 8)  # etcd needs this minor version.
BUILD_SECONDS = 1800


def go(folder: Path, *words: str | Path, program: str = "go") -> str:
    """It uses the user's caches, so that each module is downloaded and compiled only once."""
    return call(program, *words, cwd=folder, timeout=BUILD_SECONDS,
                env=os.environ | {"CGO_ENABLED": "0", "GOFLAGS": "-buildvcs=false -mod=mod"})


def recent_go(folder: Path) -> str:
    """Returns a go command that can compile etcd. If the installed one is too old, it downloads another into the folder."""
    version, system, processor = go(folder, "env", "GOVERSION", "GOOS", "GOARCH").splitlines()
    if tuple(map(int, re.findall(r"\d+", version))) >= GO_VERSION[:2]:
        return "go"
    module = f"golang.org/toolchain@v0.0.1-go{'.'.join(map(str, GO_VERSION))}.{system}-{processor}"
    shutil.unpack_archive(json.loads(go(folder, "mod", "download", "-json", module))["Zip"], folder)
    root = folder / module
    # A module's archive can contain neither file modes nor other modules.
    for program in (*root.glob("bin/*"), *root.glob("pkg/tool/*/*")):
        program.chmod(0o755)
    shutil.copy(root / "src/_go.mod", root / "src/go.mod")
    return str(root / "bin/go")


def etcd_program(build: str) -> str:
    return os.path.abspath(os.path.join(build, f"etcd-{ETCD_VERSION}", "etcd"))


def provide_etcd(build: str) -> None:
    """Compiles etcd if the build lacks it. A failure is only printed, so that the other systems can still be measured."""
    if os.path.exists(etcd_program(build)):
        return
    print(f"Compiling etcd {ETCD_VERSION}. This takes some minutes, but only once.", flush=True)
    with tempfile.TemporaryDirectory(prefix="ringlock-etcd-") as folder:
        module = Path(folder, "server")
        module.mkdir()
        try:
            program = recent_go(Path(folder))
            go(module, "mod", "init", "server", program=program)
            go(module, "mod", "edit", f"-require={ETCD_MODULE}@{ETCD_VERSION}", program=program)
            go(module, "build", "-o", etcd_program(build), ETCD_MODULE, program=program)
        except (Failure, OSError) as failure:
            print(f"etcd could not be compiled: {failure}", flush=True)
