# SPDX-License-Identifier: MIT
"""`create.py VERSION` writes the stores of a release. `./dev fixtures` runs it; see README.md."""
from __future__ import annotations

import json
import sys

from dumps import FILES, HERE, ROOT, empty_store, frozen_files, installed_sql
from next_version import CURRENT as SCHEMA_VERSION

# Workers store the host's name and the paths in stack traces, so a namespace gives them neutral ones.
ENTER = (
    'hostname example; mount --rbind "$0" /mnt; PYTHONPATH=${PYTHONPATH//$0//mnt} "${@/#$0//mnt}"'
)
NEUTRAL_HOST = ["unshare", "--map-root-user", "--uts", "--mount", "bash", "-ec", ENTER, str(ROOT)]


def create(version: str) -> None:
    release = HERE / version.partition("rc")[0]  # a candidate has the formats of its release
    if any(path.parent == release for path in frozen_files()):
        sys.exit(
            f"the stores of {release.name} are frozen; set the next version with tools/release/version, "
            "and see doc/internals/migrations.md"
        )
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
    schema = {"version": SCHEMA_VERSION, "sql": installed_sql()}
    (release / "schema.json").write_text(json.dumps(schema, indent=2) + "\n")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    create(sys.argv[1])
