"""Whose a lock of `lockctl lock` is: of scripts and their parallel workers, of shells that a person types into, and behind
programs that only run it. And where it is found again: in other logins of its user, in containers, without /proc, and although
other users are in the way. With each shell, against real daemons."""

import os
import select
import shutil
import signal
import subprocess

import pytest

import harness as h
from harness import LOCKCTL, check, wait_until
from harness.kernels import old_kernel
from lockctl_users import SHELLS, ScriptCluster, TypedShell, fails, succeeds

NOBODY = 65534

# The ways in which a script lets something work beside it. %s is the work.
BACKGROUNDS = ["( %s ) &", "{ %s; } &", "w() { %s; }; w &", "{ %s; } | cat &", "( %s ) < /etc/passwd &"]


@pytest.fixture(params=SHELLS)
def shell(request):
    h.require_programs(SHELLS[request.param][0])
    return request.param


def test_a_lock_holds_for_the_whole_script(start_cluster, shell):
    cluster = start_cluster(1, kind=ScriptCluster)
    for call in ("token=$(lockctl lock jobs --wait 10s) || exit", "f() { lockctl lock jobs; :; }; token=$(f) || exit",
                 "(lockctl lock jobs > /dev/null; :); token=$(lockctl held jobs)",
                 "token=$(timeout 60 lockctl lock jobs) || exit"):
        for back in ("lockctl unlock jobs", "(lockctl unlock jobs; :)", "{ lockctl unlock jobs; :; } & wait"):
            script = f"{call}; : $(true); test \"$token\" = \"$(lockctl held jobs)\" || exit 1; {back}; lockctl held jobs"
            ended = cluster.sh(script, SHELLS[shell])
            check(ended.returncode == 79 and "does not hold" in ended.stderr, f"{script}: {ended}")


def workers(count, work):
    """A script that has so many work side by side, in each of the ways."""
    for background in BACKGROUNDS:
        yield background, "\n".join(background % work.replace("$i", str(i)) for i in range(count)) + "\nwait"


def test_parallel_workers_wait_for_each_other(start_cluster, shell):
    # Two at work would meet at the folder.
    work = ("token=$(lockctl lock q --wait 60s) || exit; mkdir $D/at_work && rmdir $D/at_work && "
            "test \"$token\" = \"$(lockctl held q)\" && echo done >> $D/done; lockctl unlock q")
    cluster = start_cluster(1, kind=ScriptCluster)
    done = cluster.path("done")
    for background, script in workers(4, work):
        for before in ("", "trap '' INT QUIT\n"):
            if before and ("|" in background or "<" in background or shell == "zsh"):
                continue  # See a_refused_worker_gives_nothing_back().
            ended = cluster.sh(f"{before}D={cluster.folder}\n{script}", SHELLS[shell])
            with open(done, encoding="ascii") as file:
                check(file.read() == 4 * "done\n", f"{before}{background}: {ended}")
            os.unlink(done)


def test_a_hundred_workers_wait_for_each_other(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    script = ("for i in $(seq 100); do ( lockctl lock q --wait 110s > /dev/null || exit; echo $i; lockctl unlock q ) & done\n"
              "wait")
    ended = cluster.sh(script, "bash")
    check(len(succeeds(ended).split()) == 100 and ended.stderr == "", ended)


def test_a_refused_worker_gives_nothing_back(start_cluster, shell):
    # The refused one is over, trap included, while the other one still works.
    refused = "trap 'lockctl unlock q; lockctl convert q -m NL' EXIT; lockctl lock q -n; exit"
    cluster = start_cluster(1, kind=ScriptCluster)
    for background in BACKGROUNDS:
        if "w()" in background:
            continue  # The trap of a function is its shell's.
        beside = background % refused
        for others in ("( lockctl lock q; touch $D/held; until test -e $D/over; do sleep 0.1; done; lockctl held q ) &\n"
                       "until test -e $D/held; do sleep 0.1; done\n"
                       f"{beside}\nwait $!\ntouch $D/over; wait",
                       # The shell itself has it, from before or from after the worker began.
                       f"lockctl lock q\n{beside}\nwait $!\nlockctl held q",
                       background % f"until test -e $D/held; do sleep 0.1; done; {refused}" +
                       "\nw=$!; lockctl lock q; touch $D/held; wait $w; lockctl held q"):
            for before in ("", "trap '' INT QUIT\n", "export LOCKCTL_SESSION=all\n"):
                ended = cluster.sh(f"{before}D=$(mktemp -d {cluster.folder}/XXXXXX)\n{others}", SHELLS[shell])
                tokens = ended.stdout.split()
                check(len(tokens) == 2 and tokens[0] == tokens[1], f"{before}{others}: {ended}")


def test_a_subshell_that_its_shell_waits_for_may_ask_twice(start_cluster, shell):
    cluster = start_cluster(1, kind=ScriptCluster)
    ended = cluster.sh("lockctl lock q; (lockctl lock q; lockctl unlock q; :); lockctl lock q && :", SHELLS[shell])
    check(ended.returncode == 0 and ended.stderr.count("already") == 1, f"{ended}")


def test_the_advice_for_a_refused_worker_works(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    worker = "( %slockctl lock q --wait 60s > /dev/null && echo had it; lockctl unlock q ) &"
    ended = cluster.sh(f"lockctl lock q > /dev/null\n{worker % ''}\nwait $!")
    check(ended.stdout == "" and "give the subshell its own LOCKCTL_SESSION" in ended.stderr, ended)
    ended = cluster.sh(f"lockctl lock q > /dev/null\n{worker % 'LOCKCTL_SESSION=one; export LOCKCTL_SESSION; '}\n"
                       "lockctl unlock q; wait $!")
    check(ended.stdout == "had it\n" and ended.stderr == "", ended)


def test_the_lock_of_a_killed_worker_is_free_at_once(start_cluster, shell):
    cluster = start_cluster(1, kind=ScriptCluster)
    for session in ("", "LOCKCTL_SESSION=one; export LOCKCTL_SESSION; "):
        for background in BACKGROUNDS:
            work = f"{session}lockctl lock q > /dev/null; sh -c 'echo $PPID' > $D/pid; sleep 100"
            # The script goes on until its standard input ends. (Its copies have that, too: so it waits for a file.)
            script = f"D={cluster.folder}\n{background % work}\nuntil test -e $D/over; do sleep 0.1; done"
            with subprocess.Popen([*SHELLS[shell], "-c", script], env=cluster.user_environment(1),
                                  start_new_session=True) as process:
                try:
                    pid = cluster.path("pid")
                    wait_until(lambda: os.path.exists(pid) and h.run("cat", pid).stdout.endswith("\n"), "it works")
                    with open(pid, encoding="ascii") as file:
                        os.kill(int(file.read()), signal.SIGKILL)
                    cluster.wait_for_free("q")
                    check(process.poll() is None, f"{background}: the script runs on")
                finally:
                    os.killpg(process.pid, signal.SIGKILL)
            os.unlink(pid)


def test_a_typed_lock_holds_until_its_shell_ends(start_cluster, shell):
    cluster = start_cluster(1, kind=ScriptCluster)
    with TypedShell(cluster, shell) as terminal:
        terminal.type("lockctl lock jobs")
        terminal.type("token=$(lockctl held jobs) && (lockctl held jobs; :) && sh -c 'exit 0'")
        # A job in the background is a worker, and one in the foreground is part of the shell.
        terminal.type("(lockctl lock other --wait 10s; :)")
        check("over 0" in terminal.type("lockctl held other"), f"{terminal.said}")
        terminal.type("(lockctl lock third; :) & wait $!")
        check("over 79" in terminal.type("lockctl held third"), f"{terminal.said}")
        check(not cluster.is_free("jobs"), "held")
    cluster.wait_for_free("jobs")
    cluster.wait_for_free("other")


@pytest.mark.parametrize("sudo", [False, True], ids=["same_user", "sudo"])
def test_behind_a_program_that_only_runs_it(start_cluster, shell, sudo):
    wrapped = ["timeout 60 lockctl lock w", "sh -c 'lockctl lock w'", "bash -c 'lockctl lock w'", "env A=1 lockctl lock w",
               "nice lockctl lock w", "echo w | xargs lockctl lock", "echo w | xargs -I% sh -c 'lockctl lock %'",
               "timeout 60 nice sh -c 'A=1 lockctl lock w'", "lockctl lock w | cat",
               "find / -maxdepth 0 -exec lockctl lock w \\;"]
    if sudo:
        h.require_programs("sudo")
        if h.run("sudo", "-n", "LOCKD_SOCKET=", "true").returncode != 0:
            pytest.skip("this user cannot use sudo without a password; run the test as root")
        wrapped = ["sudo -n LOCKD_SOCKET=$LOCKD_SOCKET $(command -v lockctl) lock w"]
    cluster = start_cluster(1, kind=ScriptCluster)
    for line in wrapped:
        give_back = "sudo -n LOCKD_SOCKET=$LOCKD_SOCKET $(command -v lockctl)" if "sudo" in line else "lockctl"
        # What it is behind has ended when the token has arrived.
        ended = cluster.sh(f"token=$({line}); lockctl show w; {give_back} unlock w; lockctl show w", SHELLS[shell])
        check(ended.returncode == 0 and "holds" in ended.stdout and ended.stdout.endswith("w is free.\n"),
              f"{line}: {ended}")
    cluster.wait_for_free("w")


def test_a_program_or_a_makefile_holds_it_until_it_ends(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    with open(cluster.path("Makefile"), "w", encoding="ascii") as file:
        file.write("all:\n\tlockctl lock w\n\tlockctl held w && echo the line has it\n\tlockctl unlock w && lockctl lock w\n")
    ended = h.run("make", "-C", cluster.folder, env=cluster.user_environment(1))
    check("the line has it" in succeeds(ended), ended)
    cluster.wait_for_free("w")
    program = ("import subprocess\n"
               "def run(*words, **more): return subprocess.run(words, **more).returncode\n"
               "assert run('lockctl', 'lock', 'w') == 0 and run('lockctl', 'held', 'w') == 0\n"
               "assert run('lockctl held w', shell=True) == 0 and run('timeout', '60', 'lockctl', 'unlock', 'w') == 0\n"
               # Processes that it forks are workers, each with locks of its own.
               "import multiprocessing\n"
               "def work(i): return run('lockctl', 'lock', 'w', '--wait', '60s') or run('lockctl', 'unlock', 'w')\n"
               "with multiprocessing.get_context('fork').Pool(4) as pool: assert pool.map(work, range(8)) == 8 * [0]\n")
    succeeds(h.run("python3", "-c", program, env=cluster.user_environment(1)))


def test_what_nobody_can_hold_is_refused(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    # Its parent ends, and only then lockctl begins; in the second case in a session of its own.
    for session in ("", "os.setsid()\n"):
        program = ("import os, time\nparent = os.getpid()\nif os.fork(): os._exit(0)\n"
                   f"while os.getppid() == parent: time.sleep(0.01)\n{session}"
                   "os.execvp('lockctl', ['lockctl', 'lock', 'w'])\n")
        ended = h.run("python3", "-c", program, env=cluster.user_environment(1), start_new_session=True)
        check("--follow PID" in ended.stderr and "--detach" in ended.stderr and ended.stdout == "", ended)
        check(cluster.is_free("w"), "it is not held")


# ---- Other logins ----

def without(cluster, *names):
    """The environment of a login that has no such variables."""
    return {name: value for name, value in cluster.user_environment(1).items() if name not in names}


@pytest.mark.logins
def test_a_detached_lock_is_found_from_every_login(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    logins = [cluster.user_environment(1), without(cluster, "XDG_RUNTIME_DIR"),
              {**cluster.user_environment(1), "XDG_RUNTIME_DIR": cluster.folder}]
    for taken in logins:
        for asked in logins:
            token = succeeds(h.run("sh", "-c", "lockctl lock jobs --detach; :", env={**taken, "LOCKCTL_SESSION": "night"}))
            check(succeeds(h.run("lockctl", "held", "jobs", env={**asked, "LOCKCTL_SESSION": "night"})) == token, "found")
            # Whoever has no part in it has to say that he means it.
            refused = h.run("sh", "-c", "lockctl unlock jobs; exit $?", env=asked)
            fails(refused, 79, "--detached")
            check(succeeds(h.run("sh", "-c", "lockctl held jobs --detached; :", env=asked)) == token, "found")
            succeeds(h.run("sh", "-c", "lockctl unlock jobs --detached", env=asked))
            check(cluster.is_free("jobs"), "given back")
    # The folder of a login may vanish with its end.
    runtime = cluster.path("runtime")
    os.mkdir(runtime, 0o700)
    first = {**cluster.user_environment(1), "XDG_RUNTIME_DIR": runtime}
    succeeds(h.run("sh", "-c", "lockctl lock jobs --detach; :", env=first))
    shutil.rmtree(runtime)
    succeeds(h.run("sh", "-c", "lockctl unlock jobs --detached", env=first))


@pytest.mark.logins
def test_a_detached_lock_is_released_at_a_terminal_without_the_option(start_cluster, shell):
    cluster = start_cluster(1, kind=ScriptCluster)
    succeeds(h.run("sh", "-c", "lockctl lock jobs --detach; :", env=without(cluster, "XDG_RUNTIME_DIR")))
    with TypedShell(cluster, shell) as terminal:
        terminal.type("lockctl unlock jobs")
    check(cluster.is_free("jobs"), "given back")


@pytest.mark.logins
def test_the_keeper_of_an_older_version_is_found(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    # It has its socket in the runtime folder of its login, and no record beside it.
    token = succeeds(cluster.of("a", 1, "lock", "jobs"))
    [lock_file] = cluster.keepers()
    folder = os.path.join(cluster.parent, "lockctl")
    os.mkdir(folder, 0o700)
    for path in (lock_file, lock_file.removesuffix(".lock")):
        os.rename(path, os.path.join(folder, os.path.basename(path)))
    os.truncate(os.path.join(folder, os.path.basename(lock_file)), 0)
    check(succeeds(cluster.of("a", 1, "held", "jobs")) == token, "found")
    fails(cluster.of("a", 1, "lock", "jobs"), 64, "already")
    # A refused one is not noted: the version before did not say who had taken it.
    succeeds(cluster.sh("(LOCKCTL_SESSION=a; export LOCKCTL_SESSION; lockctl lock jobs; lockctl unlock jobs) & wait $!"))
    check(cluster.is_free("jobs"), "given back")


@pytest.fixture
def containers():
    if h.run("unshare", "--mount", "--pid", "--fork", "true").returncode != 0:
        pytest.skip("this user cannot create mount and PID namespaces")


def in_namespaces(cluster, script, *flags):
    """Runs a script as root of a machine in the machine."""
    return h.run("unshare", "--mount", *flags, "sh", "-c", script, env=cluster.user_environment(1))


@pytest.mark.logins
@pytest.mark.usefixtures("containers")
def test_in_a_container(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    process = ("--pid", "--fork", "--mount-proc")
    work = "token=$(lockctl lock jobs) && test $(lockctl held jobs) = $token && lockctl show jobs | grep -c holds"
    # Its shell is process 1, and the lock ends with it.
    ended = in_namespaces(cluster, f"{work}; (lockctl unlock jobs; :); lockctl lock jobs; :", *process)
    check(ended.returncode == 0 and ended.stdout.startswith("1\n") and ended.stderr == "", ended)
    cluster.wait_for_free("jobs")
    # Process 1 is lockctl itself, or a program that only runs it: the container is over with it.
    for command in (["lockctl", "lock", "jobs"], ["timeout", "60", "lockctl", "lock", "jobs"]):
        fails(h.run("unshare", "--mount", *process, *command, env=cluster.user_environment(1)), 64, "lockctl run")
    # Commands that come from outside ("docker exec") have no shell in it.
    with subprocess.Popen(["unshare", "--mount", *process, "sh", "-c", "echo up; exec cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as container:
        check(container.stdout.readline() == b"up\n", "it runs")
        with open(f"/proc/{container.pid}/task/{container.pid}/children", encoding="ascii") as file:
            enter = ["nsenter", "--target", file.read().strip(), "--mount", "--pid", "lockctl"]
        ended = h.run(*enter, "lock", "jobs", env=cluster.user_environment(1))
        check(succeeds(ended) and 'until "lockctl unlock jobs"' in ended.stderr, ended)
        succeeds(h.run(*enter, "unlock", "jobs", env=cluster.user_environment(1)))
        check(cluster.is_free("jobs"), "given back")
        container.stdin.close()


@pytest.mark.logins
@pytest.mark.usefixtures("containers")
@pytest.mark.no_sanitizer("needs /proc")
def test_without_proc(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    hidden = "mount -t tmpfs none /proc && "
    ended = in_namespaces(cluster, hidden + "lockctl lock jobs; lockctl held jobs")
    tokens = succeeds(ended).split()
    check(len(tokens) == 2 and tokens[0] == tokens[1] and "until \"lockctl unlock jobs\"" in ended.stderr, ended)
    check(not cluster.is_free("jobs"), "nobody's end frees it")
    succeeds(in_namespaces(cluster, hidden + "lockctl unlock jobs"))
    check(cluster.is_free("jobs"), "given back")
    succeeds(in_namespaces(cluster, hidden + "lockctl lock jobs --follow $$ && lockctl held jobs"))
    cluster.wait_for_free("jobs")


@pytest.mark.logins
@pytest.mark.usefixtures("containers")
def test_the_keeper_closes_the_pipes_of_its_caller_on_the_oldest_kernel(start_cluster):
    cluster = start_cluster(1, kind=ScriptCluster)
    reading, writing = os.pipe()
    taken = cluster.lockctl(1, "lock", "jobs", "--detach", pass_fds=[writing], preexec_fn=old_kernel(5, 3))
    os.close(writing)
    try:
        assert taken.returncode == 0, taken.stderr
        h.wait_until(lambda: select.select([reading], [], [], 0)[0], "the pipe has no writer left")
        assert cluster.lockctl(1, "held", "jobs", "--detached").stdout == taken.stdout
    finally:
        os.close(reading)
        cluster.lockctl(1, "unlock", "jobs", "--detached")


def test_an_older_kernel_is_named_as_the_reason_for_a_refusal(start_cluster):
    refused = start_cluster(1, kind=ScriptCluster).lockctl(1, "lock", "jobs", preexec_fn=old_kernel(5, 2))
    assert refused.returncode == 69 and "needs Linux 5.3" in refused.stderr


@pytest.mark.usefixtures("containers")
def test_another_user_has_taken_the_folders_name(start_cluster):
    h.require_root("to give a folder to another user")
    cluster = start_cluster(1, kind=ScriptCluster)
    # A machine whose /tmp is new. What is needed of the old one is at /mnt.
    shutil.copy(LOCKCTL, cluster.folder)
    machine = f"mount --bind {cluster.folder} /mnt && mount -t tmpfs none /tmp && mount -t tmpfs none /run && "
    squat = f"D=/tmp/lockctl-{os.geteuid()}; mkdir -m 755 $D && chown {NOBODY} $D && "
    use = ("lockctl lock jobs && lockctl held jobs && lockctl lock more && "
           "lockctl unlock more && lockctl unlock jobs && ls /tmp")
    environment = {**without(cluster, "XDG_RUNTIME_DIR"), "LOCKD_SOCKET": "/mnt/1.sock", "PATH": "/mnt:" + os.environ["PATH"]}
    ended = h.run("unshare", "--mount", "sh", "-c", machine + squat + use, env=environment)
    succeeds(ended)
    check(ended.stderr.count("belongs to nobody") == 1 and ended.stdout.count("lockctl-") == 2, ended)
