"""Starts the servers for tests/fuzz/schemathesis, and runs Schemathesis against them."""

import os
import subprocess
from pathlib import Path

from agent_site import LONG
from lock_api import ALICE, BOB, LockWeb

HERE = Path(__file__).resolve().parent


def test_the_server_follows_its_description(start_cluster, seed, tmp_path):
    node = start_cluster(1, {"timing": {"lease_ms": LONG}})
    web = LockWeb(node.folder, node.socket(1))
    try:
        bystander = web.hold("bystander", headers=BOB)
        ended = subprocess.run(
            [os.environ["RINGLOCK_SCHEMATHESIS"], "run", f"{web.url}/v1/openapi.json", "--url", web.url, "--checks", "all",
             "--header", f"Authorization: {ALICE['Authorization']}", "--seed", str(seed), "--max-redirects", "0"],
            cwd=tmp_path, timeout=1800,
            env={**os.environ, "SCHEMATHESIS_HOOKS": str(HERE / "openapi_hooks.py"), "no_proxy": "*",
                 "RINGLOCK_URL": web.url, "RINGLOCK_AUTHORIZATION": ALICE["Authorization"]})
        assert ended.returncode == 0
        assert web.release(bystander, headers=BOB)
    finally:
        web.process.end()
