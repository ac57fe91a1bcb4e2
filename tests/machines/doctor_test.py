"""The remedies of `lockctl doctor` that need systemd or the user lockd. tests/cluster/doctor_test.py has the others."""

import pytest

import harness as h
from doctor_site import Doctor
from lab import CONFIG, LONG_LEASE_MS, Lab, holding

pytestmark = [pytest.mark.timed, pytest.mark.long_run]


def doctor_of(lab: Lab) -> Doctor:
    return Doctor(lambda node, line: lab[node].run(line))


def test_the_remedies_repair_another_node_and_cost_no_lock(lab: Lab) -> None:
    first, second, _ = machines = lab.cluster(3, lease_ms=LONG_LEASE_MS)
    doctor = doctor_of(lab)
    assert not doctor.says("restart") and not doctor.unchecked()

    def refuses_restart() -> None:
        pid = second.main_pid()
        second.do("lockd-restart", code=78)
        assert second.main_pid() == pid

    with holding(second):
        second.do("chown root /etc/lockd/key")
        refuses_restart()
        doctor.cure("protect_secret")
        for mistake in ("chown root /var/lib/lockd/record2", "chmod 500 /var/lib/lockd"):
            second.do(mistake)
            refuses_restart()
            doctor.cure("own_state")

        second.do("cp /etc/lockd/key .; printf %032d 0 >/etc/lockd/key")
        assert doctor.says("node 2 (node2) could not rejoin")
        refuses_restart()
        second.do("cp key /etc/lockd/key")

        second.do(f"cp {CONFIG} good; echo nonsense >>{CONFIG}; kill -HUP {second.main_pid()}")
        h.wait_until(lambda: doctor.says("the last reload on node 2"), "the reload has failed")
        refuses_restart()
        second.do(f"cp good {CONFIG}")
        doctor.cure("reload_daemon", "configuration")

        for machine in machines:
            machine.do(f"echo 'lease_max_ms = 15000' >>{CONFIG}")
        assert "no lease can be longer" in doctor.cure("reload_daemon", "lease_limit")
        second.do(f"sed -i 's/= 15000/= 12000/' {CONFIG}; systemctl reload lockd")
        h.wait_until(lambda: doctor.says("lease_max_ms = 12000"), "the limits differ")
        second.do(f"sed -i 's/= 12000/= 15000/' {CONFIG}")
        doctor.cure("reload_daemon", "lease_limit")

        second.do(f"printf '[limits]\\nconnections = 999\\n' >>{CONFIG}")
        assert "[limits] connections" in doctor.cure("restart_daemon")

    first.do("useradd --uid 2000 carol; lockctl rules add allow user:carol lock billing")
    second.do("useradd --uid 2000 dave")
    assert doctor.says("user 2000, which is carol on node 1, but dave on node 2")


def test_the_remedies_bring_back_a_node_and_a_majority(lab: Lab) -> None:
    first, second, third, fourth = lab.cluster(4)
    doctor = doctor_of(lab)
    third.do("systemctl stop lockd")
    doctor.cure("start_daemon")

    third.cut_power()
    fourth.cut_power()
    h.wait_until(lambda: doctor.says("2 votes are present"), "the survivors have formed a ring")
    doctor.cure("recover")
    for survivor in (first, second):
        survivor.do("lockctl run job -- true")
