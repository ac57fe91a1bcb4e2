"""Parses the declarations and comments of the public C headers, and builds the library's manual pages from them."""

import os
import re
import sys
from dataclasses import dataclass, field
from typing import Iterator

from page import Page, Paragraph, blocks_of, bold

# A comment, a line of the preprocessor, or a declaration: up to the ";" behind its braces, of which there is one pair.
PART = re.compile(r"/\*.*?\*/|#(?:[^\n]*\\\n)*[^\n]*|[a-z](?:/\*.*?\*/|\{(?:/\*.*?\*/|[^}])*\}|[^;{])+;", re.S | re.I)
CODE_WIDTH = 75  # With the two blanks in front.
COMMENT = re.compile(r"/\*.*?\*/", re.S)
MEMBER = re.compile(r"/\*.*?\*/|[^;,/\s][^;,/]*[;,]?", re.S)
DECLARED = re.compile(r"#define (LOCK\w+)|(lock_\w+)\(|(?:struct|enum|typedef uintptr_t) (\w+)")


@dataclass
class Member:
    """Of a struct or an enum."""

    code: str
    text: str


@dataclass
class Declaration:
    name: str
    code: str  # Without comments, in one line; without members.
    text: str  # Of the comment in front of it.
    members: list[Member] = field(default_factory=list)
    goes_on: bool = False  # It stands right behind another one, and the comment in front of that is about both.


@dataclass
class Header:
    about: str
    declarations: list[Declaration]

    def groups(self) -> list[list[Declaration]]:
        """Groups adjacent declarations that share one comment."""
        groups: list[list[Declaration]] = []
        for declaration in self.declarations:
            if declaration.goes_on and groups:
                groups[-1].append(declaration)
            else:
                groups.append([declaration])
        return groups


def fitted(line: str) -> Iterator[str]:
    """Code that is too long for a page: a comment behind it goes before it, and arguments into the next line."""
    indent = line[:-len(line.lstrip())]
    if len(line) > CODE_WIDTH and " // " in line:
        line, _, comment = line.partition(" // ")
        yield f"{indent}// {comment}"
    while len(line) > CODE_WIDTH:
        ends = [match.end() for match in re.finditer(", ", line[:CODE_WIDTH]) if line.count('"', 0, match.end()) % 2 == 0]
        if not ends:
            break
        yield line[:ends[-1] - 1]
        line = f"{indent}    {line[ends[-1]:]}"
    yield line


def text_of(comment: str) -> str:
    """Without the frame of stars. Code stands in comments without a frame, and gets two blanks."""
    first, *others = comment.removeprefix("/*").removesuffix("*/").split("\n")
    lines = [first.strip()]
    for line in others:
        if re.match(r" \*(?: |$)", line):
            lines.append(line[3:].rstrip())
        elif re.match(r" \S", line):  # The formatter has broken a line of text.
            lines[-1] += line
        else:
            lines += fitted("  " + line) if line else [""]
    return "\n".join(lines).strip()


def text_in_line(comment: str) -> str:
    return re.sub(r"\s*\n\s*(?:\* )?", " ", comment.removeprefix("/*").removesuffix("*/").rstrip("\\ \n").strip())


def members_of(body: str) -> Iterator[Member]:
    """A comment is about what stands in front of it in its line, else about what follows."""
    member = Member("", "")
    before = ""
    for match in MEMBER.finditer(body):
        if match[0].startswith("/*"):
            if body[body.rfind("\n", 0, match.start()) + 1:match.start()].strip():
                member.text = f"{member.text} {text_in_line(match[0])}".strip()
            else:
                before = text_in_line(match[0])
            continue
        if member.code:
            yield member
        member = Member(" ".join(match[0].rstrip(";,").split()), before)
        before = ""
    yield member


def declaration_of(code: str, text: str) -> Declaration:
    head, _, rest = code.partition("{")
    plain = " ".join(COMMENT.sub(" ", head if rest else code).split())
    name = DECLARED.search(plain)
    members = [*members_of(rest.rpartition("}")[0])] if rest else []
    return Declaration(next(filter(None, name.groups())) if name else plain, plain, text, members)


def read_header(path: str) -> Header:
    """Types and functions. A comment with nothing right behind it is about all that follow: it goes with the next one."""
    with open(path, encoding="utf-8") as file:
        source = file.read()
    about, body = re.fullmatch(r"\s*(/\*.*?\*/)(.*)", source, re.S).groups()  # type: ignore[union-attr]
    declarations = []
    texts: list[str] = []
    end = 0
    for part in PART.finditer(re.sub(r'extern "C" \{|^\}$', "", body, flags=re.M)):
        if part[0].startswith("/*"):
            texts.append(text_of(part[0]))
        elif part[0][0] != "#" or re.match(r"#define LOCK_(?!API)\w+[ (]", part[0]):
            goes_on = part.start() == end + 1 and not texts
            if part[0][0] == "#":
                texts += map(text_in_line, COMMENT.findall(part[0]))
            declarations.append(declaration_of(part[0].replace("\\\n", " "), "\n\n".join(texts)))
            declarations[-1].goes_on = goes_on
            texts = []
        end = part.end()
    return Header(text_of(about), declarations)


# The functions of each header, as people look for them. A page has the name of its first function.
PAGES = {
    "lock": {
        "lock_connect lock_lease_ms lock_close": "connect to the lock daemon",
        "lock_acquire lock_try lock_release lock_token": "acquire and release a lock",
        "lock_is_held lock_valid_for_ns lock_health": "check whether a lock is still held",
        "lock_on_lost lock_lost_fd lock_next_lost lock_on_jeopardy lock_revocation": "detect lost locks",
        "lock_interrupt lock_wake": "interrupt waits from another thread or a signal handler",
        "lock_dispatch lock_fd lock_timeout_ms lock_state": "use cluster locks in an event loop",
        "lock_acquire_async lock_release_async lock_cancel": "acquire and release a lock without blocking",
        "lock_strerror lock_advice": "describe an error",
    },
    "request": {
        "lock_acquire_with lock_acquire_with_async": "acquire a lock with options",
        "lock_acquire_all lock_acquire_all_async": "acquire several locks atomically",
        "lock_convert lock_convert_async": "change the mode or range of a lock",
        "lock_release_with lock_release_with_async lock_release_nowait": "release a lock and write its value block",
        "lock_keep lock_keep_async": "keep a lock for a minimum time",
        "lock_drop_orphans lock_drop_orphans_async lock_drop_orphans_in": "release orphaned locks",
        "lock_deadlock lock_deadlock_text": "report the cycle of a deadlock",
    },
    "range": {
        "lock_held_range": "lock a part of a resource",
    },
    "recovery": {
        "lock_repair_begin lock_repair_failure lock_repair_lock lock_repair_valid_for_ns lock_repair_commit lock_repair_close":
            "repair the data of a failed holder",
        "lock_failures lock_await_failure lock_retained_locks lock_retention": "list failures and their locks",
        "lock_confirm_failure lock_close_stopped lock_fencing_ticket lock_confirm_fencing":
            "confirm that a failed holder is harmless",
        "lock_adopt lock_declare_recovered": "adopt or free retained locks",
    },
    "lockspace": {
        "lock_join_lockspace lock_join_lockspace_async lock_leave_lockspace lock_leave_lockspace_async lock_on_lockspace":
            "join lockspaces and track their members",
        "lock_chmod_lockspace": "change the permissions of a lockspace",
    },
    "barrier": {
        "lock_barrier_wait lock_barrier_arrive lock_barrier_await lock_barrier_leave lock_barrier_outcome_free":
            "wait for other programs at a barrier",
        "lock_barrier_wait_async lock_barrier_leave_async lock_barrier_withdraw lock_on_barrier_broken":
            "use barriers without blocking",
        "lock_barrier_create lock_barrier_change lock_barrier_cancel lock_barrier_delete": "manage barriers",
        "lock_barriers lock_barrier_uses": "list barriers",
    },
    "evs": {
        "lock_evs_open lock_evs_close lock_evs_self lock_evs_current lock_evs_advice": "open and inspect an instance",
        "lock_evs_dispatch lock_evs_fd": "receive messages and configurations",
        "lock_evs_join lock_evs_leave lock_evs_group_of": "join groups of processes",
        "lock_evs_enter lock_evs_exit": "enter a group with membership views",
        "lock_evs_multicast lock_evs_multicast_joined lock_evs_flush": "send messages to groups of processes",
    },
    "group": {
        "lock_group_enter lock_group_leave lock_group_close lock_group_self lock_group_buffered_bytes lock_group_advice":
            "be a member of a group",
        "lock_group_dispatch lock_group_fd lock_group_send": "send and receive as a member",
        "lock_group_write lock_group_keep_writer lock_group_finish_writer lock_group_read": "save and load a group's state",
        "lock_group_member_id_compare lock_group_view_id_compare lock_group_member_id_text lock_group_view_id_text":
            "compare and print the ids of members and views",
    },
    "fence": {
        "lock_fence_enter lock_fence_leave lock_fence_create lock_fence_open lock_fence_close lock_fence_seen lock_fence_advice "
        "lock_fence_enter_range lock_fence_seen_range": "reject stale fencing tokens",
    },
    "query": {
        "lock_list lock_show lock_show_ranges lock_show_overlapping lock_listing_was_stale lock_last_call":
            "list holders and waiters",
        "lock_status lock_members": "get the status of the daemon and the cluster",
        "lock_ring_status lock_ring_log lock_why": "get the status and history of the ring",
        "lock_past_deadlock": "get recent deadlocks",
        "lock_lockspaces": "list lockspaces",
    },
    "members": {
        "lock_change_members lock_cluster": "add, remove and replace members of the cluster",
    },
    "watch": {
        "lock_watch": "receive lock events",
    },
    "ticket": {
        "lock_ticket_new lock_ticket_wait lock_ticket_obstacle lock_ticket_advice lock_ticket_read lock_ticket_end "
        "lock_ticket_abort lock_ticket_release_sent lock_ticket_free": "follow an operation without callbacks",
        "lock_ticket_connect lock_ticket_lease_ms lock_ticket_stopped lock_ticket_close": "connect a language binding",
        "lock_ticket_acquire lock_ticket_share lock_ticket_keep lock_ticket_token lock_ticket_valid_for_ns "
        "lock_ticket_revocation":
            "take locks from a language binding",
        "lock_ticket_arrive lock_ticket_show lock_ticket_confirm_busy lock_ticket_find_leader lock_ticket_watch_leader "
        "lock_ticket_enter_group lock_ticket_send lock_ticket_quorate lock_ticket_has_unsent":
            "use barriers, queries and groups from a language binding",
        "lock_ticket_enter_member lock_ticket_member_self lock_ticket_member_send lock_ticket_await_change "
        "lock_ticket_read_state lock_ticket_write_state lock_ticket_finish_task":
            "be a member of a group from a language binding",
        "lock_ticket_open_channel lock_ticket_subscribe lock_ticket_next": "wait for tickets in an event loop",
    },
}
TITLES = {
    "lock": "cluster locks from C",
    "request": "advanced lock requests",
    "recovery": "recovery of retained locks",
    "lockspace": "lockspaces and their members",
    "barrier": "barriers for programs on several machines",
    "evs": "totally ordered group messaging",
    "group": "group members with state transfer",
    "query": "queries about locks and the cluster",
    "ticket": "cluster locks for language bindings",
}
# Headers for C++.
CXX = {"lock": "lock", "request": "lock", "range": "lock", "recovery": "recovery", "barrier": "barrier", "evs": "evs",
       "group": "group", "fence": "fence"}
NAME = re.compile(r"\b(?:lock|LOCK)_\w+")


def overview(header: str) -> str:
    return "liblock" if header == "lock" else f"liblock-{header}"


def is_function(declaration: Declaration) -> bool:
    return declaration.code.startswith("LOCK_API ")


def is_callback(declaration: Declaration) -> bool:
    return declaration.code.startswith("typedef") and declaration.code.endswith(");")


def prototype(declaration: Declaration) -> list[str]:
    """Broken behind commas, with the arguments in one column."""
    head, _, arguments = declaration.code.removeprefix("LOCK_API ").partition("(")
    lines = [head + "("]
    for argument in re.findall(r"[^,]+,?", arguments):
        if len(lines[-1]) + len(argument) > 71 and not lines[-1].endswith("("):
            lines.append(" " * min(len(head) + 1, 8))
            argument = argument.strip()
        lines[-1] += argument
    return lines


class Library:
    def __init__(self, folder: str) -> None:
        self.headers = {name.removesuffix(".h"): read_header(os.path.join(folder, name))
                        for name in sorted(os.listdir(folder)) if name.endswith(".h")}
        self.check_all_have_a_page()
        self.all = [declaration for header in self.headers.values() for declaration in header.declarations]
        self.places: dict[str, int] = {}  # In `all`, by name; that of an enum also by the names in it.
        for place, declaration in enumerate(self.all):
            self.places[declaration.name] = place
            for member in declaration.members if "enum" in declaration.code else []:
                self.places[member.code.split(" ")[0]] = place
        self.errors = {member.code.split(" ")[0]: member.text for member in self.all[self.places["lock_error"]].members}

    def check_all_have_a_page(self) -> None:
        for name, header in self.headers.items():
            there = {declaration.name for declaration in header.declarations if is_function(declaration)}
            listed = {function for functions in PAGES.get(name, {}) for function in functions.split()}
            for function in sorted(there ^ listed):
                wrong = "has no manual page: add it to" if function in there else "does not exist: remove it from"
                sys.exit(f"{function} of liblock/{name}.h {wrong} PAGES in tools/man/library.py")

    def places_of(self, text: str) -> set[int]:
        """Of all that it names; "LOCK_OWNER_*" names several."""
        names = set(NAME.findall(text))
        beginnings = tuple(name for name in names if name.endswith("_"))
        return {place for name, place in self.places.items() if name in names or name.startswith(beginnings)}

    def spoken_of(self, functions: list[Declaration]) -> list[Declaration]:
        """All types and constants that these speak of, and what those are made of, in the order of the headers."""
        on_every_page = {self.places["lock_error"], self.places["lock_client"]}
        found = self.places_of(" ".join(f"{function.code} {function.text}" for function in functions))
        new = found
        while new:
            members = (member for place in new for member in self.all[place].members)
            codes = (self.all[place].code for place in new if not is_function(self.all[place]))
            new = self.places_of(" ".join([*codes, *(f"{member.code} {member.text}" for member in members)])) - found
            found |= new
        return [self.all[place] for place in sorted(found - on_every_page) if not is_function(self.all[place])]

    def add_functions(self, page: Page, header: Header, names: set[str]) -> None:
        for group in header.groups():
            if any(one.name in names for one in group) and any(one.text or is_function(one) for one in group):
                tags = [bold(one.name) + ("()" if is_function(one) else "") for one in group if one.name in names]
                page.item([", ".join(tags)], blocks_of("\n\n".join(one.text for one in group if one.text)))

    def add_types(self, page: Page, types: list[Declaration]) -> None:
        if types:
            page.heading("Types and constants")
        for declaration in types:
            if declaration.code.startswith("typedef") and not declaration.members and not declaration.text:
                continue
            page.item([bold(declaration.code.removeprefix("typedef ").rstrip(";"))], blocks_of(declaration.text))
            if declaration.members:
                page.begin_inner()
                for member in declaration.members:
                    page.item([bold(member.code)], blocks_of(member.text))
                page.end_inner()

    def add_errors(self, page: Page, header: Header, functions: list[Declaration]) -> None:
        """Those that the texts name, without what they all begin with."""
        words = set(re.findall(r"\b[A-Z_]+\b", " ".join([header.about, *(function.text for function in functions)])))
        if {function.name for function in functions} & {"lock_health", "lock_watch"}:
            words.discard("LOST")  # A state, and a kind of event.
        errors = [(name, text) for name, text in self.errors.items() if name.removeprefix("LOCK_ERROR_") in words]
        if errors:
            page.heading("Errors")
            for name, text in errors:
                page.item([bold(name)], blocks_of(text))

    def function_page(self, header: str, names: list[str], title: str) -> Page:
        about = self.headers[header]
        page = Page(names[0], 3)
        page.title(names, title)
        functions = [self.all[self.places[name]] for name in names]
        types = self.spoken_of(functions)
        callbacks = [declaration for declaration in types if is_callback(declaration)]
        page.heading("Synopsis")
        page.lines += [".nf", bold(f"#include <liblock/{header}.h>")]
        for declaration in [*callbacks, *functions]:
            page.lines += ["", *(bold(line) for line in prototype(declaration))]
        page.lines.append(".fi")
        page.heading("Description")
        if len(PAGES[header]) == 1:
            page.text(blocks_of(about.about))
        self.add_functions(page, about, {declaration.name for declaration in [*functions, *callbacks]})
        self.add_types(page, [declaration for declaration in types if declaration not in callbacks])
        self.add_errors(page, about, functions)
        self.add_notes(page, header)
        page.see_also([f"{overview(name)}(3)" for name in {header: 0, "lock": 0} if name == "lock" or len(PAGES[name]) > 1])
        return page

    def add_notes(self, page: Page, header: str) -> None:
        name = CXX.get(header)
        page.heading("Notes")
        page.paragraph("Link with `-llock`." + (f" For C++20, use `#include <liblock/{name}.hpp>`." if name else ""))

    def overview_page(self, header: str) -> Page:
        """What holds for all functions of a header, and where they are."""
        about = blocks_of(self.headers[header].about)
        page = Page(overview(header), 3)
        page.title([page.name], TITLES[header])
        page.heading("Synopsis")
        page.lines.append(bold(f"#include <liblock/{header}.h>"))
        page.heading("Description")
        page.text(about)
        page.heading("Functions")
        for names, title in PAGES[header].items():
            page.item([", ".join(f"{bold(name)}(3)" for name in names.split())], [Paragraph(title[0].upper() + title[1:])])
        self.add_types(page, self.left_out_of(header))
        self.add_notes(page, header)
        page.see_also([f"{overview(name)}(3)" if len(pages) > 1 else f"{next(iter(pages)).split()[0]}(3)"
                       for name, pages in PAGES.items() if name != header] if header == "lock" else ["liblock(3)"])
        return page

    def left_out_of(self, header: str) -> list[Declaration]:
        """What no function of it speaks of."""
        functions = [declaration for declaration in self.headers[header].declarations if is_function(declaration)]
        known = {declaration.name for function in functions for declaration in self.spoken_of([function])}
        return [one for one in self.headers[header].declarations if not is_function(one) and one.name not in known]

    def pages(self) -> Iterator[Page]:
        for header, groups in PAGES.items():
            for names, title in groups.items():
                yield self.function_page(header, names.split(), title)
            if len(groups) > 1:
                yield self.overview_page(header)

    def links(self) -> Iterator[tuple[str, str]]:
        """Other names of pages."""
        for header, groups in PAGES.items():
            for names in groups:
                first, *others = names.split()
                yield from ((other, first) for other in others)
            if len(groups) == 1:
                yield overview(header), next(iter(groups)).split()[0]
