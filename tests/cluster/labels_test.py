"""The arguments of a program reach nobody through its label (docs/reference/commands.md, "Labels")."""

import json
import os
import shlex
import sys
from pathlib import Path

import pytest

import harness as h
from lockctl_users import ScriptCluster

SECRET = "--password=hunter2"
SHOW = "lockctl --json show a"
IN_PYTHON = f"import os, ringlock\nwith ringlock.lock('a'): os.system('{SHOW}')"
PYTHON = Path(sys.executable).name


@pytest.mark.parametrize("script, label", [
    pytest.param(f"lockctl run a -- ./job.sh {SECRET}", "job.sh", marks=pytest.mark.short),
    (f"lockctl run a -- /bin/sh -e ./job.sh {SECRET}", "sh job.sh"),
    (f"lockctl run a -- sh -c '{SHOW} # hunter2' {SECRET}", "sh"),
    (f"lockctl run a --label nightly -- ./job.sh {SECRET}", "nightly"),
    (f"LOCKCTL_LABEL=nightly lockctl run a -- ./job.sh {SECRET}", "nightly"),
    (f"sh owner.sh {SECRET}", ": sh owner.sh"),
    (f"{shlex.join(h.PYTHON)} job.py {SECRET}", f"{PYTHON} job.py"),
    (f'{shlex.join(h.PYTHON)} -c "$(cat job.py) # hunter2" {SECRET}', PYTHON)])
def test_a_label_has_no_arguments(start_cluster, tmp_path, monkeypatch, script, label):
    monkeypatch.setenv("LD_LIBRARY_PATH", f"{h.BUILD}/liblock")
    cluster = start_cluster(1, kind=ScriptCluster)
    (tmp_path / "job.sh").write_text(f"#!/bin/sh\n{SHOW}\n")
    (tmp_path / "owner.sh").write_text(f"lockctl lock a >/dev/null; {SHOW}; lockctl unlock a\n")
    (tmp_path / "job.py").write_text(IN_PYTHON)
    os.chmod(tmp_path / "job.sh", 0o755)
    ended = cluster.sh(script, cwd=tmp_path)
    assert ended.returncode == 0 and "hunter2" not in ended.stdout, ended
    shown = json.loads(ended.stdout)["holders"][0]["command"]
    assert shown.endswith(label) if label.startswith(":") else shown == label
