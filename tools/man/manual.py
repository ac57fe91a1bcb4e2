#!/usr/bin/env python3
"""Writes the manual pages of everything that is installed. The text comes from the help output, the sample
configuration, and the comments in the public headers."""

import argparse
import datetime
import os
import re
import shutil
import sys
import time

import program
from library import Library
from page import Page, blocks_of, bold

LINE = re.compile(r"# ?(?P<comment>.*)|(?P<table>\[.*\])|(?P<key>\w+ = .*?)(?: +# (?P<behind>.*))?|")


def today() -> str:
    """Honours SOURCE_DATE_EPOCH, so that builds are reproducible."""
    seconds = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%Y-%m-%d")


def write(folder: str, name: str, section: int, text: str) -> None:
    os.makedirs(os.path.join(folder, f"man{section}"), exist_ok=True)
    with open(os.path.join(folder, f"man{section}", f"{name}.{section}"), "w", encoding="utf-8") as file:
        file.write(text)


def add_keys(page: Page, lines: list[str]) -> None:
    """A comment is about what stands right below it, be that a table or several keys."""
    comment: list[str] = []
    keys: list[str] = []  # That the comment is about.
    known = set()  # Tables that can be there several times are explained once.
    again = False

    def tell() -> None:
        if keys and not again:
            page.item([bold(key) for key in keys], blocks_of("\n".join(comment)))
        elif not keys:
            page.text(blocks_of("\n".join(comment)))
        comment.clear()
        keys.clear()

    for line in [*lines, ""]:
        match = LINE.fullmatch(line)
        if not match:
            sys.exit(f"the sample lockd.toml has a line that is not a comment, a table or a key: {line}")
        if match["table"]:
            again = match["table"] in known
            known.add(match["table"])
            if not again:
                page.subheading(match["table"])
            tell()
        elif match["key"]:
            if match["behind"] or keys and not comment:
                tell()
            keys.append(match["key"])
            comment += [match["behind"]] if match["behind"] else []
        elif match["comment"] is None or keys:
            tell()
        if match["comment"] is not None:
            comment.append(match["comment"])


def configuration_page(sample: str) -> Page:
    """The page of lockd.toml: the sample of the configuration, which has each key with its comment."""
    with open(sample, encoding="utf-8") as file:
        lines = file.read().splitlines()
    page = Page("lockd.toml", 5)
    page.title([page.name], "configuration of the lock daemon")
    page.heading("Description")
    add_keys(page, lines)
    page.heading("Example")
    page.as_is([line.partition("  #")[0].rstrip() for line in lines if not line.startswith("#")])
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", required=True)
    parser.add_argument("--program", nargs=2, action="append", default=[], metavar=("PATH", "SECTION"))
    parser.add_argument("--headers", required=True, help="the directory of the public headers")
    parser.add_argument("--sample", required=True, help="the configuration with all keys")
    parser.add_argument("folder", help="the output directory, whose contents are replaced")
    arguments = parser.parse_args()
    library = Library(arguments.headers)
    programs = [program.page_of(path, int(section)) for path, section in arguments.program]
    others = [configuration_page(arguments.sample), *library.pages()]
    names = [page.reference() for page in programs] + ["lockd.toml(5)", "liblock(3)"]
    for page in [*programs, others[0]]:
        page.see_also([name for name in names if name != page.reference()])
    pages = [*programs, *others]
    shutil.rmtree(arguments.folder, ignore_errors=True)
    for page in pages:
        write(arguments.folder, page.name, page.section, page.whole(today(), arguments.version))
    for name, other in library.links():
        os.symlink(f"{other}.3", os.path.join(arguments.folder, "man3", f"{name}.3"))


if __name__ == "__main__":
    main()
