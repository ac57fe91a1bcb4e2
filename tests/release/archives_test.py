"""An ordinary user unpacks an archive, and takes locks on systems that have none of our dependencies."""

import json
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest

import harness as h
from client_packages import VERSION
from release_files import TOP, block
from user_systems import SUITES, holding_over_http, on_arm64, on_debian

pytestmark = pytest.mark.timed


@pytest.fixture(params=[*SUITES, "aarch64"])
def system(request):
    with on_arm64() if request.param == "aarch64" else on_debian(request.param) as made:
        yield made


@pytest.fixture(params=SUITES)
def workstation(request):
    with on_debian(request.param, "python3", "gcc", "libc6-dev", "pkg-config") as made:
        yield made


def is_busy(name):
    """A shell command that fails unless the lock is busy."""
    return f'test "$(lockctl run {name} --try --quiet -- true || echo $?)" = 75'


def test_one_command_starts_a_server_for_the_shell_and_for_http(system, request):
    assert system.do("id -u; lockctl --version").split()[::2] == ["1000", VERSION]
    variables = system.start_dev()
    # qemu-user makes up most of /proc/self/stat, so lockctl cannot find its shell there.
    taking, finding = ("--detach", "--detached") if "aarch64" in request.node.name else ("", "")
    tokens = system.do(f"""
        lockctl run job -- sh -ec 'echo $LOCK_TOKEN; {is_busy("job")}'
        lockctl lock job {taking}
        {is_busy("job")}
        lockctl held job {finding}
        lockctl unlock job {finding}
        lockctl run job --try -- printenv LOCK_TOKEN""")
    first, second, held, third = map(int, tokens.split())
    assert 0 < first < second == held < third
    with holding_over_http(variables["RINGLOCK_URL"], variables["RINGLOCK_TOKEN"]):
        system.do(is_busy("report"))
    assert system.dev.stop() == 0


def test_a_node_serves_an_agent_and_the_lock_api_over_tls(system):
    system.do("""
        lockctl setup --alone --folder node
        lockctl setup agent db7 --folder node --node 127.0.0.1:5600
        lockctl setup agent --from db7.agent.toml --folder agent""")
    system.environment["LOCKD_SOCKET"] = f"{system.home}/node/lockd.sock"
    system.start("lockd --config node/lockd.toml")
    system.start("lockd-agent --config agent/agent.toml")
    through_agent = "lockctl --socket agent/lockd.sock"
    token = system.do(f"""
        {through_agent} ready --wait 1m
        {through_agent} run job -- sh -ec 'echo $LOCK_TOKEN; LOCKD_SOCKET=node/lockd.sock; {is_busy("job")}'""")
    assert int(token) > 0

    web = system.start("lockd-web")
    caller = json.loads(system.do("lockctl --json callers add billing"))["environment"]
    system.do("lockctl callers authority >authority.pem")
    url, trust = caller["RINGLOCK_URL"], ("--cacert", system.home / "authority.pem")
    assert url.startswith("https://")
    web.wait_until(lambda: h.run("curl", "--fail", "--noproxy", "*", *trust, f"{url}/health/ready").returncode == 0,
                   "lockd-web answers over TLS")
    with holding_over_http(url, caller["RINGLOCK_TOKEN"], *trust):
        system.do(is_busy("report"))
    assert f"{system.prefix}/lib/ringlock-web/libgnutls.so" in Path(f"/proc/{web.pid}/maps").read_text()


@pytest.mark.parametrize("version", SUITES)
def test_every_library_loads_on_a_system_without_our_dependencies(version):
    with on_debian(version) as system:
        assert not re.findall(r"lib(?:uv|mbed|gnutls|microhttpd|stdc\+\+).*", system.do("/sbin/ldconfig --print-cache"))
        libraries = [str(path) for path in system.prefix.rglob("lib*.so.*")]
        report = system.do(f"ldd -r {shlex.join(libraries)} 2>&1")
        assert "libdlm" in report and not re.findall(r".*(?:not found|undefined symbol).*", report)


def test_one_command_runs_the_demo(workstation):
    started = time.monotonic()
    demo = workstation.start("ringlock-demo", stdout=subprocess.PIPE, text=True)
    lines = []
    for line in demo.stdout:
        lines.append(line)
        print(f"After {time.monotonic() - started:.2f} s: {line}", end="")
    assert demo.wait(h.DEADLINE) == 0 and lines[-1].startswith("RESULT")


def test_one_command_starts_a_local_cluster(workstation):
    try:
        workstation.do("ringlock-cluster up 3 cluster")
        workstation.environment["LOCKD_SOCKET"] = f"{workstation.home}/cluster/1.sock"
        assert int(workstation.do(f"lockctl --socket cluster/3.sock lock job\n{is_busy('job')}")) > 0
    finally:
        workstation.do("ringlock-cluster down cluster")


def test_the_first_c_program_is_built_with_pkg_config(workstation):
    workstation.unpack(".")  # The shell would split the output of pkg-config at a space.
    workstation.start_dev()
    page = "docs/start/c.md"
    (workstation.home / "first.c").write_text(block(page, "c"))
    compile_c = block(page, "sh", "cc first.c").splitlines()[0]
    assert re.fullmatch(r"fencing token [1-9]\d*\n", workstation.do(f"{block(page, 'sh', TOP)}{compile_c}\n./first"))
