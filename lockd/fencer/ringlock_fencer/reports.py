"""Shows the state of this service to the whole cluster, as the labels of shared locks. liblock/reports/fencers.h reads them."""

import asyncio
import contextlib
from typing import AbstractSet

from . import lockctl

# A report is replaced after this time, so that it does not look like a forgotten lock.
REPLACE_SECONDS = 3600
RETRY_SECONDS = 1


async def _keep(label: str) -> None:
    while True:
        with contextlib.suppress(lockctl.LockctlError, lockctl.LockBusy):
            async with contextlib.AsyncExitStack() as held:
                while True:
                    previous = held.pop_all()
                    async with previous:
                        lock = await held.enter_async_context(lockctl.report_lock(label))
                    with contextlib.suppress(TimeoutError):
                        await asyncio.wait_for(lock.await_loss(), REPLACE_SECONDS)
        await asyncio.sleep(RETRY_SECONDS)


class Reports:
    """It runs one task for each report: one for the service, and at most one for each configured node."""

    def __init__(self, tasks: asyncio.TaskGroup) -> None:
        self._tasks = tasks
        self._shown: dict[str, asyncio.Task[None]] = {}

    def show(self, reports: AbstractSet[str]) -> None:
        for report in self._shown.keys() - reports:
            self._shown.pop(report).cancel()
        for report in reports - self._shown.keys():
            self._shown[report] = self._tasks.create_task(_keep(f"lockd-fencer {report}"))
