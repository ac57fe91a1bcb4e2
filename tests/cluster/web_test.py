"""lockd-web against real daemons: metrics that Prometheus accepts, health checks, the JSON API, who may ask; and the live page
in a real browser, if there is one. The alert rules and the dashboard against a real Prometheus that asks three lockd-web: every
query has an answer, and the alerts for a lost quorum and a lost lock fire."""

import contextlib
import fcntl
import json
import os
import pty
import pwd
import re
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import time
import urllib.error
import urllib.parse
import urllib.request

import pytest

import harness as h
import browser
from agent_site import AgentSite
from harness import check
from lease_jobs import LONGEST
from web_server import WEB, Web

EX_USAGE = 64
HOSTILE = "<img src=x onerror=alert(1)></script>\u202e\"'&"


@contextlib.contextmanager
def cluster_with_locks(count=3):
    """A lock that one has and one wants, and one with a name that means harm."""
    with h.Cluster(count) as cluster:
        programs = []
        try:
            for name, locks in (("backup", 1), (HOSTILE, 2), ("backup", 3)):
                command = [h.LOCKCTL, "--socket", cluster.socket(1), "run", name, "--", "cat"]
                programs.append(subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL))
                h.wait_until(lambda n=locks: cluster.status(1)["locks"] == n, f"{locks} locks")
            yield cluster
        finally:
            for program in programs:
                program.stdin.close()
                program.terminate()
                program.wait()


def test_promtool_accepts_the_metrics():
    h.require_programs("promtool")
    with cluster_with_locks() as cluster, Web(cluster.socket(1)) as web:
        h.call("promtool", "check", "metrics", input=web.get("metrics")[1])


@pytest.mark.short
@pytest.mark.timed
def test_what_it_tells():
    with cluster_with_locks() as cluster, Web(cluster.socket(1)) as web:
        text = web.get("metrics")[1]
        check("backup" not in text, "names are no labels")
        check((web.metric("up"), web.metric("ready"), web.metric("votes")) == (1, 1, 3), text)
        check(web.metric("lock_wait_seconds_count") == 2, text)
        h.wait_until(lambda: 'ringlock_link_round_trip_seconds{member="2"} ' in web.get("metrics")[1], "a round trip")
        check(web.metric("heartbeats_received_total") > 0, "heartbeats are counted")

        check(web.get("health/live") == web.get("health/ready") == (200, "ok\n"), "well")
        locks = web.api("locks?sort=held")
        check([lock["name"] for lock in locks["locks"]] == ["backup", HOSTILE], f"{locks}")
        check(locks["locks"][0]["holders"][0]["token"].isdigit(), "a token is text")
        check(web.api("locks?search=BACK")["found"] == 1 and web.api("locks?search=nobody")["found"] == 0, "search")
        check(len(web.api("locks?limit=1&offset=1")["locks"]) == 1, "pages")
        check("conflicts with" in web.api("lock?name=backup")["why"]["waits"][0]["sentence"], "why somebody waits")
        for path in "overview status members changes deadlocks barriers lockspaces ring-log events".split():
            web.api(path)
        check(web.get("api/v1/lock")[0] == 400 and web.get("nothing")[0] == 404, "mistakes")
        check(web.get("", Host="evil.example")[0] == 403, "a name of somebody else that points here")

        # Two of three are gone: no quorum; then the daemon too.
        cluster.kill(2)
        cluster.kill(3)
        h.wait_until(lambda: web.get("health/ready")[0] == 503, "not ready")
        check("no quorum" in web.get("health/ready")[1] and web.get("health/live")[0] == 200, "it says why")
        check(web.metric("quorum") == 0, "for the alert")
        events = web.api("events")["events"]
        check(any(event["trouble"] and "No locks are granted here" in event["text"] for event in events), f"{events}")
        for node in (2, 3):
            cluster.start(node)
        h.wait_until(lambda: web.get("health/ready")[0] == 200, "ready again")


def revoke_while_it_hangs(cluster, job):
    """The job needs a lease that outlasts the test, so that it keeps its lock."""
    job.send_signal(signal.SIGSTOP)
    cluster.answer(1, "revoke", job.name, "--token", str(job.token), "--wait", "0")


@pytest.mark.timed
def test_leases_and_revocations_are_shown_everywhere(start_cluster, start_job):
    cluster = start_cluster(3, LONGEST)
    hung = start_job(cluster.socket(2), "hung", "--lease", "10m")
    start_job(cluster.socket(3), "working", "--lease", "5m")
    start_job(cluster.socket(1), "hung", "--lease", "5m", wait=False)
    h.wait_until(lambda: cluster.status(1)["locks"] == 3, "node 1 knows all requests")
    with contextlib.ExitStack() as stack:
        webs = [stack.enter_context(Web(cluster.socket(node))) for node in (1, 2, 3)]
        leases = cluster.status(1)["leases"]
        assert (leases["node_lease_seconds"], leases["limit_seconds"]) == (2, 600)
        assert 2 <= leases["failover_wait_seconds"] < 3 and 600 <= leases["cold_start_wait_seconds"] < 610
        for name in ("failover_wait_seconds", "cold_start_wait_seconds"):
            assert webs[0].metric(name) == leases[name]
        assert webs[0].metric("lease_limit_seconds") == 600
        assert re.search(r"^limit +10m0s, .*\nwaits +2.* for a failover", cluster.lockctl(1, "status").stdout, re.M)

        revoke_while_it_hangs(cluster, hung)
        assert re.search(r"^holds, revoked .* 10m0s ", cluster.lockctl(1, "show", "hung").stdout, re.M)
        assert "it has been revoked" in cluster.lockctl(1, "why", "hung").stdout
        top = cluster.lockctl(1, "top", stdin=subprocess.DEVNULL).stdout
        assert re.search(r"^hung .* 10m0s, revoked .*\nworking .* 5m0s  ", top, re.M), top
        locks = [*webs[0].api("locks")["locks"], webs[0].api("lock?name=hung")]
        assert [(one["lease_seconds"], one["revoked"]) for lock in locks for one in lock["holders"]] == [
            (600, True), (300, False), (600, True)]
        h.wait_until(lambda: sum(web.metric("revocations_total") for web in webs) == 1, "the revocation is counted")


# The oldest grant and the oldest request come first. The rest needs several queries for leases, and several for ages.
CROWD = """
import sys, threading, ringlock
first = ringlock.Client(sys.argv[1], rights=False, lease=600)
first.lock("oldest").acquire()
threading.Thread(target=ringlock.Client(sys.argv[1], lease=600).lock("oldest").acquire, daemon=True).start()
sys.stdin.readline()
readers = [ringlock.Client(sys.argv[1], name=str(lease), lease=lease) for lease in range(300, 370)]
held = [reader.lock("read", shared=True).acquire() for reader in readers]
held += [first.lock_all([f"{group}/{one}" for one in range(8)]).acquire() for group in range(500)]
print(flush=True)
sys.stdin.read()
"""


def test_leases_and_ages_in_a_crowded_table(start_cluster):
    cluster = start_cluster(1, LONGEST)
    environment = {**os.environ, "PYTHONPATH": os.path.join(h.ROOT, "liblock", "python"),
                   "RINGLOCK_LIBRARY": os.path.join(h.BUILD, "liblock", "liblock.so")}

    def ages():
        return web.metric("oldest_holder_seconds"), web.metric("oldest_waiter_seconds")

    with Web(cluster.socket(1)) as web:
        assert ages() == (0, 0)
        with subprocess.Popen([sys.executable, "-c", CROWD, cluster.socket(1)], env=environment, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as crowd:
            h.wait_until(lambda: min(ages()) >= 2, "the holder and the waiter age")
            print(file=crowd.stdin, flush=True)
            assert crowd.stdout.readline()
            readers = cluster.answer(1, "show", "read")["holders"]
            assert [(one["command"], one["lease_seconds"]) for one in readers] == [(str(n), n) for n in range(300, 370)]

            h.wait_until(lambda: web.metric("locks") == 4072, "the metrics describe the full table")
            oldest = cluster.answer(1, "show", "oldest")
            head_start = oldest["waiters"][0]["since"] - oldest["holders"][0]["since"]
            for path in ("metrics", "metrics?ignore=read"):
                found = dict(re.findall(r"^ringlock_oldest_(\w+)_seconds (\d+)$", web.get(path)[1], re.M))
                assert int(found["waiter"]) >= 2
                assert int(found["holder"]) - int(found["waiter"]) == head_start
        h.wait_until(lambda: ages() == (0, 0), "no lock is left")


def test_ignored_locks_do_not_hide_a_hung_job(start_cluster, start_job):
    cluster = start_cluster(1, LONGEST)

    def ages(ignored):
        text = web.get("metrics?" + urllib.parse.urlencode({"ignore": ignored}))[1]
        assert "reports" not in text and "backup" not in text
        return [int(age) for age in re.findall(r"^ringlock_oldest_(?:holder|waiter)_seconds (\d+)$", text, re.M)]

    def hold_and_await(name, *options):
        for wait in (True, False):
            start_job(cluster.socket(1), name, "--lease", "10m", *options, wait=wait)

    with Web(cluster.socket(1)) as web:
        hold_and_await("reports")
        hold_and_await("leaders/web", "--lockspace", "other")
        start_job(cluster.socket(1), "blocks nobody", "--mode", "NL", "--lease", "10m")
        h.wait_until(lambda: min(ages("reports")) >= 2 and min(ages("leaders/*")) >= 2, "the services age")
        assert min(ages("report,leaders/,,")) >= 2, "only a star makes a prefix"
        assert ages("reports,leaders/*") == ages(" leaders/* , reports ") == ages("*") == [0, 0]

        hold_and_await("backup")
        h.wait_until(lambda: min(ages("reports,leaders/*")) >= 1, "the job ages")
        assert ages("reports,leaders/*")[0] < ages("")[0]


@pytest.mark.timed
def test_lost_locks_are_counted(start_cluster, start_job):
    cluster = start_cluster(3, LONGEST)
    with Web(cluster.socket(1)) as first, Web(cluster.socket(2)) as second:
        start_job(cluster.socket(3), "on a failed node", "--lease", "5s")
        cluster.kill(3)
        h.wait_until(lambda: first.metric("locks_lost_total") + second.metric("locks_lost_total") == 1, "one is counted")
        before = first.metric("locks_lost_total")
        start_job(cluster.socket(1), "without a quorum", "--lease", "5s")
        cluster.kill(2)
        h.wait_until(lambda: first.metric("locks_lost_total") == before + 1, "the other is counted")
        assert first.metric("sessions_lost_total") == 1


def test_without_a_daemon():
    with Web("/nonexistent/lockd.sock") as web:
        check(web.get("health/live")[0] == web.get("api/v1/status")[0] == 503, "not alive")
        status, text = web.get("metrics")
        samples = [line for line in text.splitlines() if not line.startswith(("#", "ringlock_web_"))]
        check((status, samples) == (200, ["ringlock_up 0"]), "monitoring hears it")


def test_who_may_ask(start_cluster):
    open_to_all = h.run(WEB, "--listen", "0.0.0.0:0", stdin=subprocess.DEVNULL)
    check(open_to_all.returncode == EX_USAGE and "--token-file" in open_to_all.stderr, f"{open_to_all}")
    cluster = start_cluster(1)
    path = cluster.path("token")
    with open(path, "w", encoding="ascii") as file:
        file.write("secret\n")
    with Web(cluster.socket(1), "--token-file", path) as web:
        check(web.get("metrics")[0] == web.get("metrics", Authorization="Bearer other")[0] == 401, "refused")
        check(web.get("metrics", Authorization="Bearer secret")[0] == 200, "a token")
        check(web.get("metrics", Authorization="bearer secret")[0] == 200, "the case of the scheme does not matter")
        check(web.get("metrics", Authorization="Basic YW55OnNlY3JldA==")[0] == 200, "a password")


def test_a_local_user_sees_no_more_than_the_socket_would_show(start_cluster):
    h.require_root("to be another user")
    cluster = start_cluster(1)
    nobody = pwd.getpwnam("nobody")

    def status_of(path):
        return h.call("setpriv", f"--reuid={nobody.pw_uid}", f"--regid={nobody.pw_gid}", "--clear-groups", "curl", "-sg",
                      "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", web.address + path)

    with Web(cluster.socket(1)) as web:
        os.chown(cluster.socket(1), -1, nobody.pw_gid)
        check(status_of("api/v1/locks") == "403", "the folder keeps the user out")
        cluster.open_to_users()
        check(status_of("api/v1/locks") == "200", "the user is in the socket's group")
        os.chown(cluster.socket(1), -1, 0)
        check(status_of("api/v1/locks") == status_of("api/v1/events") == "403", "the user is not")
        check([status_of(path) for path in ("", "metrics", "health/ready")] == 3 * ["200"], "these show no names")
        check(status_of("metrics?ignore=secret") == "403", "this would show whether the name is in use")
        os.chown(cluster.socket(1), -1, nobody.pw_gid)
        check(cluster.lockctl(1, "rules", "add", "deny", "everyone", "read", "secret/*").returncode == 0, "a rule")
        h.wait_until(lambda: status_of("api/v1/locks") == "403", "the rule counts")
        web.api("locks")


def test_idle_connections_do_not_shut_out_a_health_check(start_cluster):
    with Web(start_cluster(1).socket(1)) as web, contextlib.ExitStack() as stack:
        address = urllib.parse.urlsplit(web.address)
        idle = [stack.enter_context(socket.create_connection((address.hostname, address.port))) for _ in range(600)]
        check(web.get("health/live")[0] == 200, "it is answered")
        ended = select.poll()
        for connection in idle:
            ended.register(connection, select.POLLIN)
        check(len(ended.poll(0)) > 0, "the oldest connections have made room")


def test_metrics_of_agents_and_reloads():
    with AgentSite() as site, site.agent():
        node = site.where()
        with Web(site.socket(node)) as web:
            check((web.metric("agents"), web.metric("reload_failed")) == (1, 0), "all is well")
            days = (web.metric("agent_certificate_expiry_timestamp_seconds") - time.time()) / 86400
            check(19 < days <= 20, f"the certificate was signed for 20 days: {days}")
            os.rename(site.path("key"), site.path("moved"))
            site.daemons[node].send_signal(signal.SIGHUP)
            h.wait_until(lambda: web.metric("reload_failed") == 1, "the reload has failed")
            os.rename(site.path("moved"), site.path("key"))
            site.daemons[node].send_signal(signal.SIGHUP)
            h.wait_until(lambda: web.metric("reload_failed") == 0, "the next one has not")


def test_certificates(start_cluster):
    """Only who has a certificate of the authority is answered."""
    cluster = start_cluster(1)

    def openssl(*words):
        ended = h.run("openssl", *words, cwd=cluster.folder)
        check(ended.returncode == 0, ended.stderr)

    for name in ("ca", "stranger"):
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem")
    for name in ("server", "client"):
        openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                "-keyout", f"{name}.key", "-out", f"{name}.csr")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2",
                "-out", f"{name}.pem")
    options = ("--certificate", cluster.path("server.pem"), "--key", cluster.path("server.key"),
               "--client-ca", cluster.path("ca.pem"))
    with Web(cluster.socket(1), *options) as web:
        def ask(*words):
            return h.run("curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", *words, web.address + "metrics").stdout

        check(ask("--cert", cluster.path("client.pem"), "--key", cluster.path("client.key")) == "200", "its own")
        check(ask() in ("403", "000"), "none")
        stranger = ask("--cert", cluster.path("stranger.pem"), "--key", cluster.path("stranger.key"))
        check(stranger in ("403", "000"), "a stranger's")
        with open(cluster.path("purpose"), "w", encoding="ascii") as file:
            file.write("extendedKeyUsage = serverAuth\n")
        openssl("x509", "-req", "-in", "client.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-days", "2", "-extfile", "purpose",
                "-out", "wrong.pem")
        check(ask("--cert", cluster.path("wrong.pem"), "--key", cluster.path("client.key")) == "403", "a server's")
        for version, is_accepted in (("-tls1", False), ("-tls1_1", False), ("-tls1_2", True)):
            ended = h.run("openssl", "s_client", "-connect", web.address.split("/")[2], version, "-cipher", "ALL:@SECLEVEL=0",
                          stdin=subprocess.DEVNULL)
            check(("CN" in ended.stdout) == is_accepted, f"{version}: {ended}")
    refused = h.run(WEB, "--listen", "127.0.0.1:0", *options[:-1], cluster.path("purpose"))
    check(refused.returncode == 78 and "contains no certificate" in refused.stderr, f"{refused}")


@pytest.mark.short
def test_the_same_in_a_terminal():
    with cluster_with_locks() as cluster:
        printed = cluster.lockctl(1, "top", stdin=subprocess.DEVNULL)
        check(printed.returncode == 0 and "locks are granted" in printed.stdout and "backup" in printed.stdout, f"{printed}")

        ours, its = pty.openpty()
        fcntl.ioctl(its, termios.TIOCSWINSZ, struct.pack("HHHH", 30, 110, 0, 0))
        top = subprocess.Popen([h.LOCKCTL, "--socket", cluster.socket(1), "top"], stdin=its, stdout=its, stderr=its,
                               env={**os.environ, "TERM": "xterm"})
        os.close(its)
        shown = b""

        def shows(text):
            nonlocal shown
            while text not in shown:
                shown += os.read(ours, 4096)
            shown = b""

        shows(b"backup")
        os.write(ours, b"/zzz")
        shows(b"No locks.")
        os.write(ours, b"\nq")
        with contextlib.suppress(OSError):
            while os.read(ours, 4096):
                pass
        check(top.wait(timeout=h.DEADLINE) == 0, "q ends it")
        os.close(ours)


@pytest.mark.timed
def test_the_live_page():
    browser.require()
    with cluster_with_locks() as cluster, Web(cluster.socket(1)) as web, browser.Browser() as page:
        for width, dark in ((1440, False), (360, False), (1440, True)):
            page.open(web.address, width=width, dark=dark)
            page.wait_for("return document.querySelectorAll('.lock-table li').length === 2", "two locks")
            page.wait_for("return document.querySelectorAll('.links tbody tr').length === 2", "two links")
            check(HOSTILE in page.text(".lock-table"), "names stay text")
            check(page.overlaps() == [], f"{width}: {page.overlaps()}")
            page.picture(f"live-{width}{'-dark' if dark else ''}")
        check("Locks are being granted" in page.text("h1"), page.text("h1"))

        page.press("/", *"backup")
        page.wait_for("return document.querySelectorAll('.lock-table li').length === 1", "a search")
        page.press("Tab", "Tab")
        page.run("document.activeElement.click()")
        page.wait_for("return document.querySelector('.reasons').innerText.includes('conflicts with')", "who waits for whom")

        cluster.kill(2)
        page.wait_for("return document.querySelector('.members').innerText.includes('absent')", "a member is gone")
        page.wait_for("return document.querySelector('.happenings').innerText.includes('Node 2 left the ring')", "it says so")
        page.wait_for("return document.querySelector('.probation').innerText.includes('Node 2 has been on')", "probation")
        page.wait_for("return /Node 2\\s+down\\s+\\d+ %/.test(document.querySelector('.links').innerText)", "its link is down")
        page.picture("live-probation")
        check(page.overlaps() == [], f"{page.overlaps()}")
        check(web.metric('member_on_probation{member="2"}') == 1, "the metrics show the probation")
        cluster.kill(3)
        page.wait_for("return document.querySelector('h1').innerText === 'This node is not granting locks'", "no quorum")
        page.picture("live-no-quorum")
        check(page.overlaps() == [], f"{page.overlaps()}")
        errors = [error for error in page.errors() if "503" not in error]
        check(errors == [], f"{errors}")
        for node in (2, 3):
            cluster.start(node)
        page.wait_for("return document.querySelector('h1').innerText === 'Locks are being granted'", "all is well again")


@pytest.mark.timed
def test_the_live_page_shows_leases(start_cluster, start_job):
    browser.require()
    cluster = start_cluster(1, LONGEST)
    job = start_job(cluster.socket(1), "backup", "--lease", "10m")
    start_job(cluster.socket(1), "report", "--lease", "450s")
    with Web(cluster.socket(1)) as web, browser.Browser() as page:
        page.open(web.address, width=1000)
        page.wait_for("return /lease 10 min[^]*lease 450 s/.test(document.querySelector('.lock-table').innerText)", "leases")
        assert "revoked" not in page.text(".lock-table")
        revoke_while_it_hangs(cluster, job)
        page.wait_for("return document.querySelector('.lock-table .bad')?.innerText === 'revoked'", "the revocation")
        page.run("document.querySelector('.lock-table summary').click()")
        page.wait_for("return document.querySelector('.reasons').innerText.includes('has been revoked')", "the explanation")
        page.picture("live-revoked")
        assert page.overlaps() == [] and page.errors() == []


# ---- Monitoring ----

MONITORING = os.path.join(h.ROOT, "lockd", "web", "monitoring")
VARIABLES = {"$instance": ".*", "$__rate_interval": "10s"}


@pytest.fixture
def prometheus_installed():
    h.require_programs("prometheus", "promtool")


def documented(language):
    """The first block of this language in the manual's section on Prometheus."""
    with open(os.path.join(h.ROOT, "docs/operate/monitor.md"), encoding="utf-8") as file:
        section = file.read().partition("### Prometheus")[2]
    return re.search(f"```{language}\n(.*?)```", section, re.S)[1]


class Prometheus:
    """It has the configuration from the manual, with other paths and addresses."""

    def __init__(self, folder, targets):
        self.folder = folder
        jobs = documented("yaml").replace("/usr/share/ringlock", MONITORING).replace("/etc/prometheus/ringlock-", folder + "/")
        for number, target in enumerate(targets, 1):
            jobs = jobs.replace(f"192.0.2.{number}:7080", target)
        with open(os.path.join(folder, "prometheus.yml"), "w", encoding="utf-8") as file:
            file.write("global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + jobs)

    def __enter__(self):
        log = os.path.join(self.folder, "log")
        with open(log, "wb") as file:
            self.process = subprocess.Popen(
                ["prometheus", f"--config.file={self.folder}/prometheus.yml", f"--storage.tsdb.path={self.folder}/data",
                 "--web.listen-address=127.0.0.1:0"], stdout=file, stderr=file)
        h.wait_until(lambda: self.find_port() is not None and self.is_ready(), "Prometheus is ready")
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()

    def find_port(self):
        """That of its socket, since it was free to choose."""
        check(self.process.poll() is None, "Prometheus runs")
        inodes = set()
        for number in os.listdir(f"/proc/{self.process.pid}/fd"):
            with contextlib.suppress(OSError):
                inodes.add(os.readlink(f"/proc/{self.process.pid}/fd/{number}"))
        with open("/proc/net/tcp", encoding="ascii") as file:
            for line in list(file)[1:]:
                words = line.split()
                if words[3] == "0A" and f"socket:[{words[9]}]" in inodes:
                    self.address = f"http://127.0.0.1:{int(words[1].split(':')[1], 16)}/api/v1/"
                    return self.address
        return None

    def is_ready(self):
        with contextlib.suppress(urllib.error.HTTPError):
            return self.query("vector(1)") != []
        return False

    def ask(self, what, **arguments):
        with urllib.request.urlopen(f"{self.address}{what}?{urllib.parse.urlencode(arguments)}", timeout=h.DEADLINE) as answer:
            return json.load(answer)["data"]

    def query(self, expression):
        for name, value in VARIABLES.items():
            expression = expression.replace(name, value)
        return self.ask("query", query=expression)["result"]


def expressions():
    with open(os.path.join(MONITORING, "dashboard.json"), encoding="utf-8") as file:
        return [(panel["title"], target["expr"]) for panel in json.load(file)["panels"] for target in panel.get("targets", [])]


@pytest.mark.monitoring
@pytest.mark.usefixtures("prometheus_installed")
def test_rules():
    ended = h.run("promtool", "test", "rules", os.path.join(MONITORING, "alerts_test.yml"))
    check(ended.returncode == 0, f"{ended.stdout}{ended.stderr}")


@pytest.mark.timed
@pytest.mark.monitoring
@pytest.mark.usefixtures("prometheus_installed")
def test_dashboard_and_alert(start_job):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(h.Cluster(3))
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="ringlock-prometheus."))
        with open(f"{folder}/token", "w", encoding="ascii") as file:
            file.write("secret\n")
        webs = [stack.enter_context(Web(cluster.socket(node), "--token-file", f"{folder}/token")) for node in (1, 2, 3)]
        prometheus = stack.enter_context(Prometheus(folder, [web.address.split("/")[2] for web in webs]))
        h.wait_until(lambda: len(prometheus.query("ringlock_up == 1")) == 3, "all three are asked")
        for node in (1, 2, 3):
            check(cluster.lockctl(node, "run", "a", "--", "true").returncode == 0, "a lock")
        for title, expression in expressions():
            h.wait_until(lambda one=expression: prometheus.query(one), f"{title}: {expression}")
        print(f"{len(expressions())} queries of the dashboard have answers")

        def oldest_holder():
            return [float(one["value"][1]) for one in prometheus.query("ringlock_oldest_holder_seconds")]

        start_job(cluster.socket(1), "reports")
        h.wait_until(lambda: cluster.answer(1, "show", "reports")["holders"][0]["age_seconds"] >= 5, "the service ages")
        assert oldest_holder() == [0, 0, 0], "the manual's job ignores it"
        job = start_job(cluster.socket(1), "backup")
        h.wait_until(lambda: min(oldest_holder()) > 0, "the backup counts")
        cluster.kill(2, 3)
        job.ended()

        def firing():
            return {alert["labels"]["alertname"] for alert in prometheus.ask("alerts")["alerts"] if alert["state"] == "firing"}

        h.wait_until(lambda: {"RinglockNoQuorum", "RinglockLocksLost", "RinglockSessionsLost"} <= firing(), "the alerts fire")
        print(f"firing: {' '.join(sorted(firing()))}")
