"""A cluster with an agent and three web servers, and the faults that can hit the holder of a lock there."""

import contextlib
import http.server
import signal
import threading
from pathlib import Path

import harness as h
from agent_site import AgentSite

LEASE_MS = 3000
MARGIN_MS = 800
SESSION_MS = 4000  # It exceeds the node's lease, so that a test notices if the cluster waits for the wrong one.
TIMING = {"timing": {"lease_ms": LEASE_MS, "lease_margin_ms": MARGIN_MS, "lease_max_ms": SESSION_MS}}
NEW_CLUSTER = {"timing": {"lease_max_ms": 15_000}}  # This is what `lockctl setup` writes.
STEADY = h.merged(NEW_CLUSTER, {"timing": {"lease_ms": 6000}})  # Even on a busy machine, it leaves time to repeat a renewal.
UNKNOWN_PATH = 404, b'{"error":"not_found","message":"this path does not exist"}'  # An older server answers this.
FAULTS = [f"{what} {whom}" for whom in ("web", "outside web", "agent", "node") for what in ("kill", "freeze")]


def revoke(cluster, name, *options):
    token = cluster.answer(1, "show", name)["holders"][0]["token"]
    cluster.answer(1, "revoke", name, "--token", str(token), "--wait", "0", *options)


def set_token(web, token):
    """Replaces the callers of a server with alice and this token."""
    Path(web.callers).write_text(f"alice {token}\n")
    web.process.send_signal(signal.SIGHUP)
    headers = {"Authorization": f"Bearer {token}"}
    h.wait_until(lambda: web.send("GET", "/v1/leader?name=e", headers=headers).raw.status == 200, "the callers are reloaded")


def start_refuser(stack, status, body):
    """Starts a server that gives one response to all requests, and returns its URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def refuse(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(status)
            self.send_header("Content-Type", "application/json" if body.startswith(b"{") else "text/html")
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

        do_GET = do_POST = do_PUT = do_DELETE = refuse

    server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever, args=[0.05]).start()
    stack.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


class WebSite(AgentSite):
    def __init__(self, settings=TIMING):
        h.Cluster.__init__(self, settings=settings)

    def serve(self, start_web, stack):
        self.answer(1, "rules", "add", "allow", "agent:db7", "administer", "caller:*")
        self.agent_process = self.start_agent()
        stack.callback(lambda: self.agent_process.end())
        h.wait_until(self.where, "the agent is linked")
        # On the cluster's own address, nobody else takes the port of a server that is down.
        self.web, self.safe_web, self.outside_web = (start_web(self, socket=socket, host=self.endpoint(1)[0])
                                                     for socket in (self.socket(1), self.socket(2), self.outside))
        return self

    def web_hit_by(self, fault):
        return self.outside_web if "outside" in fault or "agent" in fault else self.web

    @contextlib.contextmanager
    def fault(self, fault):
        what, *_, whom = fault.split()
        process = {"web": self.web_hit_by(fault).process, "agent": self.agent_process, "node": self.daemons[1]}[whom]
        if what == "freeze":
            process.send_signal(signal.SIGSTOP)
        else:
            process.stop(signal.SIGKILL if what == "kill" else signal.SIGTERM)
        yield
        if what == "freeze":
            process.send_signal(signal.SIGCONT)
        elif whom == "web":
            self.web_hit_by(fault).start()
        elif whom == "agent":
            self.agent_process = self.start_agent()
        else:
            self.start(1)
