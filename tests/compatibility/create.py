# SPDX-License-Identifier: MIT
"""`create.py VERSION` writes the stores of a release. `./dev fixtures` runs it; see README.md."""
from __future__ import annotations

import sys

from dumps import FILES, HERE, ROOT, checksum_of_migration, empty_store, run

# Workers store the host's name and the paths in stack traces, so a namespace gives them neutral ones.
ENTER = (
    'hostname example; mount --rbind "$0" /mnt; PYTHONPATH=${PYTHONPATH//$0//mnt} "${@/#$0//mnt}"'
)
NEUTRAL_HOST = ["unshare", "--map-root-user", "--uts", "--mount", "bash", "-ec", ENTER, str(ROOT)]
# Later migrations must be added here when they are released.
MIGRATIONS = [
    "driver/mysql/sql/schema/activity.sql",
    "driver/mysql/sql/schema/capacity.sql",
    "driver/mysql/sql/schema/coordinator.sql",
    "driver/mysql/sql/schema/job.sql",
    "driver/mysql/sql/schema/job_data.sql",
    "driver/mysql/sql/schema/workers.sql",
    "driver/pgsql/sql/schema.sql",
    "driver/sqlite/sql/schema/queue.sql",
    "driver/sqlite/sql/schema/job.sql",
    "driver/sqlite/sql/schema/job_states.sql",
    "driver/sqlite/sql/schema/job_data.sql",
    "driver/sqlite/sql/schema/workers.sql",
    "driver/sqlite/sql/schema/coordinator.sql",
    "driver/sqlite/sql/schema/views.sql",
    "driver/sqlite/sql/schema/push.sql",
    "driver/sqlite/sql/schema/done.sql",
]


def create(version: str) -> None:
    if run("git", "-C", ROOT, "tag", "--list", f"v{version}"):
        sys.exit(
            f"version {version} is released, so its stores are frozen: raise the version first"
        )
    release = HERE / version
    release.mkdir(exist_ok=True)
    for kind in FILES:
        with empty_store(kind) as store:
            store.run_script("fixture_app.py", *NEUTRAL_HOST)
            text = store.dump()
        for path in str(ROOT), str(store.directory):
            assert path not in text and path.encode().hex() not in text.lower(), f"{kind}: {path}"
        (release / FILES[kind]).write_text(text, encoding="utf-8")
    with empty_store("sqlite") as store:
        store.load(release)
        (release / "expected.txt").write_text(store.run_script("drain.py"), encoding="utf-8")
    lines = [f"{checksum_of_migration(name)} {name}\n" for name in MIGRATIONS]
    (release / "migrations.txt").write_text("".join(lines))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    create(sys.argv[1])
