"""lockctl doctor, export and restore with real daemons."""

import ast
import concurrent.futures
import json
import os
import re
import shutil
import signal
from pathlib import Path

import pytest

import harness as h
from admin_site import CONFIG, succeed
from doctor_site import Doctor, DoctorSite, cluster_doctor
from libdlm_shell import libdlm

SOURCES = Path(h.ROOT, "tools/lockctl/doctor")

# The advice may mention these without a test of their own, because it offers none of them as a cure.
NOT_CURES = {"lockctl ready", "lockctl why", "lockctl failures", "lockd --check-config", "lockctl run", "lockctl lock",
             "lockctl members", "systemctl status lockd-web"}


def diagnosis(cluster, node):
    """The exit code and the checks that have failed. The clock is that of the machine which runs the tests."""
    ended = cluster.lockctl(node, "--json", "doctor")
    answer = json.loads(ended.stdout)
    assert ended.returncode == ["ok", "warning", "critical"].index(answer["severity"])
    return ended.returncode, {finding["check"] for finding in answer["findings"]} - {"clock", "links", "disk"}


def test_every_command_that_the_doctor_recommends_has_a_test():
    catalogue = (SOURCES / "remedy.cc").read_text()
    offered = re.findall(r'return \{\s*"(\w+)",', catalogue)
    assert len(set(offered)) == len(offered) == catalogue[catalogue.index("\nRemedyCommand "):].count("return ")
    tested = {call.args[0].value for folder in ("cluster", "machines")
              for call in ast.walk(ast.parse(Path(h.ROOT, "tests", folder, "doctor_test.py").read_text()))
              if isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "cure"}
    assert set(offered) == tested

    for path in set(SOURCES.iterdir()) - set(SOURCES.glob("remedy.*")):
        code = re.sub(r'"\s*\n\s*"|//.*|#include.*', "", path.read_text())
        assert not re.search(r'RemedyCommand\s*\w*\s*[{(=]|[Rr]un ",(?!\s*cure::)', code), f"{path} bypasses remedy.cc"
        for literal in re.findall(r'"((?:[^"\\\n]|\\.)*)"', code):
            for mention in NOT_CURES:
                literal = literal.replace(f'\\"{mention}\\"', "")
            command = re.search(r'\\"[a-z][\w-]* |\b(lockctl|systemctl|lockd-restart|lockd init|chown|chmod|apt)\b', literal)
            assert not command, f"{path.name} prints a command that is not in remedy.cc: {literal}"


@pytest.fixture(scope="class")
def shared_site():
    """Each test leaves it healthy."""
    h.require_root("to give each node its own disk and users")
    with h.own_namespace(), DoctorSite(3) as site:
        yield site


def check_config(site, node):
    return h.run(*site.inside(node), h.LOCKD, "--check-config", site.config(node))


class TestOneCluster:
    def test_a_full_or_read_only_disk_is_found_and_counted(self, shared_site):
        site, doctor = shared_site, cluster_doctor(shared_site)
        assert not doctor.says("restart") and "unchecked" not in doctor.report()
        filler = Path(site.file(3, "filler"))
        with pytest.raises(OSError, match="No space"):
            filler.write_bytes(bytes(4 << 20))
        assert doctor.says("node 3 could not restart", "no space")
        assert check_config(site, 3).returncode == CONFIG
        h.wait_until(lambda: site.counter(3, "disk_probes_failed"), "the failure is counted")
        assert site.counter(2, "disk_probes_failed") == 0
        filler.unlink()
        h.call(*site.inside(3), "mount", "--bind", "-o", "ro", site.state(3), site.state(3))
        assert doctor.says("node 3 could not restart", "Read-only")
        assert check_config(site, 3).returncode == CONFIG
        h.call(*site.inside(3), "umount", "--lazy", site.state(3))
        assert not doctor.says("could not restart") and check_config(site, 3).returncode == 0

    @pytest.mark.short
    def test_a_node_that_admits_no_agents_is_found(self, shared_site):
        site, doctor = shared_site, cluster_doctor(shared_site)
        succeed("agents", "enable", *site.on(1))
        site.stop(3)
        os.remove(site.file(3, "state/agents.pem"))
        site.start(3)
        assert "but not to node 3" in doctor.cure("enable_agents")

        authority = Path(site.file(3, "state/agents.pem"))
        former = authority.read_bytes()
        succeed("agents", "enable", "--new-authority", *site.on(1))
        authority.write_text("damaged")
        assert doctor.says("node 3 could not restart", "agents.pem") and check_config(site, 3).returncode == CONFIG
        site.stop(3)
        authority.write_bytes(former)
        site.start(3)
        assert "on node 3" in doctor.cure("replace_authority")

    @pytest.mark.parametrize("change, words", [
        ({"sockett": "x"}, "unknown key"),
        ({"key_file": "nowhere"}, "is missing"),
        ({"state_dir": "nowhere"}, "is missing"),
        ({"socket": "nowhere/socket"}, "its directory must exist"),
        ({"cluster": {"uuid": "cb11223f-94f3-4663-889b-9f4341b74ef7"}}, "belongs to another cluster"),
        ({"cluster": {"multicast": "[ff02::5500]:5501"}}, "one address family"),
        ({"network": {"bind": "192.0.2.9:5500"}}, "does not belong to this machine"),
        ({"network": {"bind": "127.0.1.1:5500"}}, "the same address"),
        ({"agents": {"listen": "192.0.2.9:5600"}}, "does not belong to this machine"),
        ({"compat": {"dlm_tree": "key/tree"}}, "dlm_tree"),
    ])
    def test_the_doctor_and_the_start_check_agree_on_a_broken_configuration(self, shared_site, change, words):
        with shared_site.restoring(2, "lockd.toml"):
            shared_site.configure(2, change)
            (finding, *_) = cluster_doctor(shared_site).says("node 2 could not restart", words)
            assert finding["node"] == 2 and not finding["commands"] and 'run "' not in finding["text"]
            checked = check_config(shared_site, 2)
            assert checked.returncode == CONFIG and words in checked.stderr

    def test_files_that_no_longer_fit_the_cluster_are_found(self, shared_site):
        site, doctor = shared_site, cluster_doctor(shared_site)
        with site.restoring(2, "key") as key:
            key.write_bytes(b"short")
            assert doctor.says("node 2 could not restart", "key file")
            key.write_bytes(bytes(range(32)))
            assert doctor.says("node 2 could not rejoin", "the key")
        with site.restoring(2, "lockd.toml"):
            site.configure(2, {"cluster": {"cipher": "aes-256-gcm"}})
            assert doctor.says("node 2 could not rejoin", "the cipher")
        with site.restoring(2, "state/record2") as record:
            record.write_bytes(b"")
            assert doctor.says("node 2 would lose its vote")
        assert not doctor.says("node 2", "restart")

    def test_an_unfinished_change_of_the_key_is_found(self, shared_site):
        succeed("keys", "--add", shared_site.file(2, "key"))
        shared_site.daemons[2].send_signal(signal.SIGHUP)
        assert "key 2 (unused) on node 2" in cluster_doctor(shared_site).cure("rotate_key")

    @pytest.mark.parametrize("kind", ["user", "group"])
    def test_accounts_whose_numbers_differ_are_found(self, shared_site, kind):
        site, doctor = shared_site, cluster_doctor(shared_site)
        site.answer(1, "rules", "add", "allow", f"{kind}:1000", "lock", "billing")
        site.set_accounts(1, kind, alice=1000)
        site.set_accounts(2, kind, bob=1000, alice=1001)
        assert doctor.says(f"{kind} 1000, which is alice on node 1, but bob on node 2")
        site.set_accounts(2, kind, alice=1001)
        assert doctor.says(f"{kind} alice, whose number is 1000 on node 1, but 1001 on node 2")
        site.set_accounts(2, kind, alice=1000)
        assert not doctor.says("access rule")

    def test_a_different_clock_and_different_settings_are_found(self, shared_site):
        site, doctor = shared_site, cluster_doctor(shared_site)
        with site.restoring(3, "lockd.toml"):
            site.stop(3)
            site.configure(3, {"timing": {"token_timeout_ms": 11000}})
            site.environments[3] = site.late_clock()
            site.start(3)
            assert doctor.says("token_timeout_ms is 10000 on nodes 1 and 2, but 11000 on node 3")
            assert [finding["node"] for finding in doctor.says("s behind this machine")] == [3]
        site.stop(3)
        del site.environments[3]
        site.start(3)
        assert not doctor.says("token_timeout_ms") and not doctor.says("s behind")

    def test_several_doctors_can_run_at_once(self, shared_site):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reports = pool.map(lambda node: cluster_doctor(shared_site, node).report(), shared_site.nodes)
            assert [report.get("unchecked") for report in reports] == [None] * 3

    def test_the_doctor_says_that_it_cannot_inspect_from_an_agent_or_as_another_user(self, shared_site):
        site = shared_site
        site.add_agent("db7")
        assert cluster_doctor(site, "db7").unchecked() == dict.fromkeys(site.nodes, "permission")
        site.open_to_users()
        os.chmod(site.path("1"), 0o755)
        os.chmod(site.socket(1), 0o666)
        printed = h.run(shutil.copy(h.LOCKCTL, site.parent), *site.at(1), "doctor", user=65534).stdout
        assert "not checked: nodes 1, 2 and 3: only root" in printed and "no problems" not in printed

    @pytest.mark.long
    def test_a_node_whose_name_service_hangs_is_reported_and_keeps_granting_locks(self, shared_site):
        site, doctor = shared_site, cluster_doctor(shared_site)
        site.answer(1, "rules", "add", "allow", "user:1000", "lock", "billing")
        os.mkfifo(pipe := site.path("pipe"))
        h.call(*site.inside(2), "mount", "--bind", pipe, "/etc/passwd")
        assert doctor.unchecked() == {2: "no_answer"}
        assert site.token(2)
        h.call(*site.inside(2), "umount", "--lazy", "/etc/passwd")
        Path(pipe).write_text("")
        h.wait_until(lambda: not doctor.unchecked(), "the node answers again")


@pytest.mark.timed
def test_the_remedies_for_files_lockspaces_and_failures_work(start_cluster, start_job):
    cluster = start_cluster(0, {"cluster": {"profile": "fast"}, "key_file": "it's $(a) key"})
    key = shutil.copy(cluster.path("key"), cluster.path("it's $(a) key"))
    cluster.write(1, [1])
    cluster.init(1, "--fresh")
    cluster.command = lambda _: [h.LOCKD, "--config", "1.toml"]  # The daemon then knows only relative paths.
    cluster.spawn(1, cwd=cluster.folder)
    cluster.await_service([1])
    doctor = cluster_doctor(cluster)
    os.chmod(key, 0o644)
    doctor.cure("protect_secret")

    with libdlm(cluster, 1) as program:
        assert program("create", "default")
        cluster.answer(1, "lockspace", "chmod", "600", "default")
        doctor.cure("open_lockspace")

    cluster.answer(1, "lockspace", "retain", "default", "--repair")
    cluster.answer(1, "revoke", "job", "--token", str(start_job(cluster.socket(1), "job").token))
    doctor.cure("confirm_failure")
    h.wait_until(lambda: doctor.says("repair stage"), "the lease has expired")
    doctor.cure("end_failure")
    assert cluster.lockctl(1, "run", "job", "--", "true").returncode == 0


def test_the_secrets_of_the_web_server_must_be_closed_to_the_users_of_locks(namespace, start_cluster):
    h.require_root("to change the groups of files")
    cluster = start_cluster(1)
    doctor, users_of_locks = cluster_doctor(cluster), 61001
    os.chown(cluster.socket(1), -1, users_of_locks)
    Path(cluster.path("group")).write_text("lockd-web:x:61002:\n")
    h.call("mount", "--bind", cluster.path("group"), "/etc/group")
    h.call("mount", "-t", "tmpfs", "tmpfs", "/etc/default")
    Path("/etc/default/lockd-web").write_text(
        f'# OPTIONS="--key {cluster.path("unused")}"\nLOCK_API_OPTIONS=--callers={cluster.path("apps")}\n'
        f'OPTIONS="--certificate {cluster.path("unused")} --key \\\n {cluster.path("tls")} --token-file {cluster.path("read")}"')

    def install(name, group, mode):
        h.call("install", "-m", mode, "-g", str(group), "/dev/null", cluster.path(name))

    install("unused", 0, "644")
    for name in "web-token", "callers", "apps", "tls", "read":
        for group, mode in (users_of_locks, "640"), (0, "604"):
            install(name, group, mode)
            assert cluster.path(name) in doctor.cure("protect_web_secret")
            assert os.stat(cluster.path(name)).st_gid == 61002
    install("tls", users_of_locks, "600")
    assert not doctor.says("lockd-web")


def test_a_held_format_is_intended_and_a_later_downgrade_is_named(start_cluster):
    cluster, old = start_cluster(0), h.released(h.LAST_RELEASE)
    cluster.versions = {3: old}
    cluster.found([1, 2, 3])
    doctor = cluster_doctor(cluster)
    assert doctor.unchecked() == {} == cluster_doctor(cluster, 3).unchecked()
    assert "versions" in diagnosis(cluster, 1)[1]
    cluster.answer(1, "format", "hold")
    h.wait_until(lambda: not diagnosis(cluster, 1)[1] and doctor.says("held at format 13"), "only a hint remains")

    def install(version):
        cluster.stop(3)
        cluster.versions[3] = version
        cluster.spawn(3)

    install(h.TODAY)
    cluster.await_service([3])
    doctor.cure("confirm_format")
    h.wait_until(lambda: all("format 14" in cluster.lockctl(node, "members").stdout for node in (1, 3)), "the format rises")
    install(old)
    for asked in (doctor, cluster_doctor(cluster, 3)):
        h.wait_until(lambda one=asked: one.says("node 3", "downgraded: version 0.11.0"), "the cause is named")
    assert doctor.unchecked() == {3: "absent"}
    install(h.TODAY)
    h.wait_until(lambda: not diagnosis(cluster, 1)[1], "the node is back")


@pytest.mark.timed
def test_a_node_of_an_unsupported_release_is_named_and_migrated(start_cluster):
    cluster = start_cluster(0)
    cluster.versions = dict.fromkeys((1, 2, 3), h.released(h.OUTDATED_RELEASE))
    for node in 1, 2, 3:
        cluster.write(node, (1, 2, 3))
        cluster.init(node, "--fresh")
        cluster.spawn(node)
    h.wait_until(lambda: cluster.version(1).ask(cluster.socket(1), "run", "a", "--", "true").returncode == 0, "it is founded")

    def update(node, words):
        cluster.stop(node)
        del cluster.versions[node]
        ended = h.run(h.LOCKD, *words, "--config", cluster.config(node))
        cluster.spawn(node)
        return ended.returncode, ended.stdout + ended.stderr

    for node in 1, 2:
        assert update(node, ["init", "--migrate"])[0] == 0
    cluster.await_service([1, 2])
    shell = cluster_doctor(cluster).shell
    doctor = Doctor(lambda node, line: update(node, line.split()[1:]) if line.startswith("lockd ") else shell(node, line))
    assert "0.10.0" in doctor.cure("migrate_record")


@pytest.mark.timed
def test_the_doctor_follows_a_cluster_that_falls_apart(cluster):
    h.wait_until(lambda: not diagnosis(cluster, 1)[1], "all is well")
    cluster.stop(3)
    shutil.rmtree(cluster.state(3))
    cluster.init(3, "--join")
    cluster.start(3)
    h.wait_until(lambda: diagnosis(cluster, 1) == (1, {"votes"}), "a vote is missing")
    assert "No voting node can fail" in cluster.answer(1, "members", "set-votes", "1", "1")["text"]
    cluster.kill(2)
    h.wait_until(lambda: diagnosis(cluster, 1) == (2, {"quorum", "members", "votes"}), "the majority is lost")
    advice = cluster.lockctl(1, "doctor").stdout
    assert "lockctl members" not in advice
    cluster.start(2)
    cluster_doctor(cluster).cure("replace_member")
    cluster.kill(3)
    cluster_doctor(cluster).cure("remove_member")
    cluster.kill(1)
    assert diagnosis(cluster, 1) == (2, {"daemon"})


@pytest.mark.timed
def test_the_doctor_and_the_log_name_the_lease_that_distant_nodes_need(start_cluster):
    cluster = start_cluster(3, relayed=True, settings={"timing": {"token_timeout_ms": 300, "lease_ms": 2000}})
    cluster.relay.ask("set * * delay_ms=48")
    h.wait_until(lambda: "set lease_ms = 2500 " in cluster.lockctl(1, "doctor").stdout, "the doctor names the lease")
    assert "set lease_ms = " in cluster.log(1)
    cluster.relay.ask("reset")
    h.wait_until(lambda: "distance" not in diagnosis(cluster, 1)[1], "the warning is gone")


@pytest.mark.timed
def test_the_doctor_names_the_distant_member_that_sets_the_pace(start_cluster):
    cluster = start_cluster(3, relayed=True)
    cluster.relay.ask("set 3 * delay_ms=35")
    cluster.relay.ask("set * 3 delay_ms=35")
    h.wait_until(lambda: "hint: node 3 sets the pace" in cluster.lockctl(1, "doctor").stdout, "the doctor names node 3")
    cluster.relay.ask("reset")
    h.wait_until(lambda: "sets the pace" not in cluster.lockctl(1, "doctor").stdout, "the hint is gone")


def test_the_status_counts_the_votes_of_a_cluster_that_is_not_founded_yet(start_cluster):
    cluster = start_cluster(0)
    for node in (1, 2):
        cluster.write(node, (1, 2, 3))
        cluster.init(node, "--fresh")
        cluster.spawn(node)
    h.wait_until(lambda: (cluster.ask(1, "status") or {}).get("votes") == 2, "two votes are here")


@pytest.mark.timed
def test_settings_outlive_their_cluster(cluster, start_cluster, tmp_path):
    changes = [("rules", "add", "deny", "agent:web3", "lock", "billing/*"), ("members", "set-sessions", "1000"),
               ("members", "set-name", "1", "db1"), ("members", "set-name", "3", "db3")]
    for change in changes:
        assert [cluster.answer(1, *change)["changed"] for _ in range(2)] == [True, False], change
    rules = cluster.answer(1, "rules")["rules"]
    assert len(rules) == 1

    cluster.kill(1, 2, 3)
    cluster.start(1)  # It has neither a majority nor a lock table.
    file = tmp_path / "export"
    file.write_text(cluster.lockctl(1, "export").stdout)

    new = start_cluster(1)
    refused = new.lockctl(1, "restore", file)
    assert refused.returncode == 78 and "--other-cluster" in refused.stderr
    assert new.answer(1, "rules")["rules"] == []
    first, second = (new.answer(1, "restore", file, "--other-cluster") for _ in range(2))
    assert (first["changed"], second["changed"]) == (True, False)
    assert "Node 3 (db3) is not a member" in first["text"]
    assert new.answer(1, "rules")["rules"] == rules
    assert new.status(1)["name"] == "db1"
    assert new.counter(1, "sessions_per_user_max") == 1000

    file.write_text(new.lockctl(1, "export").stdout)
    new.answer(1, "rules", "remove", "1")
    assert new.answer(1, "restore", file)["changed"]
    file.write_text("{}")
    assert new.lockctl(1, "restore", file).returncode == 78
    assert new.answer(1, "rules")["rules"] == rules
