"""Fixtures that several files of this folder use."""

import pytest

from admin_site import AdminSite
from lease_jobs import started_jobs
from member_site import Site


@pytest.fixture
def site(networks_if_possible, start_cluster):
    """A cluster without nodes. Each daemon will have a host of its own, if there are namespaces."""
    return start_cluster(kind=Site, networks=networks_if_possible)


@pytest.fixture
def admin_site(namespace, start_cluster):
    """A function that starts an AdminSite with so many nodes."""
    return lambda count, **options: start_cluster(count, kind=AdminSite, **options)


@pytest.fixture
def start_job():
    """A function that starts a lease_jobs.Job, which is killed when the test ends."""
    with started_jobs() as start:
        yield start
