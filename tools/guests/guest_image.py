"""Builds the disk, the kernel and the key that all guests start from, and keeps them in build-guests/."""

import fcntl
import hashlib
import shutil
import subprocess
from pathlib import Path

from guest_root import installed_root

FILES = Path(__file__).resolve().parent / "files"
CACHE = FILES.parents[2] / "build-guests"
KVM_PROBE_SECONDS = 15


def make_disk(path: Path, content: Path, size: str) -> None:
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", content, path, size],
                   check=True, capture_output=True, text=True)


def _kvm_works(kernel: Path) -> bool:
    """Some virtual hosts have a /dev/kvm on which no kernel boots. This kernel has no disk, so it exits if it does boot."""
    try:
        probe = subprocess.run(["qemu-system-x86_64", "-accel", "kvm", "-m", "512", "-nodefaults", "-display", "none",
                                "-no-reboot", "-serial", "stdio", "-kernel", kernel, "-append", "console=ttyS0 panic=-1"],
                               stdin=subprocess.DEVNULL, capture_output=True, timeout=KVM_PROBE_SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return False
    return b"Unable to mount root" in probe.stdout


def _build(root: Path, folder: Path) -> None:
    tree = folder / "tree"
    folder.mkdir()
    subprocess.run(["cp", "--archive", root, tree], check=True)
    shutil.copytree(FILES, tree / "guest")
    subprocess.run(["chroot", tree, "/guest/customize"], env={"PATH": "/usr/sbin:/usr/bin"}, check=True)
    for name, pattern in (("kernel", "boot/vmlinuz-*"), ("initrd", "boot/initrd.img-*"), ("key", "root/.ssh/id_ed25519")):
        shutil.copy(next(tree.glob(pattern)), folder / name)
    make_disk(folder / "disk", tree, "4G")
    shutil.rmtree(tree)
    (folder / "accelerator").write_text("kvm" if _kvm_works(folder / "kernel") else "tcg")


def image() -> Path:
    """Returns a folder with the files disk, kernel, initrd, key and accelerator."""
    CACHE.mkdir(exist_ok=True)
    with open(CACHE / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        root = installed_root(CACHE)
        inputs = [root.name.encode(), *(path.read_bytes() for path in sorted(FILES.iterdir()))]
        folder = CACHE / f"image.{hashlib.sha256(b''.join(inputs)).hexdigest()[:12]}"
        if not folder.exists():
            for outdated in CACHE.glob("image.*"):
                shutil.rmtree(outdated)
            _build(root, CACHE / "image.unfinished")
            (CACHE / "image.unfinished").rename(folder)
    return folder
