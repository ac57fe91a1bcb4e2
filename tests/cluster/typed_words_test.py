"""lockctl does what was typed, against real daemons: commands and texts arrive as they are, a full daemon is waited for like a
lock, and a time-out says what was missing. The Tab key completes it in bash, zsh and fish, also where a name of a lock has what
a shell would take for more than text."""

import contextlib
import json
import os
import pty
import select
import signal
import subprocess
import time

import pytest

import client_protocol as wire
import harness as h
from harness import LOCKCTL, ROOT, Background, check, wait_until

SESSIONS_OF_A_USER = 256

# What parsers of command lines like to take for something of their own.
ODD_WORDS = [b"-s", b"--version", b"--help", b"--json", b"[a,b]", b"[[aa]]", b"[]", b"{}", b"%%", b"", b"--",
             b"\xff\xfe", b"a\nb", b"*"]


def test_commands_arrive_as_typed(start_cluster):
    cluster = start_cluster(1)
    command = ["sh", "-c", 'printf "%s|" "$LOCK_MODE" "$@"', "sh"]
    wanted = b"|".join([b"EX", *ODD_WORDS, b""])
    for dashes in ([], ["--"]):
        ended = subprocess.run([LOCKCTL, "--socket", cluster.socket(1), "run", "job", *dashes, *command, *ODD_WORDS],
                               capture_output=True, check=False, timeout=h.DEADLINE)
        check(ended.returncode == 0 and ended.stdout == wanted, f"{dashes}: {ended}")
    shown = cluster.lockctl(1, "run", "job", "--", LOCKCTL, "--version")
    check(shown.stdout.startswith("lockctl "), f"the version of the command: {shown}")
    for name, why in (([], "no NAME"), ([""], "must not be empty")):
        ended = cluster.lockctl(1, "run", *name, "--", "touch", cluster.path("ran"))
        check(ended.returncode == 64 and why in ended.stderr, f"no name: {ended}")
    check(not os.path.exists(cluster.path("ran")), "and nothing was run")


def test_texts_arrive_as_typed(start_cluster):
    cluster = start_cluster(1)
    for name in ("[a,b]", "[]", "{}", "-s", "--"):
        ended = cluster.lockctl(1, "run", f"--name={name}", "--", "sh", "-c", 'printf %s "$LOCK_NAME"')
        check(ended.stdout == name, f"{name}: {ended}")
        shown = json.loads(cluster.lockctl(1, "--json", "show", "--", name).stdout)
        check(shown["name"] == name, shown)
    messages = ["[a,b]", "{}", "", "-m"]
    with subprocess.Popen([LOCKCTL, "--json", "--socket", cluster.socket(1), "evs", "join", "-c", str(len(messages)),
                           "--", "[a,b]"], stdout=subprocess.PIPE, text=True) as joined:
        try:
            check("configuration" in joined.stdout.readline(), "it has joined")
            words = [word for message in messages for word in ("-m", message)]
            wait_until(lambda: cluster.counter(1, "evs_instances") >= 1, "the daemon knows the member")
            sent = cluster.lockctl(1, "evs", "send", "[a,b]", *words)
            check(sent.returncode == 0, sent)
            got = [json.loads(line) for line in joined.stdout]
        finally:
            joined.kill()
    check([event["message"] for event in got if "message" in event] == messages, got)


@contextlib.contextmanager
def full(cluster):
    """This user has as many sessions at node 1 as a user may; the list of them."""
    sessions = []
    try:
        while len(sessions) < SESSIONS_OF_A_USER:
            sessions.append(wire.session(cluster, 1))
        yield sessions
    finally:
        for session in sessions:
            session.socket.close()


def stays_alive(sessions, until):
    """The daemon ends sessions that say nothing."""
    end = time.monotonic() + h.DEADLINE
    while not until():
        check(time.monotonic() < end, "deadline")
        for session in sessions:
            session.send(wire.frame(wire.KEEPALIVE, bytes(8) + wire.STAMP))
        time.sleep(0.05)


@pytest.mark.timed
def test_a_full_daemon_is_waited_for(start_cluster):
    cluster = start_cluster(1)
    with full(cluster) as sessions:
        for arguments in (["run", "job", "-n", "--", "true"], ["run", "job", "--wait", "0", "--", "true"],
                          ["run", "job", "--wait", "200ms", "--", "true"]):
            ended = cluster.lockctl(1, *arguments)
            check(ended.returncode == 69 and "256 sessions" in ended.stderr and f"user {os.getuid()}" in ended.stderr,
                  f"it names the limit, and whose it is: {ended}")
        for wait in ([], ["--wait", "1h"]):
            terminal, end = pty.openpty()
            with subprocess.Popen([LOCKCTL, "--socket", cluster.socket(1), "run", "job", *wait, "--", "echo", "ran"],
                                  stdout=subprocess.PIPE, stderr=end, text=True) as waiting:
                try:
                    os.close(end)
                    os.set_blocking(terminal, False)
                    said = bytearray()

                    def speaks(terminal=terminal, said=said):
                        with contextlib.suppress(BlockingIOError):
                            said.extend(os.read(terminal, 4096))
                        return b"256 sessions" in said

                    stays_alive(sessions, speaks)
                    check(waiting.poll() is None, "it waits")
                    sessions.pop().socket.close()
                    stays_alive(sessions, lambda waiting=waiting: waiting.poll() is not None)
                    check(waiting.returncode == 0 and waiting.stdout.read() == "ran\n", "it got room, and the lock")
                finally:
                    waiting.kill()
                    os.close(terminal)
            sessions.append(wire.session(cluster, 1))


@pytest.mark.timed
def test_a_time_out_without_a_quorum_says_so(cluster):
    cluster.kill(2, 3)
    # From the first moment on, when the daemon itself does not know it yet.
    for wait in ("300ms", "1s", "3s", "0"):
        for command in (["run", "job", "--wait", wait, "--", "true"], ["lock", "job", "--wait", wait]):
            ended = cluster.lockctl(1, *command)
            check(ended.returncode == 69 and "quorum" in ended.stderr, f"{command}: {ended}")


# ---- The Tab key ----

FILES = os.path.join(ROOT, "tools", "lockctl")
BASH_COMPLETION = "/usr/share/bash-completion/bash_completion"

# The command, and what makes it a shell with our completion.
SHELLS = {
    "bash": (["bash", "--norc", "--noprofile", "-i"],
             f"[ -e {BASH_COMPLETION} ] && . {BASH_COMPLETION}; . {FILES}/completion.bash"),
    "zsh": (["zsh", "-f", "-i"], "fpath=($HOME $fpath); autoload -U compinit; compinit -u -D"),
    "fish": (["fish", "--no-config", "-i"], f"source {FILES}/completion.fish"),
}

# Shows the words that the shell has made of a line, and passes on what a completion asks.
STAND_IN = """#!/bin/sh
[ "$1" = {question} ] && exec {program} "$@"
printf '%s\\0' "$@" >"$HOME/unfinished"
mv "$HOME/unfinished" "$HOME/typed"
"""


def hostile(cluster):
    """A name that creates a file if a shell takes any part of it for a command."""
    touch = f"touch {cluster.path('harm')}"
    return f"odd $({touch}) `{touch}`; {touch} & 'a' \"b\" \\ $HOME * ~ #{{x,y}} |>< ! \u20ac"


@contextlib.contextmanager
def held(cluster, names):
    """Locks of these names, whatever lockctl thinks of them."""
    background = Background()
    with wire.session(cluster, 1) as connection:

        def keep():
            while not background.over.wait(0.2):
                connection.send(wire.frame(wire.KEEPALIVE, bytes(8) + wire.STAMP))

        background.add(keep)
        with background:
            for first in range(0, len(names), 100):
                some = names[first:first + 100]
                connection.send(b"".join(wire.acquire(at, name.encode(), first) for at, name in enumerate(some, first + 1)))
                for name in some:
                    check(connection.read_reply()[1] == wire.GRANTED, f"{name} is held")
            yield


class Shell:
    """An interactive shell, in which lockctl only shows its arguments."""

    def __init__(self, cluster, name):
        self.home = cluster.path(name)
        os.mkdir(self.home)
        os.symlink(os.path.join(FILES, "completion.zsh"), os.path.join(self.home, "_lockctl"))
        for program, text in (("lockctl", STAND_IN.format(question="complete", program=LOCKCTL)),
                              ("lockd", STAND_IN.format(question="--help", program=h.LOCKD)),
                              ("only-this-one", "#!/bin/sh\n")):
            with open(os.path.join(self.home, program), "w", encoding="ascii") as file:
                file.write(text)
            os.chmod(file.name, 0o755)
        command, self.setup = SHELLS[name]
        path = f"{self.home}:{os.environ['PATH']}"
        environment = {**os.environ, "HOME": self.home, "PATH": path, "LOCKD_SOCKET": cluster.socket(1), "TERM": "xterm",
                       "LC_ALL": "C.UTF-8", "XDG_CONFIG_HOME": self.home, "XDG_DATA_HOME": self.home}
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.chdir(self.home)
            os.execvpe(command[0], command, environment)
        self.said = b""

    def __enter__(self):
        self.arguments(self.setup + "; lockctl ready", ["ready"])
        return self

    def __exit__(self, *_):
        os.kill(self.pid, signal.SIGKILL)
        os.close(self.terminal)
        os.waitpid(self.pid, 0)

    def arguments(self, keys, wanted):
        """Types these keys and a return, and checks what lockctl gets."""
        os.write(self.terminal, keys.encode() + b"\r")
        typed = os.path.join(self.home, "typed")
        end = time.monotonic() + h.DEADLINE
        while not os.path.exists(typed):
            check(time.monotonic() < end, f"deadline: {keys!r}: {self.said[-2000:]!r}")
            if select.select([self.terminal], [], [], 0.02)[0]:
                self.said += os.read(self.terminal, 65536)
        with open(typed, encoding="utf-8") as file:
            got = file.read().split("\0")[:-1]
        os.remove(typed)
        check(got == wanted, f"{keys!r} became {got}, not {wanted}")


@pytest.mark.completion
@pytest.mark.parametrize("shell", SHELLS)
def test_names_stay_text_in_every_shell(start_cluster, shell):
    h.require_programs(shell)
    cluster = start_cluster(1)
    name = hostile(cluster)
    with held(cluster, [name, "jobs:one", "--json", "tab\tbed", "line\nbroken"]):
        with Shell(cluster, shell) as person:
            person.arguments("lockctl show odd\t", ["show", name])
            person.arguments("lockctl show 'odd \t", ["show", name])
            person.arguments("lockctl run --name=odd\t", ["run", f"--name={name}"])
            person.arguments("lockctl show jobs:\t", ["show", "jobs:one"])
            person.arguments("lockctl show --j\t", ["show", "--json"])  # The option, not the lock.
            person.arguments("lockctl sta\t--ri\t", ["status", "--ring"])
            person.arguments("lockctl run x -- only-th\t", ["run", "x", "--", "only-this-one"])
            person.arguments("lockctl keygen ./only-th\t", ["keygen", "./only-this-one"])
    check(not os.path.exists(cluster.path("harm")), "no name was executed")


@pytest.mark.completion
@pytest.mark.parametrize("shell", ["bash", "zsh"])
def test_the_options_of_lockd_are_completed(start_cluster, shell):
    h.require_programs(shell)
    if shell == "bash":
        h.require_files(BASH_COMPLETION)
    with Shell(start_cluster(), shell) as person:
        person.arguments("lockd --check\t./only-th\t", ["--check-config", "./only-this-one"])


def offered(cluster, *words):
    """The words that `lockctl complete` answers, with their help."""
    ended = h.run(LOCKCTL, "complete", "--", "--socket", cluster.socket(1), *words)
    check(ended.returncode == 0 and ended.stderr == "", f"{words}: {ended}")
    return dict(line.split("\t") for line in ended.stdout.splitlines()[1:])


@pytest.mark.completion
def test_names_come_from_the_cluster(start_cluster):
    cluster = start_cluster(1)
    with held(cluster, ["jobs/1", "jobs/2", "other"]):
        for waiting, where, there in ((["barrier", "start", "--parties", "2"], ["barrier"], {"start": "1 arrived, 1 missing"}),
                                      (["evs", "join", "chat", "news"], ["evs", "send", "-m", "a"], {"chat": "", "news": ""})):
            command = [LOCKCTL, "--socket", cluster.socket(1), *waiting]
            with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
                try:
                    wait_until(lambda: offered(cluster, *where, "") == there, f"{there} is offered")
                finally:
                    process.kill()
        check(offered_at_last(cluster, "show", "jo") == ["jobs/1", "jobs/2"], "locks that begin so")
        wait_until(lambda: "EX on node 1" in offered(cluster, "unlock", "o").get("other", ""), "and who has them")
        check(not offered(cluster, "show", "--lockspace", "elsewhere", ""), "of the lockspace that is meant")
        check(offered_at_last(cluster, "show", "--lockspace", "") == ["default"], "lockspaces")
        check(offered_at_last(cluster, "members", "remove", "") == ["1"], "members")


def offered_at_last(cluster, *words):
    """A busy daemon may answer too late for a shell, which does not wait."""
    found = []

    def some():
        found[:] = offered(cluster, *words)
        return found

    wait_until(some, f"something is offered behind {words}")
    return found


@pytest.mark.completion
def test_all_names_have_what_is_completed_in_common(start_cluster):
    """Only some of many names are offered. A shell adds what these have in common to what was typed."""
    cluster = start_cluster(1)
    names = [f"job/{number:05}" for number in range(10001)]
    with held(cluster, names[:400]):
        some = offered_at_last(cluster, "show", "")
        check(len(some) < 400 and some[-1] == names[399], f"the last one too: {some[-3:]}")
    with held(cluster, names):
        some = offered_at_last(cluster, "show", "job")
        check(len(some) < 400 and "job" in some, f"what was typed, as not all were looked at: {some[-3:]}")


@pytest.mark.timed
@pytest.mark.completion
def test_no_shell_waits_for_a_daemon(start_cluster):
    cluster = start_cluster(1)
    os.kill(cluster.pid(1), signal.SIGSTOP)
    try:
        check(not offered(cluster, "show", ""), "one that is silent")
    finally:
        os.kill(cluster.pid(1), signal.SIGCONT)
    ended = h.run(LOCKCTL, "complete", "--", "--socket", cluster.path("nothing"), "show", "")
    check((ended.returncode, ended.stdout, ended.stderr) == (0, "words\n", ""), f"none at all: {ended}")
