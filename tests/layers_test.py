#!/usr/bin/env python3
"""Fails when a source file includes or says what its layer must not.

  layers_test.py sources ROOT                     the rules of STYLE.md, "Layers", on every tracked source
  layers_test.py mutants ROOT SIMULATOR[:TEST..] SHIPPED..
                                                  planted bugs are in the simulator, or in a test of what it does not
                                                  run, and in nothing that ships
  layers_test.py planted                          each rule must find the violation that is planted for it
"""

import graphlib
import os
import re
import subprocess
import sys
import tempfile

# Every part of lockctl may include these folders.
LOCKCTL = ["base", "liblock/reports", "tools/lockctl/common"]

# Whom a folder may include: these folders, not those inside of them. The innermost folder of a file counts, also of one
# that is included. Standard and system headers are judged by the words below.
FOLDERS = {
    "base": [],
    "base/os": ["base"],
    "evs": ["base"],
    "evs/net": ["base", "base/os", "evs"],
    "dlm": ["base"],
    "barrier": ["base"],
    "liblock": [],  # The public headers, as they are included.
    "liblock/include": ["liblock"],
    "liblock/protocol": ["base"],
    "liblock/client": ["base", "liblock/protocol"],
    "liblock/api": ["base", "base/os", "liblock", "liblock/protocol", "liblock/client"],
    "liblock/group": ["base"],
    "liblock/evs": ["base", "base/os", "liblock", "liblock/protocol", "liblock/api", "liblock/group"],
    "liblock/fence": ["base", "base/os", "liblock", "liblock/protocol", "liblock/api"],
    "liblock/ticket": ["liblock", "liblock/api", "liblock/client", "liblock/evs"],
    "liblock/reports": ["base", "base/os", "liblock", "liblock/protocol", "liblock/client", "liblock/api"],
    "liblock/compat": ["base", "base/os", "liblock", "liblock/api"],
    "liblock/corosync": ["base", "liblock/protocol", "liblock/api", "liblock/evs", "liblock/compat"],
    "lockd/members": ["base", "evs"],
    "lockd/record": ["base", "evs", "lockd/members"],
    "lockd/migrate": ["base", "lockd/record"],
    "lockd/state": ["base", "dlm", "barrier", "liblock/protocol", "lockd/members"],
    "lockd/replica": ["base", "evs", "barrier", "lockd/members", "lockd/record", "lockd/state"],
    "lockd/paths": ["base", "liblock/protocol"],
    "lockd/clients": ["base", "evs", "dlm", "barrier", "liblock/protocol", "lockd/members", "lockd/state", "lockd/replica"],
    "lockd": ["base", "evs", "lockd/record", "lockd/replica", "lockd/clients"],
    "lockd/agent_link": ["base", "liblock/protocol", "lockd/clients"],
    "lockd/admin": ["base", "liblock/protocol"],
    "lockd/systemd": ["base", "liblock/api"],
    "lockd/shell/tls": ["base", "base/os", "evs/net", "liblock/api", "liblock/protocol", "lockd/agent_link"],
    "lockd/agent": ["base", "base/os", "evs/net", "liblock/api", "liblock/protocol", "lockd/agent_link", "lockd/clients",
                    "lockd/shell", "lockd/shell/tls", "lockd/systemd"],
    "lockd/shell": ["base", "base/os", "evs", "evs/net", "liblock/api", "liblock/protocol", "lockd", "lockd/agent_link", "lockd/members",
                    "lockd/record", "lockd/state", "lockd/replica", "lockd/paths", "lockd/clients", "lockd/admin",
                    "lockd/migrate", "lockd/shell/tls", "lockd/systemd"],
    "lockd/web/gateway": ["base", "liblock/protocol", "liblock/client"],
    "lockd/web": ["base", "base/os", "liblock/api", "liblock/protocol", "liblock/reports"],
    "lockd/web/locks": ["base", "base/os", "liblock/api", "liblock/protocol", "liblock/reports", "lockd/web",
                        "lockd/web/gateway"],
    "lockd/web/program": ["base", "base/os", "liblock/reports", "lockd/systemd", "lockd/web", "lockd/web/locks"],
    "tools": ["base", "base/os", "liblock", "liblock/reports"],
    "tools/lockctl": [*LOCKCTL, "base/os", "liblock", "liblock/api",
                      "tools/lockctl/ask", "tools/lockctl/hold", "tools/lockctl/run", "tools/lockctl/setup",
                      "tools/lockctl/top", "tools/lockctl/admin", "tools/lockctl/corosync", "tools/lockctl/doctor"],
    "tools/lockctl/common": ["base", "base/os", "liblock", "liblock/api", "liblock/reports"],
    "tools/lockctl/corosync": [*LOCKCTL, "liblock/protocol", "lockd/admin", "lockd/shell/tls", "tools/lockctl/admin",
                               "tools/lockctl/ask", "tools/lockctl/setup"],
    "tools/lockctl/admin": [*LOCKCTL, "base/os", "liblock", "liblock/api",
                            "lockd/admin", "lockd/shell/tls", "tools/lockctl/ask", "tools/lockctl/setup"],
    "tools/lockctl/ask": [*LOCKCTL, "base/os", "liblock", "liblock/api", "liblock/protocol", "liblock/client"],
    "tools/lockctl/doctor": [*LOCKCTL, "base/os", "lockd/admin", "tools/lockctl/admin", "tools/lockctl/ask"],
    "tools/lockctl/hold": [*LOCKCTL, "base/os", "liblock", "liblock/api", "tools/lockctl/run"],
    "tools/lockctl/run": [*LOCKCTL, "base/os", "dlm", "liblock", "liblock/api", "tools/lockctl/ask"],
    "tools/lockctl/setup": [*LOCKCTL, "base/os", "liblock/api", "lockd/admin", "lockd/record", "lockd/shell/tls",
                            "tools/lockctl/ask"],
    "tools/lockctl/top": [*LOCKCTL, "liblock/protocol"],
    "tools/relay": ["base", "base/os", "evs/net"],
    "examples": ["liblock"],
}
graphlib.TopologicalSorter(FOLDERS).prepare()  # This fails if folders may include each other in a circle.
FOLDERS["tests"] = list(FOLDERS)

# The door of each room: the header that other folders include. Behind it come the few others that they may see too; a
# new one is a reason to think again. Tests go in everywhere.
DOORS = {
    "liblock/protocol": ["codec", "messages", "lent_places", "lock_messages", "barrier_messages", "operations", "caller_messages",
                         "http_messages", "lease_messages", "retention_messages", "trays", "wait_messages", "old_daemon"],
    "liblock/client": ["client_machine", "client_config", "event", "busy_check", "holders", "succession"],
    "liblock/api": ["ask", "version_error", "link", "clocks", "copy_text", "default_label", "defaults", "descriptor", "error",
                    "guarded", "owner",
                    "lock_pages", "polling", "quiet_thread", "arguments", "handle", "holder_queries"],
    "liblock/group": ["member", "events", "stream"],
    "liblock/evs": ["evs_machine", "member_driver"],
    "lockd/web/gateway": ["gateway", "calls", "cluster_tokens"],
    "liblock/reports": ["query", "blocking", "cached", "client", "columns", "directory", "duration", "failure", "happenings", "lists",
                        "members", "name", "range", "retention", "showing", "status", "value", "watch_json", "watch_options",
                        "cold_start", "releases", "waiting_features"],
    "liblock/fence": [],
    "liblock/ticket": [],
    "liblock/compat": ["corosync/corotypes"],
    "liblock/corosync": [],
    "lockd/members": ["formats", "ancestry", "relatives", "needed_lease",
                      "member_set", "membership", "member_change", "neighbours", "notice", "address_book", "store"],
    "lockd/record": ["record", "legacy", "record_keeper", "record_slot", "epoch", "set_codec", "set_record"],
    "lockd/migrate": ["format1_record", "migration"],
    "lockd/state": ["state", "command", "barrier_uses", "image_loader", "image_writer", "limit_advice", "lockspace_table", "shares",
                    "effects", "table_watcher", "members_only", "session_table"],
    "lockd/replica": ["replica", "config", "clock_watch", "hold_files", "member_advice", "ring_policy", "table_report"],
    "lockd/paths": ["sizes"],
    "lockd/clients": ["clients", "connections/client_scheduler", "connections/client_connection", "connections/daemon_event", "connections/fair_share",
                      "groups/instances", "admin/member_requests", "queries/queries", "queries/watchers", "recovery/note_store"],
    "lockd": ["backlog", "daemon"],
    "lockd/agent_link": ["link", "bans"],
    "lockd/shell/tls": ["authority", "carrier", "derived_key", "psk_tls", "tls", "tls_defaults"],
    "lockd/admin": ["agent_page", "caller_command", "files", "inspection", "operations", "recovery_check", "tunnels"],
    "lockd/shell": ["background", "client_server", "config", "config_table", "inventory", "log/log", "ring/name_resolver",
                    "signal_mask"],
    "lockd/systemd": ["service_manager"],
    "tools/lockctl/ask": ["barrier_text", "changes", "evs_text", "leader", "lease_query", "reports", "revocable",
                          "settings"],
    "tools/lockctl/doctor": ["doctor"],
    "tools/lockctl/hold": ["hold", "hold_verbs"],
    "tools/lockctl/run": ["run", "acquire", "guard", "patience", "run_verb", "signals"],
    "tools/lockctl/setup": ["agent", "cluster_file", "corosync_file", "import", "keys", "local_node", "setup", "setup_verb"],
    "tools/lockctl/admin": ["agent_list", "agents", "bans", "callers", "cold_start", "group_copies", "may_stop",
                            "cluster_nodes", "format", "invite", "join", "key_rotation", "node_entries", "recover", "report",
                            "inspect", "tunnel"],
    "tools/lockctl/corosync": ["configure", "reload"],
    "tools/lockctl/top": ["top"],
    "lockd/web/locks": ["lock_service"],
}

# What an example includes of the ring, as a program outside the tree would: what is installed for that.
EMBEDDED = "evs/net/embedded_member.h"

# A core takes time, randomness and bytes as arguments and never waits.
PURE_WORDS = ["uv.h", "uv_now", "mbedtls", "sys/socket", "::now(", "random_device", "sleep", "std::thread"]
# Lease clocks are read after a receive, never from the loop's cache (docs/internals/safety.md).
LOOP_CLOCKS = ["uv_now", "uv_hrtime"]
FORBIDDEN_WORDS = {
    "base": PURE_WORDS,
    "base/os": [],
    "evs": PURE_WORDS,
    "evs/net": LOOP_CLOCKS,
    "dlm": PURE_WORDS,
    "barrier": PURE_WORDS,
    "liblock": ["uv.h", "uv_now", "mbedtls", "CLI/"],
    "liblock/protocol": PURE_WORDS,
    "lockd": LOOP_CLOCKS,
    "lockd/web": ["uv.h", "mbedtls"],
    "tools": ["uv.h", "mbedtls"],
    "tools/relay": ["mbedtls"],
    "tests": [],
    "tests/sim": ["uv.h", "sys/socket", "::now(", "random_device", "sleep"],
    "examples": [],
}

# What the simulator links is pure: whole folders, and parts of others.
PURE_FOLDERS = ["base", "evs", "dlm", "barrier", "liblock/protocol", "liblock/client", "lockd/members", "lockd/record",
                "lockd/state", "lockd/replica", "lockd/paths", "lockd/clients", "lockd", "lockd/agent_link", "lockd/admin",
                "lockd/migrate", "lockd/web/gateway", "liblock/group"]
PURE_NOUNS = ["evs/net/aead", "evs/net/lives", "evs/net/opener", "evs/net/record", "evs/net/repeater",
              "evs/net/replay_window", "evs/net/sealer", "liblock/evs/evs_machine", "liblock/evs/member_connection"]

SOURCE = re.compile(r"\.(h|cc|c|cpp|hpp)$")
INCLUDE = re.compile(r'^\s*#\s*include\s*(["<])([^">]+)[">]', re.M)
UNORDERED = re.compile(r"\bunordered_(?:multi)?(?:map|set)\s*<")
MUTANT = re.compile(r'\bMUTA(?:NT|TE)\(\s*"([^"]*)"\s*[,)]')
MUTANT_NAME = re.compile(r"^[a-z][a-z0-9]*(_[a-z0-9]+)+$")


def tracked_files(root):
    """Files of the repository; of the folder, where there is no repository (an unpacked archive)."""
    try:
        answer = subprocess.run(
            ["git", "-c", "safe.directory=*", "-C", root, "ls-files", "-z", "--cached", "--others",
             "--exclude-standard"],
            capture_output=True, check=True)
        names = [name for name in answer.stdout.decode().split("\0") if name]
    except (OSError, subprocess.CalledProcessError):
        names = []
        for folder, folders, files in os.walk(root):
            folders[:] = [f for f in folders if not f.startswith(("build", "."))]
            names += [os.path.relpath(os.path.join(folder, f), root) for f in files]
    return sorted(name for name in names if os.path.isfile(os.path.join(root, name)))


def read(root, name):
    with open(os.path.join(root, name), encoding="utf-8", errors="replace") as file:
        return file.read()


def without_comments(text, strings):
    """The code with comments blanked out, and with `strings` false the literals too. Lines stay where they are."""
    def blank(match):
        token = match.group(0)
        if token.startswith("/"):
            return re.sub(r"[^\n]", " ", token)
        return token if strings else token[0] + token[-1]
    return re.sub(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|(?<!\w)\'(?:\\.|[^\'\\\n])+\'', blank, text, flags=re.S)


def longest(folders, name):
    """The entry of the innermost folder that holds the file, or None."""
    best = None
    for folder in folders:
        if name.startswith(folder + "/") and (best is None or len(folder) > len(best)):
            best = folder
    return best


def noun_of(name):
    """The path without what tells header and source apart."""
    return re.sub(r"\.\w+$", "", name)


def is_pure(name):
    return longest(FOLDERS, name) in PURE_FOLDERS or noun_of(name) in PURE_NOUNS


def wrong_include(name, path):
    """What is wrong with this include of a file of the project."""
    folder, seen = longest(FOLDERS, name), longest(FOLDERS, path)
    if seen == folder or folder == "examples" and path == EMBEDDED:
        return None
    if seen not in FOLDERS[folder]:
        return f"{folder}/ must not include {path}"
    if name.startswith("tests/sim/") and seen == "evs/net" and "driver" in path:
        return "the simulator has no driver"
    if folder != "tests" and seen in DOORS and noun_of(path[len(seen) + 1:]) not in DOORS[seen]:
        return f"{path} is not a door of {seen}/"
    return None


def unordered_names(code):
    """Names declared with an unordered container type in this code."""
    names = set()
    for match in UNORDERED.finditer(code):
        depth, at = 1, match.end()
        while at < len(code) and depth > 0:
            depth += {"<": 1, ">": -1}.get(code[at], 0)
            at += 1
        declared = re.match(r"\s*[&*]?\s*(\w+)", code[at:])
        if declared:
            names.add(declared.group(1))
    return names


def iterations(code, names):
    """Places where a container of these names is walked: its order would be seen."""
    for name in sorted(names):
        walk = r"for\s*\([^;{}]*:\s*(?:\w+(?:\.|->))*" + name + r"\s*\)|\b" + name + r"\s*(?:\.|->)\s*c?begin\s*\("
        for match in re.finditer(walk, code):
            yield name, match.start()


def line_of(text, at):
    return text.count("\n", 0, at) + 1


def check_sources(root):
    """All violations, each as `file:line: what`."""
    found = []
    names = tracked_files(root)
    sources = [name for name in names if SOURCE.search(name)]
    pure = [name for name in sources if is_pure(name)]
    code = {name: without_comments(read(root, name), strings=True) for name in sources}
    bare = {name: without_comments(read(root, name), strings=False) for name in sources}
    hashed = {}  # Unordered containers by noun: a member of foo.h is walked in foo.cc.
    for name in pure:
        hashed.setdefault(noun_of(name), set()).update(unordered_names(bare[name]))

    for name in sources:
        folder = longest(FOLDERS, name)
        if folder is None:
            found.append(f"{name}:1: a source outside the known folders")
            continue
        for match in INCLUDE.finditer(code[name]):
            quote, path = match.groups()
            where = f"{name}:{line_of(code[name], match.start())}"
            if longest(FOLDERS, path):
                wrong = wrong_include(name, path)
                if wrong:
                    found.append(f"{where}: {wrong}")
            elif quote == '"' and not (folder == "examples" and "/" not in path):
                found.append(f"{where}: include {path} by its path from the root")
            if path == "base/check.h" and not name.endswith(".cc"):
                found.append(f"{where}: base/check.h belongs in .cc files")
        words = FORBIDDEN_WORDS[longest(FORBIDDEN_WORDS, name)]
        for word in PURE_WORDS if name in pure else words:
            for match in re.finditer(re.escape(word), code[name] if "." in word or "/" in word else bare[name]):
                found.append(f"{name}:{line_of(code[name], match.start())}: `{word}` must not occur here")
        if name in pure:
            for container, at in iterations(bare[name], hashed[noun_of(name)]):
                found.append(f"{name}:{line_of(bare[name], at)}: the order of unordered `{container}` can be seen")
        for match in MUTANT.finditer(code[name]):
            if not MUTANT_NAME.match(match.group(1)) and not name.startswith("base/"):
                found.append(f"{name}:{line_of(code[name], match.start())}: a mutant has at least two words, "
                             f"in lower_case: {match.group(1)}")

    # Paths of the machine that somebody happened to work on.
    machine = re.compile("/" + r"(?:work|root)" + r"/\w")
    for name in names:
        for match in machine.finditer(read(root, name)):
            found.append(f"{name}:{line_of(read(root, name), match.start())}: a path of one machine")
    return found


def mutants_of(root):
    """The simulator counts, because it repeats a few rules of the daemon's shell."""
    names = set()
    for name in tracked_files(root):
        if SOURCE.search(name) and (name.startswith("tests/sim/") or not name.startswith("tests/")):
            names.update(MUTANT.findall(without_comments(read(root, name), strings=True)))
    return sorted(names)


def mutants_in(program, mutants):
    """Those whose names are in the file. Most of a program is symbols, so each word is searched only once."""
    with open(program, "rb") as file:
        words = b" ".join(set(re.findall(rb"[a-z0-9_]{%d,}" % min(map(len, mutants)), file.read())))
    return [name for name in mutants if name.encode() in words]


def check_mutants(root, planted, shipped):
    """`planted`: the programs of which one has to know each mutant."""
    found = []
    mutants = mutants_of(root)
    if not mutants:
        return ["no mutant in the sources: nothing was checked"]
    known = set().union(*(mutants_in(program, mutants) for program in planted))
    found += [f"{', '.join(planted)}: knows nothing of mutant {name}" for name in mutants if name not in known]
    for program in shipped:
        found += [f"{program}: contains mutant {name}" for name in mutants_in(program, mutants)]
    return found


# File, text, and what the complaint must say. Words are joined here so that this file is clean itself.
PLANTED = [
    ("evs/a.cc", '#include "dlm/mode.h"\n', "must not include dlm/mode.h"),
    ("evs/a.cc", '#include "evs/net/driver.h"\n', "must not include evs/net/driver.h"),
    ("evs/a.cc", "#include <uv.h>\n", "`uv.h`"),
    ("evs/a.h", "auto t = std::chrono::steady_clock::now();\n", "`::now(`"),
    ("evs/net/a.cc", "auto t = uv_now(loop);\n", "`uv_now`"),
    ("evs/net/a.cc", "auto t = uv_hrtime();\n", "`uv_hrtime`"),
    ("evs/net/sealer.cc", "auto t = Clock::now();\n", "`::now(`"),
    ("evs/net/a.cc", '#include "lockd/shell/config.h"\n', "must not include lockd/shell/config.h"),
    ("dlm/a.cc", '#include "evs/node.h"\n', "must not include evs/node.h"),
    ("dlm/a.cc", "#include <sys/socket.h>\n", "`sys/socket`"),
    ("dlm/a.cc", "std::random_device seed;\n", "`random_device`"),
    ("dlm/a.cc", "std::unordered_map<int, std::set<int>> all;\nvoid f() { for (auto& x : all) {} }\n", "unordered `all`"),
    ("dlm/a.cc", "std::unordered_set<int> all_;\nauto i = all_.begin();\n", "unordered `all_`"),
    ("dlm/a.cc", "std::thread worker;\n", "`std::thread`"),
    ("barrier/a.cc", "usleep(3);\n", "`sleep`"),
    ("barrier/a.cc", '#include "dlm/mode.h"\n', "must not include dlm/mode.h"),
    ("base/a.cc", '#include "evs/node.h"\n', "must not include evs/node.h"),
    ("liblock/api/a.cc", '#include "evs/node.h"\n', "must not include evs/node.h"),
    ("liblock/api/a.cc", "#include <uv.h>\n", "`uv.h`"),
    ("liblock/client/a.cc", '#include "liblock/api/link.h"\n', "must not include liblock/api/link.h"),
    ("liblock/evs/a.cc", '#include "liblock/api/client.h"\n', "not a door of liblock/api/"),
    ("liblock/include/liblock/a.h", '#include "base/ids.h"\n', "must not include base/ids.h"),
    ("liblock/include/liblock/a.h", '#include "liblock/protocol/codec.h"\n', "must not include liblock/protocol"),
    ("liblock/protocol/a.cc", "auto t = Clock::now();\n", "`::now(`"),
    ("lockd/state/a.h", "void f() { nanosleep(); }\n", "`sleep`"),
    ("lockd/a.cc", "std::random_device seed;\n", "`random_device`"),
    ("lockd/state/a.cc", '#include "lockd/replica/replica.h"\n', "must not include lockd/replica/replica.h"),
    ("lockd/clients/a.cc", '#include "lockd/replica/impl.h"\n', "not a door of lockd/replica/"),
    ("tools/a.cc", '#include "lockd/shell/config.h"\n', "must not include lockd/shell/config.h"),
    ("lockd/web/a.cc", '#include "tools/lockctl/common/options.h"\n', "must not include tools/lockctl"),
    ("lockd/web/gateway/a.cc", "auto t = Clock::now();\n", "`::now(`"),
    ("liblock/reports/a.cc", "#include <CLI/CLI.hpp>\n", "`CLI/`"),
    ("lockd/web/a.cc", '#include "liblock/reports/health.h"\n', "not a door of liblock/reports/"),
    ("tests/sim/a.cc", "#include <uv.h>\n", "`uv.h`"),
    ("examples/a.cc", '#include "base/ids.h"\n', "must not include base/ids.h"),
    ("examples/a.cc", '#include "evs/net/member.h"\n', "must not include evs/net/member.h"),
    ("liblock/api/a.cc", '#include "examples/a/b.h"\n', "must not include examples/a/b.h"),
    ("evs/a.h", '#include "base/check.h"\n', "base/check.h belongs in .cc files"),
    ("evs/a.cc", '#include "node.h"\n', "by its path from the root"),
    ("evs/a.cc", 'bool b = MUTANT("Short");\n', "a mutant has at least two words"),
    ("misc/a.cc", "int a;\n", "outside the known folders"),
    ("docs/a.md", "see /" + "work/main/evs\n", "a path of one machine"),
]
INNOCENT = [
    ("evs/a.cc", '// The timer must not sleep; see uv.h.\n#include <map>\n#include "base/ids.h"\n#include "evs/node.h"\n'),
    ("evs/net/a.cc", '#include <uv.h>\n#include <sys/socket.h>\n#include "evs/node.h"\n'),
    ("dlm/a.cc", "std::unordered_map<int, int> all;\nbool f() { return all.find(1) != all.end(); }\n"),
    ("dlm/a.cc", 'const char* text = "we sleep well";\nint n = 1\'000;\n'),
    ("lockd/shell/a.cc", "#include <uv.h>\n#include <sys/socket.h>\nauto t = Clock::now();\n"),
    ("liblock/include/liblock/a.hpp", '#include "liblock/lock.h"\n#include <mutex>\n'),
    ("tools/a.cc", '#include <liblock/lock.h>\n#include "base/time.h"\n'),
]


def check_planted():
    found = []
    with tempfile.TemporaryDirectory() as root:
        def complaints(name, text):
            path = os.path.join(root, name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
            answer = check_sources(root)
            os.remove(path)
            return answer

        for name, text, expected in PLANTED:
            answer = complaints(name, text)
            if len(answer) != 1 or expected not in answer[0]:
                found.append(f"planted in {name}: {text!r}: expected `{expected}`, got {answer}")
        for name, text in INNOCENT:
            answer = complaints(name, text)
            if answer:
                found.append(f"innocent {name}: {text!r}: got {answer}")

        os.makedirs(os.path.join(root, "lockd"), exist_ok=True)
        with open(os.path.join(root, "lockd/planted.cc"), "w", encoding="utf-8") as file:
            file.write('bool b = MUTANT("told_too_early") || MUTANT("only_in_source");\n')
            file.write('bool c = MUTANT("only_in_test");\n')
        for name, image in (("simulator", b"..told_too_early\0.."), ("test", b"only_in_test"), ("clean", b"...."),
                            ("leaky", b"told_too_early")):
            with open(os.path.join(root, name), "wb") as file:
                file.write(image)
        answer = check_mutants(root, [os.path.join(root, "simulator"), os.path.join(root, "test")],
                               [os.path.join(root, "clean"), os.path.join(root, "leaky")])
        if len(answer) != 2 or "only_in_source" not in answer[0] or "leaky" not in answer[1]:
            found.append(f"mutants: got {answer}")
    return found


def main(arguments):
    if len(arguments) == 2 and arguments[0] == "sources":
        found = check_sources(arguments[1])
    elif len(arguments) > 3 and arguments[0] == "mutants":
        found = check_mutants(arguments[1], arguments[2].split(":"), arguments[3:])
    elif arguments == ["planted"]:
        found = check_planted()
    else:
        sys.exit(__doc__)
    for violation in found:
        print(violation)
    sys.exit(1 if found else 0)


if __name__ == "__main__":
    main(sys.argv[1:])
