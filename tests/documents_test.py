#!/usr/bin/env python3
"""What the documents say is so.

  documents_test.py names                         README.md, ARCHITECTURE.md, STYLE.md and the tutorials name what is there:
                                                  every `folder/`, `path/file.cc` and `path/file.cc: function`
  documents_test.py pages                         the sections that programs cite exist, and no page names an unreleased version
  documents_test.py rules                         so do the tables that say where each rule is tested, and no rule is left out
  documents_test.py manual PAGES LOCKCTL LOCKD    the manual pages have all that the help texts and the headers have
"""

import glob
import os
import re
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
SKIPPED = 77


# ---- Names ----

DOCUMENTS = ["README.md", "ARCHITECTURE.md", "STYLE.md"] + sorted(glob.glob("docs/tutorials/*.md", root_dir=ROOT))
NAME = re.compile(r"`((?:[\w.-]+/)+(?:[\w-]+\.(?:h|hpp|cc|py|md|toml))?)(?:: (\w+))?`|`(\w+\.md)`")


def complaints(document):
    with open(os.path.join(ROOT, document), encoding="utf-8") as file:
        text = file.read()
    for match in NAME.finditer(text):
        path, function = match.group(1) or match.group(3), match.group(2)
        where = f"{document}:{text.count(chr(10), 0, match.start()) + 1}"
        full = os.path.join(ROOT, path)
        if not os.path.exists(full):
            yield f"{where}: there is no {path}"
        elif function:
            with open(full, encoding="utf-8") as file:
                if not re.search(rf"\b{function}\([^;{{}}]*\)[^;{{}}]*\{{", file.read()):
                    yield f"{where}: {function}() is not defined in {path}"
    if not NAME.search(text):
        yield f"{document}: names nothing, so nothing was checked"


# ---- Pages ----

def wrong_of_pages():
    messages = re.sub(r'"\s*\n\s*"', "", code(ROOT, "lockd", "liblock", "tools")) + read(ROOT, "debian/lib/check-downgrade")
    cited = set(re.findall(r'\\"([^"\\]+)\\" in (?:the manual \()?operating\.md', messages))
    check(len(cited) >= 8, f"only these citations were found: {cited}")
    index = " ".join(read(ROOT, "docs/operating.md").split())
    yield from (f'docs/operating.md needs a link named "{name}", because a program cites it' for name in cited
                if f"[{name}](" not in index)
    for page in glob.glob("*.md", root_dir=ROOT) + glob.glob("docs/**/*.md", root_dir=ROOT, recursive=True):
        for version in re.findall(r"(?<![\d.])0\.[24-8]\.\d(?!\.?\d)", read(ROOT, page)):
            yield f"{page} names version {version}, which was never released"


# ---- Tables of rules ----

RULES = 18  # Of the ring.
FOR_PEOPLE = ["42"]  # Safety rules that no program can keep: what people have to do.
RETIRED = [46, 92]  # The numbers of safety rules that no longer exist are not reused.


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def rows(page, heading, columns):
    """The cells of the table's rows, the head left out."""
    table = re.split("\n##+ ", page.split(f"## {heading}\n", 1)[1], maxsplit=1)[0]
    lines = [line for line in table.splitlines() if line.startswith("|")]
    for line in lines[2:]:
        cells = [cell.strip() for cell in line.strip().removeprefix("|").removesuffix("|").split("|")]
        if len(cells) != columns:
            raise SystemExit(f"{heading}: not {columns} columns: {line}")
        yield cells


def names(cell):
    return re.findall(r"`([^`]+)`", cell)


def code(root, *folders):
    """All there is in the sources and headers of these folders."""
    texts = []
    for folder in folders:
        for place, _, files in os.walk(os.path.join(root, folder)):
            texts += [read(place, file) for file in sorted(files) if file.endswith((".cc", ".h"))]
    return "".join(texts)


class Mutants:
    def __init__(self, root, *folders):
        self.listed = read(root, "tests", "sim", "mutants.cc")
        self.where = "/, ".join(folders) + "/"
        self.code = code(root, *folders)

    def wrong(self, rule, cell):
        for mutant in names(cell):
            if not any(f'{macro}("{mutant}"' in self.code for macro in ("MUTANT", "MUTATE")):
                yield f"{rule}: {mutant} is planted nowhere in {self.where}"
            if f'"{mutant}"' not in self.listed:
                yield f"{rule}: {mutant} is not listed in tests/sim/mutants.cc"


def wrong_of_ring(root):
    """Of docs/internals/protocol.md: its table names functions, scenarios, tests and planted bugs."""
    planted = Mutants(root, "evs")
    seen = []
    for rule, functions, tests, mutants in rows(read(root, "docs/internals/protocol.md"), "The rules, traced", 4):
        seen.append(int(rule))
        for kind, cell in (("functions", functions), ("tests", tests), ("planted bugs", mutants)):
            if not names(cell):
                yield f"rule {rule} has no {kind}"
        for function in names(functions):
            file, name = function.split(": ")
            path = os.path.join(root, "evs", file)
            source = read(path) if os.path.exists(path) else ""
            if not re.search(rf"::{name}\(", source):
                yield f"rule {rule}: there is no {function}"
        for test in names(tests):
            places = [("unit", "evs", test + ".cc"), ("scenarios", test + ".scenario")]
            if not any(os.path.exists(os.path.join(root, "tests", *place)) for place in places):
                yield f"rule {rule}: there is no test {test}"
        yield from planted.wrong(f"rule {rule}", mutants)
    if seen != list(range(1, RULES + 1)):
        yield f"the rules should be 1 to {RULES}, they are {seen}"


def has_test(root, test):
    """`test` is a file below tests/unit/lockd, tests/unit or the root, alone or with the title of a test in it."""
    file, _, title = test.partition(": ")
    for folder in ("tests/unit/lockd", "tests/unit", ""):
        path = os.path.join(root, folder, file)
        if os.path.exists(path):
            # A title may be cut over several lines; a test in Python is a function.
            source = re.sub(r'"\s*\n\s*"', "", read(path))
            return not title or f'"{title}"' in source or re.search(rf"def (test_)?{re.escape(title)}\(", source)
    return False


def wrong_of_locks(root):
    """Checks the table of safety rules in tests/mutants/rule-tests.md against internals/safety.md, the tests and the mutants."""
    page = read(root, "docs/internals/safety.md")
    planted = Mutants(root, "base", "evs", "lockd", "dlm", "liblock")
    traced = set()
    for claim, tests, mutants in rows(read(root, "tests/mutants/rule-tests.md"), "Safety", 3):
        traced.update(re.findall(r"^\d+", claim))
        if not names(tests):
            yield f"{claim}: no test"
        yield from (f"{claim}: there is no test {test}" for test in names(tests) if not has_test(root, test))
        yield from planted.wrong(claim, mutants)
    rules = page.split("\n## The rules\n", 1)[1].split("\n## ", 1)[0]
    stated = re.findall(r"^- \*\*(\d+)", rules, re.M)
    if stated != [str(number) for number in range(1, len(stated) + len(RETIRED) + 1) if number not in RETIRED]:
        yield f"the rules of docs/internals/safety.md should be numbered from 1, they are {stated}"
    yield from (f"rule {rule} of docs/internals/safety.md has no row in tests/mutants/rule-tests.md" for rule in stated
                if rule not in traced and rule not in FOR_PEOPLE)


# ---- Manual pages ----

def check(condition, what):
    if not condition:
        sys.exit(f"FAILED: {what}")


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def words(text):
    return set(re.findall(r"\w{2,}", text))


def helps(program, *commands):
    """All help texts, without what CLI11 says of values: the pages leave it out."""
    text = run(program, *commands, "--help").replace(program, "")
    tables = re.findall(r"^(?:Subc|C)ommands[a-z, ]*:\n((?:  .*\n)*)", text, re.M)
    yield re.sub(r"Excludes:.*|(?<=[A-Z]):\S+| REQUIRED|^[A-Z][a-z, ]*:", "", text, flags=re.M)
    for command in re.findall(r"^  ([\w-]+)", "".join(tables), re.M):
        yield from helps(program, *commands, command)


def comments(header):
    with open(header, encoding="utf-8") as file:
        return re.findall(r"/\*.*?\*/|\block_\w+", file.read(), re.S)


def check_manual(folder, lockctl, lockd):
    """Readers of pages have nothing to complain about, and each word of the help, of the public headers and of the sample
    configuration is in them."""
    pages = sorted(path for path in glob.glob(os.path.join(folder, "man*", "*")) if not os.path.islink(path))
    if missing := [name for name in ("mandoc", "man") if not shutil.which(name)]:
        print(f"PATH has no {', '.join(missing)}; run tools/install-deps --ci")
        sys.exit(SKIPPED)
    for reader in (["mandoc", "-Tlint"], ["man", "--warnings", "--local-file"]):
        ended = subprocess.run([*reader, *pages], capture_output=True, text=True, check=False)
        said = ended.stderr + (ended.stdout if reader[0] == "mandoc" else "")
        check(not said and ended.returncode == 0, f"{reader[0]} complains:\n{said}")

    shown = {path: words(re.sub(".\b", "", run("mandoc", "-Tascii", path))) for path in pages}
    library = set().union(*(text for path, text in shown.items() if path.endswith(".3")))
    headers = glob.glob(os.path.join(ROOT, "liblock", "include", "liblock", "*.h"))
    with open(os.path.join(ROOT, "docs", "lockd.sample.toml"), encoding="utf-8") as file:
        sample = file.read()
    for what, text, page in (
            ("the help of lockctl", " ".join(helps(lockctl)), shown[os.path.join(folder, "man1", "lockctl.1")]),
            ("the help of lockd", " ".join(helps(lockd)), shown[os.path.join(folder, "man8", "lockd.8")]),
            ("docs/lockd.sample.toml", sample, shown[os.path.join(folder, "man5", "lockd.toml.5")]),
            ("the public headers", " ".join(text for header in headers for text in comments(header)), library)):
        check(words(text) and not words(text) - page, f"the manual has not all of {what}: {sorted(words(text) - page)}")


def main(what, *arguments):
    if what == "names":
        found = [complaint for document in DOCUMENTS for complaint in complaints(document)]
    elif what == "pages":
        found = [*wrong_of_pages()]
    elif what == "rules":
        found = [*wrong_of_ring(ROOT), *wrong_of_locks(ROOT)]
    else:
        found = {"manual": check_manual}[what](*arguments)
    sys.exit("\n".join(found) if found else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
