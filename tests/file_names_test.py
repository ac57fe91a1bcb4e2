#!/usr/bin/env python3
"""Checks that the source files and pages that are named in a page or a comment exist."""

import re
import sys
from pathlib import Path

from layers_test import tracked_files

ROOT = Path(__file__).resolve().parent.parent
NAME = re.compile(r"(?<![\w./*<>}$-])(?:[\w-]+/)*[\w-]+\.(?:cc|h|hpp|py|md|scenario)\b")
# An assigned string is skipped, because its closing quotes would otherwise look like the start of a docstring.
COMMENT = re.compile(r'= f?"""(?s:.*?)"""|(//.*|/\*(?s:.*?)\*/|# .*|^ *"""(?s:.*?)""")', re.M)
CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.M | re.S)

# These belong to other projects, or are placeholders.
FOREIGN = {"errno.h", "uv.h", "foo.h", "foo.cc", "path/file.cc", "planted.cc"}


def main():
    files = list(tracked_files(str(ROOT)))
    known = FOREIGN | {file.split("/", depth)[-1] for file in files for depth in range(file.count("/") + 1)}
    missing = []
    for file in files:
        if file.endswith(".md"):
            text = CODE_BLOCK.sub("", (ROOT / file).read_text("utf-8"))
        elif file.endswith((".c", ".cc", ".h", ".hpp", ".py", ".js", ".toml", ".cmake", "CMakeLists.txt")):
            text = "\n".join(COMMENT.findall((ROOT / file).read_text("utf-8")))
        else:
            continue
        missing += [f"{file}: {name} does not exist" for name in sorted(set(NAME.findall(text)) - known)]
    sys.exit("\n".join(missing) or 0)


if __name__ == "__main__":
    main()
