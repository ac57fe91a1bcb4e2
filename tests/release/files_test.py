"""Looks at the files of a release without running them."""

import hashlib
import re
import tarfile
import zipfile
from pathlib import Path

import pytest

import harness as h
import release_files as files
from client_packages import ROOT, VERSION

GLIBC = re.compile(r"lib(c|m|dl|rt|pthread|resolv|util)\.so\.\d|ld-linux-(x86-64|aarch64)\.so\.\d")
MACHINES = {"x86_64": "X86-64", "aarch64": "AArch64"}
SOURCE_PACKAGES = {"libgmp": "gmp", "libgnutls": "gnutls28", "libhogweed": "nettle", "libmicrohttpd": "libmicrohttpd",
                   "libnettle": "nettle", "libtasn1": "libtasn1-6"}
LICENCE = (ROOT / "LICENSE").read_bytes()


@pytest.fixture(scope="module", params=files.ARCHITECTURES)
def architecture(request):
    return request.param


@pytest.fixture(scope="module")
def tree(architecture, tmp_path_factory):
    folder = tmp_path_factory.mktemp(architecture)
    h.call("tar", "-xf", files.find(files.ARCHIVES[architecture]), cwd=folder)
    assert [path.name for path in folder.iterdir()] == [files.TOP]
    return folder / files.TOP


@pytest.fixture(scope="module")
def binaries(tree):
    """What readelf says about each ELF file."""
    found = {path: h.call("readelf", "--wide", "--file-header", "--dynamic", "--version-info", path)
             for path in tree.rglob("*") if path.is_file() and not path.is_symlink() and path.read_bytes().startswith(b"\x7fELF")}
    programs = {tree / "bin" / name for name in ("lockd", "lockd-agent", "lockd-web", "lockctl")}
    assert {*programs, tree / f"lib/liblock.so.{VERSION}"} <= set(found)
    return found


def test_the_folder_has_exactly_the_files_that_are_tested():
    assert set(files.folder().iterdir()) == {files.find(pattern) for pattern in ("SHA256SUMS", *files.PATTERNS)}


def test_every_file_has_the_right_checksum():
    checked = h.call("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=files.folder()).splitlines()
    assert sorted(checked) == sorted(f"{path.name}: OK" for path in files.folder().iterdir() if path.name != "SHA256SUMS")


def test_the_binaries_need_no_more_than_glibc_2_28(architecture, binaries):
    for path, description in binaries.items():
        assert re.search(rf"Machine:.*{MACHINES[architecture]}", description), path
        versions = set(re.findall(r"Name: GLIBC_(\S+)", description))
        allowed = re.compile(r"2\.(1?\d|2[0-8])(\.\d+)?")  # This also refuses names such as ABI_DT_RELR.
        assert versions or "libcorosync_common" in path.name, path  # That library calls no function of glibc.
        assert [version for version in versions if not allowed.fullmatch(version)] == [], path


def test_the_binaries_find_all_other_libraries_in_the_archive(tree, binaries):
    for path, description in binaries.items():
        entries = [entry for line in re.findall(r"\(R(?:UN)?PATH\).*\[(.*)]", description) for entry in line.split(":")]
        folders = [Path(entry.replace("$ORIGIN", str(path.parent))).resolve() for entry in entries]
        assert all(entry.startswith("$ORIGIN") for entry in entries), (path, entries)
        assert all(folder.is_relative_to(tree) for folder in folders), (path, entries)
        for name in re.findall(r"\(NEEDED\).*\[(.*)]", description):
            assert GLIBC.fullmatch(name) or any((folder / name).exists() for folder in folders), f"{path} needs {name}"


def test_no_link_or_text_refers_to_the_machine_that_built_the_archive(tree, binaries):
    builder = re.compile(rf"(?:(?<![\w./}}-])(?:-[IL])?{re.escape(str(ROOT))}/|/build-release/(?!dist)).*")
    for path in set(tree.rglob("*")) - set(binaries):
        assert path.exists() and path.resolve().is_relative_to(tree), path
        if path.is_file() and not path.is_symlink():
            assert not builder.findall(path.read_text(errors="replace")), path


def test_each_bundled_library_has_its_licence_and_its_source(tree, tmp_path):
    documents = tree / "share/doc/ringlock"
    assert (documents / "LICENSE").read_bytes() == LICENCE
    h.call("tar", "-xf", files.find(files.LIBRARY_SOURCES), cwd=tmp_path)
    descriptions = {path.name.partition("_")[0]: path for path in tmp_path.rglob("*.dsc")}
    shared = {SOURCE_PACKAGES[path.name.partition(".")[0]] for path in tree.glob("lib/ringlock-web/*")}
    assert "gnutls28" in shared and shared <= set(descriptions)
    for package, description in descriptions.items():
        assert "copyright" in (documents / "licenses" / package).read_text().lower()
        parts = re.findall(r"^ ([0-9a-f]{64}) \d+ (\S+)$", description.read_text(), re.M)
        assert parts and parts == [(hashlib.sha256(description.with_name(name).read_bytes()).hexdigest(), name)
                                   for _, name in parts]


def test_a_wheel_has_the_library_of_the_archive(architecture, tree):
    library = zipfile.Path(files.find(files.WHEELS[architecture]), "ringlock/liblock.so.0").read_bytes()
    assert hashlib.sha256(library).digest() == hashlib.sha256((tree / "lib/liblock.so.0").read_bytes()).digest()


@pytest.mark.parametrize("name", [*files.WHEELS.values(), files.PURE_WHEEL, files.TOOZ_WHEEL, files.NPM_PACKAGE,
                                  files.JAVA_CLIENT[0], files.SHEDLOCK[0], files.GO_ARCHIVE])
def test_each_client_carries_the_licence(name):
    if name.endswith("gz"):
        with tarfile.open(files.find(name)) as archive:
            texts = {archive.extractfile(path).read() for path in archive.getnames() if path.endswith("/LICENSE")}
    else:
        with zipfile.ZipFile(files.find(name)) as archive:
            texts = {archive.read(path) for path in archive.namelist() if path.endswith("/LICENSE")}
    assert texts == {LICENCE}
