"""The Node.js client with npm, Jest, esbuild and TypeScript, which these tests download."""

import os
import shutil

import pytest

import harness as h
from client_packages import BUILD_SECONDS, GENERATED, ROOT, SOURCES, require_node
from lock_api import TOKENS, tls_options

pytestmark = [pytest.mark.timed, pytest.mark.long]

TOOLS = ("jest@30.5.2", "esbuild@0.28.2", "typescript@7.1.2", "@types/node@26.6.13")
LEASE_MS = 3000

# Only the renewal thread can keep this lock.
COMPUTE = f"""
async function compute() {{
  const client = new Client({{ leaseMs: {LEASE_MS}, tls: {{ ca: [readFileSync(process.env.AUTHORITY)] }} }});
  return client.withLock("a", (lock) => {{
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, {LEASE_MS + 500});
    return lock.validForMs() > 0;
  }});
}}
"""
IMPORT = 'import { Client } from "ringlock"; import { readFileSync } from "node:fs";'
REQUIRE = 'const { Client } = require("ringlock"); const { readFileSync } = require("node:fs");'

STAND_IN = """
jest.useFakeTimers();
const { StandIn } = require("ringlock");
test("a lock ends with its maximum hold, or on request", async () => {
  const cluster = new StandIn();
  const first = await cluster.client().lock("a", { maxHoldMs: 50 });
  const second = await cluster.client().lock("a");
  cluster.lose("a");
  expect([first.signal.reason.reason, second.signal.reason.reason]).toEqual(["max_hold", "revoked"]);
}, 60000);
"""

USING = """
import { Client } from "ringlock";
async function main() {
  const client = new Client();
  for (const round of [1, 2]) {
    await using lock = await client.lock("a", { waitMs: 0 });
    await using skipped = await client.lockOnce("a", 0);
    console.log(round, lock.signal.aborted, skipped);
  }
}
void main();
"""


def copy_checkout(folder):
    shutil.copytree(SOURCES / "node", folder / "liblock/node", ignore=shutil.ignore_patterns(*GENERATED))
    for name in ("package.json", ".gitignore"):
        shutil.copy(ROOT / name, folder)
    return folder


def npm_install(folder, *words):
    require_node()
    (folder / "package.json").write_text("{}")
    h.call("npm", "install", "--no-audit", "--no-update-notifier", "--prefer-offline", *words, cwd=folder,
           timeout=BUILD_SECONDS)
    return folder


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A project that has installed the client from a git URL."""
    h.require_programs("git")
    repository = copy_checkout(tmp_path_factory.mktemp("repository"))
    for words in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "--message", "test"]):
        h.call("git", "-c", "user.name=Test", "-c", "user.email=test@example.invalid", *words, cwd=repository)
    return npm_install(tmp_path_factory.mktemp("project"), f"git+file://{repository}", *TOOLS)


@pytest.fixture
def environment(start_cluster, start_web, tmp_path):
    web = start_web(start_cluster(1, {"timing": {"lease_ms": LEASE_MS}}), *tls_options(tmp_path))
    return os.environ | {"RINGLOCK_URL": web.url, "RINGLOCK_TOKEN": TOKENS["alice"], "AUTHORITY": str(tmp_path / "ca.pem")}


def run_tool(project, name, *words, **options):
    ended = h.run(project / "node_modules/.bin" / name, *words, cwd=project, timeout=BUILD_SECONDS, **options)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stderr


@pytest.mark.parametrize("directory", [".", "liblock/node"])
def test_npm_installs_from_a_fresh_checkout(directory, tmp_path_factory, tmp_path, environment):
    npm_install(tmp_path, "--omit=dev", copy_checkout(tmp_path_factory.mktemp("checkout")) / directory)
    for kind, header in (("module", IMPORT), ("commonjs", REQUIRE)):
        program = header + COMPUTE + "compute().then(console.log);"
        assert h.call("node", f"--input-type={kind}", "-e", program, cwd=tmp_path, env=environment) == "true\n"


@pytest.mark.parametrize("setup", ["", "jest.useFakeTimers();"], ids=["real timers", "fake timers"])
def test_a_session_is_renewed_under_jest(project, environment, setup):
    (project / "lock.test.js").write_text(
        setup + REQUIRE + COMPUTE + 'test("the lock is kept", async () => expect(await compute()).toBe(true), 60000);')
    report = run_tool(project, "jest", "--detectOpenHandles", "--no-watchman", "--cacheDirectory", project / "cache",
                      "lock.test.js", env=environment)
    assert "1 passed" in report and "open handle" not in report


def test_the_stand_in_ignores_the_fake_timers_of_jest(project):
    (project / "stand-in.spec.js").write_text(STAND_IN)
    report = run_tool(project, "jest", "--detectOpenHandles", "--no-watchman", "--cacheDirectory", project / "cache",
                      "stand-in.spec.js")
    assert "1 passed" in report and "open handle" not in report


@pytest.mark.parametrize("header, kind, file", [(IMPORT, "esm", "bundle.mjs"), (REQUIRE, "cjs", "bundle.cjs")],
                         ids=["import", "require"])
def test_a_session_is_renewed_in_a_bundle(project, environment, tmp_path, header, kind, file):
    (project / "main.js").write_text(header + COMPUTE + "compute().then(console.log);")
    run_tool(project, "esbuild", "main.js", "--bundle", "--minify", "--keep-names", "--platform=node", f"--format={kind}",
             f"--outfile={tmp_path / file}")
    assert h.call("node", file, cwd=tmp_path, env=environment) == "true\n"


def test_await_using_compiles_and_releases_in_both_module_formats(project, environment):
    for file in ("using.mts", "using.cts"):
        (project / file).write_text(USING)
    run_tool(project, "tsc", "--strict", "--module", "node16", "--target", "es2022", "--lib", "es2022,esnext.disposable",
             "--types", "node", "using.mts", "using.cts")
    environment["NODE_EXTRA_CA_CERTS"] = environment["AUTHORITY"]
    for file in ("using.mjs", "using.cjs"):
        assert h.call("node", project / file, env=environment) == "1 false null\n2 false null\n"
