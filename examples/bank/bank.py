#!/usr/bin/env python3
"""Moves money between the blocks of an ordinary file, which checks no fencing tokens (docs/tutorials/shared-file.md)."""

import argparse
import itertools
import os
import random
import struct
import sys
from typing import Callable

import ringlock

LOCKSPACE = "bank"
BLOCK = 512
ACCOUNTS = range(16)  # Each has a block, and so has each teller's journal.
JOURNALS = range(16, 24)
BALANCE = struct.Struct("<q")
RECORD = struct.Struct("<?qqqq")  # A journal says whether it is in use, and has two accounts with their new balances.


def read(file: int, block: int, layout: struct.Struct) -> tuple[int, ...]:
    return layout.unpack(os.pread(file, layout.size, block * BLOCK))


def write(file: int, block: int, layout: struct.Struct, *values: int) -> None:
    os.pwrite(file, layout.pack(*values), block * BLOCK)


def replay(file: int, journal: int, fails: bool = False) -> None:
    in_use, payer, payer_balance, payee, payee_balance = read(file, journal, RECORD)
    if in_use:
        write(file, payer, BALANCE, payer_balance)
        if fails:
            raise OSError("the disk has failed between two writes")
        write(file, payee, BALANCE, payee_balance)
        write(file, journal, RECORD, False, 0, 0, 0, 0)


def transfer(client: ringlock.Client, file: int, journal: int, fails: bool) -> None:
    payer, payee = random.sample(ACCOUNTS, 2)
    amount = random.randint(1, 10)
    with client.lock_all([("file", (block * BLOCK, (block + 1) * BLOCK)) for block in (journal, payer, payee)],
                         lockspace=LOCKSPACE):
        write(file, journal, RECORD, True, payer, read(file, payer, BALANCE)[0] - amount,
              payee, read(file, payee, BALANCE)[0] + amount)
        replay(file, journal, fails)


def audit(client: ringlock.Client, file: int) -> None:
    with client.lock("file", shared=True, lockspace=LOCKSPACE):
        total = sum(read(file, account, BALANCE)[0] for account in ACCOUNTS)
    print("total", total, flush=True)


def repair(client: ringlock.Client, file: int) -> None:
    with client.repair(LOCKSPACE) as failure:
        written = {lock.range[0] // BLOCK for lock in failure.locks if lock.range}
        for journal in JOURNALS:
            if journal in written or failure.is_cold_start:
                replay(file, journal)
    print("repaired:", failure.cause, flush=True)


def repeat(times: int | None, work: Callable[[ringlock.Client, int], None]) -> None:
    client = ringlock.Client(lazy=True)
    for number in itertools.islice(itertools.count(1), times):
        try:
            work(client, number)
        except ringlock.LockError as error:
            # The work has left its block, so the locks that it has lost need no fencing.
            print(error, file=sys.stderr)
            client.close(stopped=True)
            client = ringlock.Client(lazy=True)
        except OSError as error:
            print(error, file=sys.stderr)
    client.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=("create", "transfer", "audit", "repair"))
    parser.add_argument("file")
    parser.add_argument("--times", type=int, help="default: for ever")
    parser.add_argument("--teller", type=int, choices=range(len(JOURNALS)), default=0, help="selects the journal")
    parser.add_argument("--fail-every", type=int, metavar="N", help="every Nth transfer fails between its two writes")
    options = parser.parse_args()
    file = os.open(options.file, os.O_RDWR | os.O_DSYNC | (os.O_CREAT | os.O_EXCL if options.action == "create" else 0), 0o644)
    if options.action == "create":
        os.ftruncate(file, JOURNALS.stop * BLOCK)
        for account in ACCOUNTS:
            write(file, account, BALANCE, 100)
    elif options.action == "transfer":
        every = options.fail_every
        repeat(options.times, lambda client, n: transfer(client, file, JOURNALS[options.teller], bool(every) and n % every == 0))
    else:
        repeat(options.times, lambda client, _: (audit if options.action == "audit" else repair)(client, file))


if __name__ == "__main__":
    main()
