"""Runs `tools/demo groups`, and shows that its comparison finds faulty stores."""

import re

import pytest

import harness as h
from demo_groups import EXAMPLE, compare, main

pytestmark = pytest.mark.timed


def result_of(output):
    word, *fields = output.splitlines()[-1].split()
    assert word == "RESULT"
    return {name: int(value) for name, value in (field.split("=") for field in fields)}


def test_the_demo_shows_each_step_and_ends_with_equal_copies():
    output = h.call(*h.PYTHON, f"{h.ROOT}/tools/demos/demo_groups.py", timeout=None)
    steps = [r"view \[a b c\] \+ \[d\]", "has sent 90%", "killing", "e discards", "e has loaded", r"view \[a b\] +no quorum",
             "a is notified", "a has loaded"]
    assert re.search(".*".join(steps), output, re.S), output
    result = result_of(output)
    assert (result["copies"], result["distinct"], result["lost_confirmed"]) == (5, 1, 0)
    assert result["confirmed"] > 0 and result["lost_unconfirmed"] > 0


@pytest.mark.parametrize("copies, distinct, lost, correct", [
    (["a=1 b=2", "b=2 a=1"], 1, 0, True),
    (["a=1", "a=1"], 1, 0, True),
    (["a=1 b=2", "a=1 b=2", "a=1 b=3"], 2, 0, False),
    (["a=1 b=2", "b=2"], 2, 1, False),
    (["a=0 b=2", "a=0 b=2"], 1, 1, False)])
def test_the_comparison_needs_equal_copies_with_all_confirmed_writes(copies, distinct, lost, correct):
    outcome = compare([frozenset(copy.split()) for copy in copies], confirmed={"a=1"}, unconfirmed={"b=2"})
    assert (outcome.distinct, outcome.lost_confirmed, outcome.is_correct()) == (distinct, lost, correct)


def test_a_run_without_confirmed_writes_fails():
    assert not compare([frozenset()] * 5, set(), set()).is_correct()


@pytest.mark.long
@pytest.mark.parametrize("right, wrong, field, allowed", [
    pytest.param("return event.confirmed", "return True", "lost_confirmed", 0, id="confirms every write"),
    pytest.param("self.data = parse(", "self.data |= parse(", "distinct", 1, id="keeps superseded keys")])
def test_the_demo_fails_with_a_faulty_store(tmp_path, capsys, right, wrong, field, allowed):
    source = (EXAMPLE / "store.py").read_text()
    assert source.count(right) == 1
    (tmp_path / "store.py").write_text(source.replace(right, wrong))
    assert main(tmp_path) == 1
    assert result_of(capsys.readouterr().out)[field] > allowed
