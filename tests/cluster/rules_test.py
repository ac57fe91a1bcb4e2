"""Who may do what: rules of a real cluster, and two users who meet them at locks, barriers, groups and questions."""

import json
import os
import subprocess
import sys

import pytest

import harness as h
from harness import check, wait_until

NODES = (1, 2, 3)
ALICE, BOB = 12345, 12346  # Nobody on this machine. Both may use the socket by its group.
PACKAGE = os.path.join(h.ROOT, "liblock", "python")
REFUSED, NOT_PERMITTED = 75, 77


def become(user):
    return ["setpriv", "--reuid", str(user), "--regid", "0", "--clear-groups"]


class RulesCluster(h.Cluster):
    """A cluster whose sockets other users reach."""

    def ask_as(self, user, node, *words):
        return h.run(*become(user), h.LOCKCTL, "--socket", self.socket(node), *words)

    def may(self, user, node, *words):
        ended = self.ask_as(user, node, *words)
        check(ended.returncode == 0, f"user {user} may: {ended}")
        return ended.stdout

    def may_not(self, user, node, rule, *words):
        """The refusal names the rule."""
        ended = self.ask_as(user, node, *words)
        check(ended.returncode == NOT_PERMITTED and rule in ended.stderr, f"user {user} may not, by {rule!r}: {ended}")

    def change(self, *words, node=1):
        ended = self.lockctl(node, "rules", *words, "--wait", f"{h.DEADLINE - 20}s")
        check(ended.returncode == 0, f"rules {words}: {ended}")
        wait_until(lambda: all(self.rules(other) == self.rules(node) for other in NODES), "all nodes have the rules")
        return ended.stdout

    def rules(self, node):
        ended = self.lockctl(node, "--json", "rules")
        check(ended.returncode == 0, f"{ended}")
        return json.loads(ended.stdout)["rules"]


@pytest.fixture
def site(start_cluster):
    h.require_root("to be two other users")
    made = start_cluster(len(NODES), kind=RulesCluster)
    made.open_to_users()
    return made


def test_the_log_says_who_changed_a_rule_and_whose_request_was_denied(site):
    site.change("add", "deny", f"user:{ALICE}", "lock", "web/*", node=2)
    for node in NODES:
        site.await_log(node, "members and rules in effect", "rule 1 was added by root on node 2")
    site.may_not(ALICE, 3, "rule 1", "run", "web/a", "--", "true")
    site.await_log(3, "request denied", f"uid={ALICE}", "web/a")


@pytest.mark.short
def test_people_change_rules(site):
    check("no rules" in site.lockctl(1, "rules").stdout, "at first there are none")
    tried = site.lockctl(1, "rules", "add", "deny", "everyone", "lock", "*", "--dry-run")
    check(tried.returncode == 0 and tried.stdout.startswith("possible") and not site.rules(1), f"only tried: {tried}")
    site.change("add", "deny", f"user:{ALICE}", "lock", "web/*")
    site.change("add", "allow", "group:root", "read", "a b", "--lockspace", "other", "--at", "1", node=2)
    check(site.rules(3) == [
        {"rule": 1, "effect": "allow", "who": "group:0", "what": "read", "name": "a b", "lockspace": "other"},
        {"rule": 2, "effect": "deny", "who": f"user:{ALICE}", "what": "lock", "name": "web/*", "lockspace": None}],
        site.rules(3))
    shown = site.may(ALICE, 3, "rules").splitlines()
    check(len(shown) == 3 and shown[2].split()[:5] == ["2", "deny", f"user:{ALICE}", "lock", "web/*"], shown)
    for words, why in ((("remove", "3"), "there are 2 rules"), (("remove", "1", "--from", "1"), "changed since version 1")):
        ended = site.lockctl(1, "rules", *words)
        check(ended.returncode == REFUSED and why in ended.stderr, f"{why}: {ended}")
    ended = site.ask_as(ALICE, 1, "rules", "remove", "2")
    check(ended.returncode == REFUSED and "only root" in ended.stderr, f"{ended}")
    check("rule 1 was removed by root on node 1" in site.change("remove", "1") + site.lockctl(1, "members").stdout, "told")
    check([rule["who"] for rule in site.rules(2)] == [f"user:{ALICE}"], "the other rule stays")


def test_a_user_without_the_right_gets_the_documented_exit_code_and_is_advised_to_use_sudo(site):
    commands = dict.fromkeys(("format hold", "rules add deny everyone lock a", "raise-tokens", "lockspace retain a",
                              "members remove 3", "agents ban a", "keys --rotate"), REFUSED)
    for command, code in (commands | {"revoke a --token 1": NOT_PERMITTED}).items():
        ended = site.ask_as(ALICE, 1, *command.split())
        assert ended.returncode == code and "sudo" in ended.stderr and "again" not in ended.stderr, ended


@pytest.mark.timed
def test_rules_hold_for_all_that_has_a_name(site):
    site.change("add", "deny", f"user:{ALICE}", "everything", "web/*")
    rule = f"rule 1 denies it: deny user:{ALICE} everything web/*"
    for node in NODES:
        site.may_not(ALICE, node, rule, "run", "web/a", "--", "true")
        site.may(ALICE, node, "run", "we", "--", "true")
        site.may(BOB, node, "run", "web/a", "--", "true")
    site.may_not(ALICE, 1, rule, "barrier", "web/a", "-p", "1")
    site.may(BOB, 1, "barrier", "web/a", "-p", "1")
    site.may_not(ALICE, 1, rule, "evs", "send", "web/a", "-m", "hello")
    site.may_not(ALICE, 1, rule, "evs", "join", "web/a")
    site.may(BOB, 1, "evs", "send", "web/a", "-m", "hello")
    with h.holder(site, 1, "web/a"), h.holder(site, 1, "job"):
        for node in NODES:
            wait_until(lambda n=node: "web/a" in site.may(BOB, n, "ls"), "the lock is in the table")
            wait_until(lambda n=node: "job" in site.may(ALICE, n, "ls"), "the other one too")
            check("web/a" not in site.may(ALICE, node, "ls"), "the name is left out")
            site.may_not(ALICE, node, rule, "show", "web/a")
            site.may_not(ALICE, node, rule, "why", "web/a")
            site.may(ALICE, node, "show", "job")
    check(site.counter(1, "requests_denied") > 0, "refusals are counted")


def test_a_rule_comes_while_a_program_works(site):
    """What it holds it keeps. What it uses again and again, so that its daemon lends it, it does not get again."""
    lines = ("import ringlock, sys", "client = ringlock.Client(sys.argv[1])", "kept = client.lock('kept').acquire()",
             "turns = 0",
             "while True:",
             "    try:",
             "        with client.lock('job'): turns += 1",
             "    except ringlock.LockError as error:",
             "        told = str(error)",
             "        break",
             "    if turns == 2000: print('works', flush=True)",
             "print(kept.is_held(), told, flush=True)")
    environment = {**os.environ, "PYTHONPATH": PACKAGE, "PYTHONDONTWRITEBYTECODE": "1",
                   "RINGLOCK_LIBRARY": os.path.join(h.BUILD, "liblock", "liblock.so")}
    program = subprocess.Popen([*become(ALICE), sys.executable, "-c", "\n".join(lines), site.socket(1)], env=environment,
                               stdout=subprocess.PIPE, text=True)
    try:
        check(program.stdout.readline() == "works\n", "the program works")
        site.change("add", "deny", f"user:{ALICE}", "lock", "*", node=2)
        told, _ = program.communicate(timeout=h.DEADLINE)
        check(told.startswith("True ") and f"rule 1 denies it: deny user:{ALICE} lock *" in told, told)
    finally:
        program.kill()
        program.wait()
