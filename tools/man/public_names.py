"""Finds the public names of the C++ and Python interfaces without compiling or importing them.

Each result is a pair of a class and its member. A top-level name is paired with itself."""

import ast
import re
from pathlib import Path
from typing import Iterator

# These patterns rely on the indentation that clang-format produces.
HIDDEN = re.compile(r"^namespace (?:ringlock::)?detail \{.*?^\}  // namespace|^ private:.*?(?=^\};)|//[^\n]*", re.M | re.S)
TYPE = re.compile(r"^(enum class|class|struct) (\w+) [^{]*\{([^\n]*|.*?^)\};", re.M | re.S)
DECLARATOR = r"(?=[\w\[])(?!template)[^\n(={;]*?(\w+)(?:[({;]| [={])"


def of_cpp(directory: Path) -> Iterator[tuple[str, str]]:
    for header in directory.glob("*.hpp"):
        source = re.sub(r"std::function<.*>", "function", HIDDEN.sub("", header.read_text(encoding="utf-8")))
        for name in re.findall(rf"^(?=inline|using|constexpr){DECLARATOR}", source, re.M):
            yield name, name
        for kind, owner, body in TYPE.findall(source):
            members = re.findall(r"(?:^|,)\s*(\w+)" if kind == "enum class" else rf"\n  {DECLARATOR}", body)
            yield from ((owner, name) for name in [owner, *members])


def members_of(definition: ast.ClassDef) -> Iterator[str]:
    """Yields the methods, the class attributes, and the attributes that are assigned through `self`."""
    for statement in definition.body:
        if isinstance(statement, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield statement.name
            yield from (node.attr for node in ast.walk(statement)
                        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
                        and ast.unparse(node.value) == "self")
        else:
            yield from (node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store))


def of_python(package: Path) -> Iterator[tuple[str, str]]:
    modules = {path.stem: ast.parse(path.read_text(encoding="utf-8")).body for path in package.glob("*.py")}
    del modules["library"]  # Its ctypes structures are private, but share names with public classes.
    exported = next(ast.literal_eval(node.value) for node in modules["__init__"]
                    if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__")
    yield from ((name, name) for name in exported)
    for module, body in modules.items():
        for node in body:
            if isinstance(node, ast.ClassDef) and (node.name in exported or module == "testing"):
                yield from ((node.name, name) for name in members_of(node) if not name.startswith("_"))
