"""Tests where the released programs come from. A script replaces the build, which takes minutes and is in the long run."""

import shutil
import tarfile

import pytest

COMMITS = ["08ab684", "734578d", "2017df0"]
BUILD = r"""#!/bin/sh
echo $1 >>built
mkdir -p $2/$1/packages
for program in lockd lockctl; do
  printf '#!/bin/sh\necho built' >$2/$1/$program
  chmod +x $2/$1/$program
done
test ! -e fault
"""


@pytest.fixture
def provide(project):
    """Fills a new build directory, and checks the exit code and which releases had to be built."""
    def run(builds, code=0):
        project.write("built", "")
        shutil.rmtree(project.root / "build", ignore_errors=True)
        ended = project.run("tests/cluster/released/programs", "build/released", RINGLOCK_RELEASE_ARCHIVES="archives",
                            PKG_CONFIG_LIBDIR="none", PKG_CONFIG_PATH="")
        assert (ended.returncode, (project.root / "built").read_text().split()) == (code, builds), ended
        return ended.stdout
    project.write("tests/cluster/released/build", BUILD)
    project.commit()
    for commit in COMMITS:
        project.git("tag", commit)
    return run


def origins(project):
    return [project.run(f"build/released/{commit}/lockd").stdout.strip() for commit in COMMITS]


def test_each_release_is_built_once_and_a_failed_build_is_not_kept(project, provide):
    project.write("fault", "")
    assert "could not be built" in provide(COMMITS[:1], code=1)
    (project.root / "fault").unlink()
    provide(COMMITS)
    provide([])
    assert origins(project) == ["built"] * len(COMMITS)


def test_an_archive_is_used_only_if_its_programs_run(project, provide):
    project.write("archives/734578d.tar.xz", "damaged")
    for commit, script in (("08ab684", "echo archive"), ("2017df0", "exit 127")):
        for program in ("lockd", "lockctl"):
            project.write(f"{commit}/{program}", f"#!/bin/sh\n{script}")
        with tarfile.open(project.root / f"archives/{commit}.tar.xz", "w:xz", preset=0) as archive:
            archive.add(project.root / commit, commit)
    provide(COMMITS[1:])
    assert origins(project) == ["archive", "built", "built"]


def test_a_missing_commit_is_a_skip(project, provide):
    project.git("tag", "--delete", "08ab684")
    assert "Skipped [08ab684]: the Git history lacks" in provide(COMMITS[1:], code=77)
