#!/usr/bin/env python3
"""Generates docs/reference/metrics.md from the help texts in the source of lockd-web."""

import argparse
import re
import sys
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/metrics.md"
INTRODUCTION = """# Metrics

<!-- tools/man/metrics_reference.py generates this page. Edit the help texts in lockd/web/, and run it again. -->

This page lists the metrics that `lockd-web` serves at `/metrics`. Each name has the prefix `ringlock_`. A metric is
left out while it does not apply.
[Checks, metrics and alerts](../operate/monitor.md#prometheus) shows how to collect them.

| metric | type | meaning |
| --- | --- | --- |
"""

NAME_AND_HELP = r'\s*"(?P<name>\w+)",\s*(?:MetricType::(?P<type>\w+),\s*)?"(?P<help>[^"]*)"'
TABLE_TYPES = {"kCounters": "counter", "kOptionalCounters": "counter", "kTimes": "histogram"}


def metrics_in(source: Path) -> Iterator[tuple[str, str, str]]:
    """A running server omits the metrics that do not apply to its cluster, so they are read from the source."""
    text = re.sub(r'"\s*\n\s*"', "", source.read_text(encoding="utf-8"))
    for call in re.finditer(rf"\bout\.(?P<call>gauge|counter|metric|histogram)\((?!row\.)(?:{NAME_AND_HELP})?", text):
        if not call["name"]:
            sys.exit(f"{source}: the name and the help of each metric must be literals: {text[call.start():][:60]}")
        yield call["name"], call["type"] or call["call"], call["help"]
    for table, rows in re.findall(r"constexpr Row (\w+)\[\] = \{(.*?)\};", text, re.S):
        for row in re.finditer(rf",{NAME_AND_HELP}\}}", rows):
            yield row["name"], TABLE_TYPES[table], row["help"]


def reference() -> str:
    metrics = sorted(metric for source in ROOT.glob("lockd/web/**/*.cc") for metric in metrics_in(source))
    return INTRODUCTION + "".join(f"| `{name}` | {kind} | {meaning} |\n" for name, kind, meaning in metrics)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="fail if the page is out of date, instead of writing it")
    if not parser.parse_args().check:
        PAGE.write_text(reference(), encoding="utf-8")
    elif PAGE.read_text(encoding="utf-8") != reference():
        sys.exit("docs/reference/metrics.md is out of date: run tools/man/metrics_reference.py")


if __name__ == "__main__":
    main()
