# SPDX-License-Identifier: MIT
"""Builds an imaginary next version of the library: one more migration, and more record fields.

It edits a copy of a few source files, and links them in front of the objects of the real build.
"""
from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SOURCES = ROOT / "libjobqueue"
FIELD = "field-of-the-next-version"
VERSIONS = dict(
    re.findall(r"JOBQ__(\w+)_VERSION = (\d+)", (SOURCES / "driver/common/schema.h").read_text())
)
CURRENT, COMPATIBLE = int(VERSIONS["SCHEMA"]), int(VERSIONS["COMPATIBLE"])
NEXT = CURRENT + 1

Edit = tuple[str, str, str]  # a file, a regular expression and its replacement


def add_migration(driver: str, statements: list[str]) -> Edit:
    literal = json.dumps("".join(f"{statement};\n" for statement in statements))
    pattern = r"(?s)(migrations\[\] = \{.*?)(\};)"
    return f"driver/{driver}/schema.c", pattern, r"\1, " + literal.replace("\\", r"\\") + r"\2"


def add_column_to_every_table(driver: str) -> list[str]:
    """Old clients send their own SQL to these stores, so none of it may depend on column counts."""
    sql = SOURCES / f"driver/{driver}/sql"
    files = sorted(sql.glob("schema/*.sql")) or [sql / "schema.sql"]
    schema = "".join(file.read_text() for file in files)
    tables = re.findall(r"CREATE TABLE (?:IF NOT EXISTS )?(\w+)", schema)
    return [f"ALTER TABLE {table} ADD COLUMN next_version INTEGER" for table in tables]


def schema_edits(compatible: int) -> list[Edit]:
    sqlite = [
        *add_column_to_every_table("sqlite"),
        "DROP VIEW jobqueue_schema_version",
        "CREATE VIEW jobqueue_schema_version AS "
        f"SELECT {NEXT} AS version, {compatible} AS compatible_version",
    ]
    postgres = [
        "ALTER TABLE @.job ADD COLUMN next_version integer",
        f"ALTER TABLE @.schema_version ALTER version SET DEFAULT {NEXT}, "
        f"ALTER compatible_version SET DEFAULT {compatible}",
    ]
    if compatible == NEXT:
        index = f"@.compatible_{COMPATIBLE}"
        postgres.append(f"ALTER INDEX {index} RENAME TO jobqueue_compatible_{NEXT}")
    return [
        ("driver/common/schema.h", r"(JOBQ__SCHEMA_VERSION = )\d+", rf"\g<1>{NEXT}"),
        ("driver/common/schema.h", r"(JOBQ__COMPATIBLE_VERSION = )\d+", rf"\g<1>{compatible}"),
        add_migration("sqlite", sqlite),
        add_migration("pgsql", postgres),
        add_migration("mysql", add_column_to_every_table("mysql")),
    ]


RECORD_EDITS = [
    (  # every record of the coordinator and of steps
        "driver/common/codec.c",
        r"(add_seal\(out, start, JOBQ__RECORD_VERSION\);)",
        rf'\1 jobq__record_extend(out, start, (jobq_slice){{"{FIELD}", {len(FIELD)}}});',
    ),
    (  # every job header
        "payload/header.c",
        r"(int jobq__header_write\(.*\)\n\{)",
        r"\1 jobq__header next = *h; h = &next; next.unknown_count = 1;"
        r' next.unknown = (jobq_slice){"\\xa4next\\xc3", 6};',
    ),
    (  # every history entry: its list gets a nil, which may be the seventh value, and a number
        "core/record/job_error.c",
        r"(put_short_trace\(out, entry->trace\);)",
        r'\1 jobq__buf_add(out, "\\xc0\\x07", 2); out->p[0] += 2;',
    ),
]


def build(directory: Path, compatible: int) -> Path:
    """Returns the directory of a libjobqueue whose stores need schema version `compatible`."""
    build_directory = Path(os.environ["JOBQUEUE_BUILD"])

    def make_variables(text: str) -> list[str]:
        command = ["make", "-s", "-o", "Makefile", f"--eval=print: ; @: $(info {text})", "print"]
        return shlex.split(subprocess.check_output(command, cwd=build_directory, text=True))

    copy = Path(shutil.copytree(SOURCES, directory / "sources"))
    edits = schema_edits(compatible) + RECORD_EDITS
    for name, pattern, replacement in edits:
        text, count = re.subn(pattern, replacement, (copy / name).read_text(), count=1)
        assert count, f"{name} no longer contains {pattern}"
        (copy / name).write_text(text)
    files = {"core/push/view_sql.c", "driver/common/schema.c", "driver/redis/schema.c"}
    files |= {name for name, _, _ in edits}
    command = [
        *make_variables("$(CC)"),
        f"-I{copy}",
        *make_variables("$(AM_CPPFLAGS) $(LIBRARY_CPPFLAGS) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS)"),
        *("-O0", "-w", "-fPIC", "-fvisibility=hidden", "-shared", "-Wl,-soname,libjobqueue.so.0"),
        f"-Wl,--version-script={SOURCES}/libjobqueue.sym",
        *("-o", str(directory / "libjobqueue.so.0")),
        *(str(copy / name) for name in sorted(files) if name.endswith(".c")),
        "-Wl,--allow-multiple-definition",  # the first definition of each function is used
        *("-Wl,--whole-archive", "libjobqueue-core.a", "-Wl,--no-whole-archive"),
        *make_variables("$(LIBRARY_LIBS) $(LIBS)"),
    ]
    subprocess.run(command, cwd=build_directory, check=True)
    return directory
