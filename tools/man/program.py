"""Builds the manual page of a program from the --help output of the program and its subcommands."""

import itertools
import os
import re
import subprocess
from dataclasses import dataclass, field
from typing import Iterable

from page import Items, Page, Paragraph, blocks_of, joined

GROUPS = ("Arguments", "Options", "Commands for [a-z, ]+", "Subcommands")
EXIT_CODES = Paragraph("Exit codes:")
ROW = re.compile(r"^  \S.*\n(?: {3,}\S.*\n)*", re.M)
# Behind the option and its value CLI11 may say what goes with it; the texts say it better.
OPTION = re.compile(r"(-\S+)(?: ([A-Z]+(?::[A-Z]+)?)(?:=[^ :]+)?(?::\S+)?)?"
                    r"(?: Excludes:(?: -\S+)+| Needs:(?: -\S+)+| REQUIRED)*(?: +(.*))?")


@dataclass
class Help:
    """The parsed help of a program or subcommand."""

    name: str
    about: str
    usage: str
    footer: str
    groups: dict[str, list[tuple[str, str]]]
    commands: list["Help"] = field(default_factory=list)


def rows(text: str) -> Iterable[tuple[str, str]]:
    """A name each, and its text, which may begin in the next line."""
    for row in ROW.findall(text):
        first, *more = row.rstrip("\n").split("\n")
        option = OPTION.fullmatch(first.strip())
        if option:
            yield f"{option[1]} {option[2] or ''}".strip(), joined([option[3] or "", *more]).strip()
        else:
            name, _, text = first.strip().partition("  ")
            yield name, joined([text, *more]).strip()


def help_of(program: str, *words: str) -> Help:
    emulator = filter(None, os.environ.get("RINGLOCK_EMULATOR", "").split("|"))  # A cross-compilation sets this.
    said = subprocess.run([*emulator, program, *words, "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout
    about, usage, rest = re.fullmatch(r"(.*?)^Usage: (.*?)$(.*)", said, re.M | re.S).groups()  # type: ignore[union-attr]
    parts = re.split(rf"^({'|'.join(GROUPS)}):\n", rest, flags=re.M)
    *tables, footer = [table.partition("\n\n")[0] + "\n" for table in parts[2::2]] + [parts[-1].partition("\n\n")[2]]
    groups = {name: list(rows(table)) for name, table in zip(parts[1::2], tables)}
    name = os.path.basename(program)
    found = Help(" ".join([name, *words]), about, usage.replace(program, name), footer, groups)
    for heading, table in groups.items():
        if heading.startswith(("Commands", "Subcommands")):
            found.commands += [help_of(program, *words, command) for command, _ in table]
    return found


def all_below(program: Help) -> Iterable[Help]:
    for command in program.commands:
        yield command
        yield from all_below(command)


def add_command(page: Page, command: Help) -> None:
    page.command(command.name, command.usage)
    page.text(blocks_of(command.about))
    # --help is listed once, for the whole program.
    page.options([row for name in ("Arguments", "Options") for row in command.groups.get(name, []) if row[0] != "-h,--help"])


def add_footer(page: Page, footer: str, of_all: str) -> None:
    """Without the exit codes that all commands have."""
    if footer == of_all:
        return
    known = [item for block in blocks_of(of_all) if isinstance(block, Items) for item in block.items]
    codes_follow = False
    for block in blocks_of(footer):
        if codes_follow and isinstance(block, Items):
            if own := [item for item in block.items if item not in known]:
                page.paragraph("Exit codes, in addition to the common ones:")
                page.items(own)
        elif block != EXIT_CODES:
            page.block(block)
        codes_follow = block == EXIT_CODES


def add_commands(page: Page, program: Help) -> None:
    """Several in a row can have one footer. It stands with the first if the others are parts of that, else behind them."""
    for footer, alike in itertools.groupby(all_below(program), key=lambda command: command.footer):
        first, *others = alike
        family = all(other.name.startswith(first.name + " ") for other in others)
        add_command(page, first)
        if family:
            add_footer(page, footer, program.footer)
        for other in others:
            add_command(page, other)
        if not family and footer != program.footer:
            page.subheading(", ".join(command.name for command in [first, *others]))
            add_footer(page, footer, program.footer)


def add_sections(page: Page, footer: str) -> None:
    for block in blocks_of(footer):
        if isinstance(block, Paragraph) and re.fullmatch("[A-Z][a-z ]+:", block.text):
            page.heading("Exit status" if block == EXIT_CODES else block.text[:-1])
        else:
            page.block(block)


def page_of(path: str, section: int) -> Page:
    program = help_of(path)
    about, examples, shown = program.about.partition("Examples:\n")
    first, _, _ = joined(about.split("\n")).partition(". ")
    page = Page(program.name, section)
    page.title([program.name], first[0].lower() + first[1:].rstrip(". "))
    page.heading("Synopsis")
    page.lines.append(program.usage)
    page.heading("Description")
    page.text(blocks_of(about))
    if examples:
        page.heading("Examples")
        page.text(blocks_of(shown))
    page.heading("Options")
    page.options(program.groups["Options"])
    if program.commands:
        page.heading("Commands")
        add_commands(page, program)
    add_sections(page, program.footer)
    return page
