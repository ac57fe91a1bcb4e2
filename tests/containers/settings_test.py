"""Tests the settings that let nodes share one file, mounted secrets, and lockctl on a read-only file system."""

import os
import signal
import tomllib

import pytest

import harness as h

WEB = os.path.join(h.BUILD, "tools", "lockd-web")
MOUNTED = {"LOCKD_MOUNTED_SECRETS": "1"}


def environment(variables):
    return {**os.environ, **variables}


@pytest.fixture
def shared(tmp_path):
    """A configuration without a node_id."""
    path = tmp_path / "lockd.toml"
    h.write_configuration(path, {
        "key_file": "key", "cluster": {"name": "shared", "uuid": "5f0c6a1e-7c3e-4f35-9a51-0d3a1c6b2f90"},
        "node": [h.node_entry(1, "pod-1.ringlock:5500"), h.node_entry(2, "pod-10:5500"),
                 h.node_entry(3, "192.0.2.3:5500", name="db"), h.node_entry(4, "twice:5500"), h.node_entry(5, "twice:5501")]})
    return path


def print_config(path, *flags, host=None, **variables):
    prefix = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host] if host else []
    return h.run(*prefix, h.LOCKD, "--print-config", path, *flags, env=environment(variables))


def test_the_host_name_selects_exactly_one_entry(namespace, shared):
    for host, node in {"pod-1": 1, "POD-1.ringlock.example": 1, "pod-10": 2, "db.example": 3}.items():
        assert f"node_id = {node}  # the host name\n" in print_config(shared, host=host).stdout
    for host, text in {"pod": "no [[node]] entry", "192": "no [[node]] entry", "twice": "more than one"}.items():
        refused = print_config(shared, host=host)
        assert refused.returncode == 78 and text in refused.stderr and "--node-id" in refused.stderr
    shared.write_text("node_id = 2\n" + shared.read_text())
    assert print_config(shared, host="pod-1").stdout.startswith("node_id = 2 ")


def test_a_flag_goes_before_its_variable_and_that_before_the_file(shared):
    shared.write_text("node_id = 1\n" + shared.read_text() + '[network]\nbind = "0.0.0.0:1"\n')
    variables = {"LOCKD_NODE_ID": "2", "LOCKD_BIND": "0.0.0.0:2", "LOCKD_ADVERTISE": "two:2"}
    flags = ["--node-id", "3", "--bind", "0.0.0.0:3", "--advertise", "three:3"]
    for printed, expected in [(print_config(shared, LOCKD_NODE_ID=""), (1, "0.0.0.0:1", ["pod-1.ringlock:5500"])),
                              (print_config(shared, **variables), (2, "0.0.0.0:2", ["two:2"])),
                              (print_config(shared, *flags, **variables), (3, "0.0.0.0:3", ["three:3"]))]:
        found = tomllib.loads(printed.stdout)
        assert (found["node_id"], found["network"]["bind"], found["node"][found["node_id"] - 1]["addresses"]) == expected
        assert found["node"][3]["addresses"] == ["twice:5500"]


@pytest.mark.parametrize("variable, value, remedy", [
    ("LOCKD_NODE_ID", "pod-1", "a whole number"), ("LOCKD_NODE_ID", "0", "a whole number"),
    ("LOCKD_NODE_ID", "9", "no [[node]] entry has this id"), ("LOCKD_BIND", "pod-1:5500", "an IP address"),
    ("LOCKD_ADVERTISE", "pod-1", "with a UDP port")])
def test_a_wrong_value_is_named_with_its_remedy(shared, variable, value, remedy):
    refused = print_config(shared, **{"LOCKD_NODE_ID": "1", variable: value})
    assert refused.returncode == 78
    [line] = refused.stderr.splitlines()
    assert variable in line and value in line and remedy in line


def test_flags_outlast_a_reload(start_cluster):
    cluster = start_cluster()
    cluster.write(1, [1])
    cluster.configure(1, {"node_id": None, "node": [h.node_entry(1, "203.0.113.7:5500")]})
    cluster.init(1, "--fresh", "--node-id", "1")
    command = [*cluster.command(1), "--node-id", "1", "--advertise", cluster.address(1)]
    with h.Daemon(command, cluster.path("1.log")) as daemon:
        daemon.wait_until(lambda: cluster.serves(1), "the node grants locks")
        daemon.send_signal(signal.SIGHUP)
        daemon.await_log("addresses reloaded")
        assert cluster.answer(1, "members")["members"][0]["address"] == cluster.address(1)


def mount_like_kubernetes(path):
    """Puts the file behind the two symbolic links that the kubelet uses."""
    folder, name = os.path.split(path)
    os.makedirs(f"{folder}/..2026_01_01", exist_ok=True)
    if not os.path.islink(f"{folder}/..data"):
        os.symlink("..2026_01_01", f"{folder}/..data")
    os.rename(path, f"{folder}/..data/{name}")
    os.symlink(f"..data/{name}", path)


@pytest.fixture
def node(start_cluster):
    """A node that does not run, with an authority and the configuration of an agent."""
    cluster = start_cluster()
    cluster.write(1, [1])
    cluster.configure(1, {"agents": {"listen": cluster.address(1), "authority": "agents.pem"}})
    cluster.init(1)
    os.symlink("1.toml", cluster.path("lockd.toml"))
    agent = cluster.path("agent.toml")
    h.call(h.LOCKCTL, "setup", "agent", "app", "--folder", cluster.folder, "--file", agent)
    h.write_configuration(agent, h.merged(h.read_configuration(agent), {"socket": "agent.sock"}))
    return cluster


def check_config(node, secret, variables):
    command = [h.AGENT, "--check-config", node.path(secret)] if secret == "agent.toml" else [
        h.LOCKD, "--check-config", node.config(1)]
    return h.run(*command, env=environment(variables))


@pytest.mark.parametrize("secret", ["key", "agents.pem", "agent.toml"])
def test_mounted_secrets_need_the_setting_and_must_not_be_writable(node, secret):
    path = node.path(secret)
    mount_like_kubernetes(path)
    for mode in (0o644, 0o440, 0o444):
        os.chmod(path, mode)
        accepted = check_config(node, secret, MOUNTED)
        assert accepted.returncode == 0, accepted.stderr
        for variables in ({}, {"LOCKD_MOUNTED_SECRETS": "0"}):
            refused = check_config(node, secret, variables)
            assert refused.returncode == 78 and f"chmod 600 {path}" in refused.stderr
            assert "LOCKD_MOUNTED_SECRETS=1" in refused.stderr
    for mode in (0o660, 0o602):
        os.chmod(path, mode)
        for variables, remedy in (({}, "chmod 600"), (MOUNTED, "mode to 0440")):
            refused = check_config(node, secret, variables)
            [line] = refused.stderr.splitlines()
            assert refused.returncode == 78 and f"{path}: can be written by other users" in line and remedy in line


def test_the_key_of_another_user_is_accepted_only_on_a_read_only_mount(namespace, node):
    if not h.is_real_root():
        raise h.Unavailable("only root can give a file to another user")
    key = node.path("key")
    os.chown(key, 1234, 1234)
    os.chmod(key, 0o644)
    assert "belongs to user 1234" in check_config(node, "key", MOUNTED).stderr
    h.call("mount", "--bind", "-o", "ro", key, key)
    try:
        assert check_config(node, "key", MOUNTED).returncode == 0
        assert "belongs to user 1234" in check_config(node, "key", {}).stderr
    finally:
        h.call("umount", key)


@pytest.mark.parametrize("mode, warns", [(0o444, False), (0o666, True)])
def test_the_web_server_warns_of_a_token_that_others_can_write(tmp_path, mode, warns):
    token = tmp_path / "token"
    token.write_text("secret\n")
    token.chmod(mode)
    mount_like_kubernetes(token)
    command = [WEB, "--listen", "127.0.0.1:0", "--socket", tmp_path / "none", "--token-file", token]
    with h.Daemon(command, tmp_path / "web.log", env=environment(MOUNTED)) as web:
        web.await_log("http://")
        assert ("can be written by other users" in web.log()) == warns


def test_lockctl_lock_needs_no_writable_tmp(namespace, start_cluster):
    cluster = start_cluster(1)
    script = """
        mount --bind "$1" /mnt && touch /mnt/lockctl && mount --bind "$2" /mnt/lockctl || exit
        for folder in /tmp /dev/shm /run; do mount -t tmpfs -o ro none $folder || exit; done
        export LOCKD_SOCKET=/mnt/1.sock
        /mnt/lockctl lock job && /mnt/lockctl held job && /mnt/lockctl unlock job || exit
        rm -r /mnt/lockctl-* && mount -o remount,bind,ro /mnt && /mnt/lockctl lock job
    """
    ended = h.run("unshare", "--mount", "sh", "-c", script, "-", cluster.folder, h.LOCKCTL, env={"PATH": os.environ["PATH"]})
    tokens = ended.stdout.split()
    assert len(tokens) == 2 and tokens[0] == tokens[1], ended.stderr
    assert ended.returncode == 70 and "Set XDG_RUNTIME_DIR" in ended.stderr
