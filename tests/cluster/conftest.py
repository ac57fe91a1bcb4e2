"""Fixtures that several files of this folder use."""

import pytest

from member_site import Site


@pytest.fixture
def site(networks_if_possible, start_cluster):
    """A cluster without nodes. Each daemon will have a host of its own, if there are namespaces."""
    return start_cluster(kind=Site, networks=networks_if_possible)
