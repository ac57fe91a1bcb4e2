"""Checks debian/lib/since, the table by which the packages refuse a downgrade, and the inputs of the scripts that use it."""

import json
import re
import tomllib
from pathlib import Path

import pytest

import harness as h

ROOT = Path(h.ROOT)
PROGRAMS = {"lockd": h.LOCKD, "lockd-agent": h.AGENT, "lockd-web": Path(h.BUILD, "tools/lockd-web")}
READERS = {"lockd": "lockd/shell/config.cc", "lockd-agent": "lockd/agent/config.cc"}
UNITS = {"lockd": "ringlock.lockd", "lockd-agent": "ringlock-agent", "lockd-web": "ringlock-web.lockd-web"}
ADVICE = "add them to debian/lib/since, with the version that introduces them"
CONFIGURATION = """node_id = 1
key_file = "key"
state_dir = "state"
timing.lease_ms = 3000
cluster = { name = "One", uuid = "44e1c3e2-54e6-4475-b429-aca3a084f9df", "profile" = 'fast' }
[[node]]
id = 1
addresses = ["127.0.0.1:5500"]
[corosync]
# two_node = true
"""


def number(version):
    return tuple(map(int, version.split(".")))


def listed(program, *kinds):
    """Maps each name of these kinds to its version."""
    rows = [line.split() for line in (ROOT / "debian/lib/since").read_text().splitlines() if line.startswith(f"{program} ")]
    return {name: number(version) for _, kind, version, *names in rows if kind in kinds for name in names}


def version_of(path):
    return number(h.call(path, "--version").split()[-1])


def options_of(path):
    return set(re.findall(r"--[\w-]+", " ".join(re.findall(r"^ {2,12}(-\S+(?: +--\S+)?)", h.call(path, "--help"), re.M))))


def in_source(pattern, *globs):
    found = {name for glob in globs for path in ROOT.glob(glob) for name in re.findall(pattern, path.read_text())}
    assert found, f"{pattern} no longer matches anything in {globs}"
    return found


@pytest.fixture
def configuration(tmp_path):
    path = tmp_path / "lockd.toml"
    path.touch(0o600)
    path.write_text(CONFIGURATION)
    return path


@pytest.mark.parametrize("program", PROGRAMS)
def test_every_option_and_variable_has_a_version(program):
    assert options_of(PROGRAMS[program]) == set(listed(program, "option")), ADVICE
    variables = re.findall(r"^  (LOCKD_\w+)", h.call(PROGRAMS[program], "--help"), re.M)
    variables += re.findall(r"\$\{?(\w+)", *in_source(r"ExecStart=.*", f"debian/{UNITS[program]}.service"))
    assert not set(variables) - set(listed(program, "variable", "harmless")), ADVICE


@pytest.mark.parametrize("program", READERS)
def test_every_key_and_keyword_in_the_source_has_a_version(program):
    sources = READERS[program], "lockd/shell/config_table.cc"
    call = r"(?:\.(?:number|duration|flag|text\w*|array|tables?|has|choice<.*>)\(|\w\((?:top|table),)"
    keys = in_source(call + r'\s*"(\w+)"', *sources)
    assert keys == {key.split(".")[-1] for key in listed(program, "key")}, ADVICE
    keywords = in_source(r'(?:\{|[!=]= )"([a-z][\w-]*)"', *sources) - keys - {"node"}  # That is a table.
    assert keywords == {value.split("=")[1] for value in listed(program, "value")}, ADVICE


def test_every_key_of_lockd_is_listed_in_its_own_table(configuration):
    printed = tomllib.loads(h.call(h.LOCKD, "--print-config", configuration))
    printed["node"], = printed["node"]
    keys = {f"{name}.{key}" for name, table in printed.items() if isinstance(table, dict) for key in table}
    assert not {*printed, *keys} - set(listed("lockd", "key")), ADVICE


def test_every_format_and_stored_file_has_a_version():
    (oldest,), (newest,) = (in_source(rf"k{which}Format = (\d+)", "base/features.h") for which in ("Oldest", "Newest"))
    assert list(listed("lockd", "format")) == [str(one) for one in range(int(oldest), int(newest) + 1)], ADVICE
    assert listed("lockd", "format")[newest] <= version_of(h.LOCKD)
    files = in_source(r'(?:File = |state_dir_? \+ )"/([\w.-]*?\w)(?:\.XXXXXX)?"', "lockd/admin/files.h", "lockd/shell/*/*")
    assert not files - set(listed("lockd", "file", "harmless")), ADVICE


@pytest.mark.parametrize("program", PROGRAMS)
def test_the_last_release_accepts_exactly_what_the_table_says(program, configuration):
    path = h.released_file(h.LAST_RELEASE, program)
    version = version_of(path)
    assert min(listed(program, "option").values()) == min(listed("lockd", "format").values()) == version
    assert options_of(path) == {option for option, since in listed(program, "option").items() if since <= version}
    for name, since in listed(program, "key", "value").items():
        key, _, value = name.partition("=")
        configuration.write_text(re.sub(r"^node\.", "[[node]]\n", f'{key} = "{value}"\n'))
        errors = h.run(path, "--check-config", configuration).stderr
        assert (f'is "{value}"' in errors if value and "unknown" not in errors else "unknown" in errors) == (since > version), \
            f"{name}: {errors}"


def test_the_inventory_finds_keys_in_every_notation_and_ignores_comments(configuration):
    lines = h.call(h.LOCKD, "--inventory", configuration).replace(str(configuration), "").splitlines()
    assert {"key timing.lease_ms :4", "value cluster.profile=fast :5", "key node.addresses :8", "key corosync :9"} <= set(lines)
    assert not [line for line in lines if "two_node" in line or "44e1c3e2" in line or line.startswith("format")]
    configuration.write_text("[")
    assert h.run(h.LOCKD, "--inventory", configuration).returncode == 78


@pytest.mark.parametrize("sort_keys", [False, True])
def test_the_scripts_read_json_in_any_order_and_with_any_text(sort_keys):
    text = '\\"},{"node":9,[$(false)] é\\'
    answer = {"node": 1, "list": [{"name": text, "empty": {}, "id": None}, [], "", {"self": True}], "a": {"node": 2.5}}
    printed = h.call("bash", "-c", '. "$0"; flatten_json <<<"$1"', ROOT / "debian/lib/functions.sh",
                     json.dumps(answer, sort_keys=sort_keys, ensure_ascii=False))
    assert dict(line.split("\t") for line in printed.splitlines()) == {
        "node": "1", "list.0.name": text, "list.0.id": "null", "list.2": "", "list.3.self": "true", "a.node": "2.5"}
