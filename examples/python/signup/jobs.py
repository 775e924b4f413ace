# SPDX-License-Identifier: MIT
"""The application's tasks and its worker.

python -m jobqueue work --app=signup.jobs:worker --queue=mail,default
"""
from __future__ import annotations

import json
import re

from jobqueue import Job, NotRetryable, Worker, task

from signup.app import DATA_DIR, database, queue


class InvalidPicture(NotRetryable):
    """A permanent error: retrying would not help."""


def shrink(ppm: bytes, job: Job) -> bytes:
    """Halves the size of a PPM image by averaging blocks of four pixels."""
    header = re.match(rb"P6\s+(\d+)\s+(\d+)\s+255\s", ppm)
    if not header or len(ppm) < header.end() + 3 * int(header[1]) * int(header[2]):
        raise InvalidPicture("the picture is not in PPM format")
    width, height, offset = int(header[1]), int(header[2]), header.end()
    small = bytearray(b"P6\n%d %d\n255\n" % (width // 2, height // 2))
    for y in range(0, height - 1, 2):
        upper, lower = offset + 3 * y * width, offset + 3 * (y + 1) * width
        for x in range(0, 3 * (width - 1), 6):
            for c in range(x, x + 3):
                total = ppm[upper + c] + ppm[upper + c + 3] + ppm[lower + c] + ppm[lower + c + 3]
                small.append(total // 4)
        job.progress(100 * y / height, f"row {y} of {height}")
        job.raise_if_interrupted()  # stop if the job was cancelled or its lease was lost
    return bytes(small)


# Each email is written to the outbox for a mail program to send. The file is named after the job,
# so running the job twice does not create a second email.
@task("mail.welcome", queue="mail")
def welcome(job: Job, user: int) -> None:
    connection = database()
    (email,) = connection.execute("SELECT email FROM users WHERE id = ?", [user]).fetchone()
    connection.close()
    (DATA_DIR / "outbox").mkdir(exist_ok=True)
    message = f"To: {email}\r\nSubject: Welcome\r\n\r\nIt is good to have you here.\r\n"
    (DATA_DIR / "outbox" / f"{job.id}.eml").write_text(message, newline="")


@task("picture.shrink")
def shrink_picture(job: Job, user: int, picture: bytes) -> dict[str, object]:
    small = shrink(picture, job)
    (DATA_DIR / "pictures").mkdir(exist_ok=True)
    (DATA_DIR / f"pictures/{user}.ppm").write_bytes(small)
    return {"file": f"pictures/{user}.ppm", "bytes": len(small)}


# Push this from cron every night:
# python -m jobqueue push report.nightly --track --id=report-$(date +%F) --idempotent
@task("report.nightly")
def report(job: Job) -> dict[str, int]:
    connection = database()
    (users,) = connection.execute("SELECT count(*) FROM users").fetchone()
    connection.close()
    summary = {"users": users, "failed": sum(queue.stats(name).dead for name in queue.queues())}
    (DATA_DIR / f"{job.id}.json").write_text(json.dumps(summary))
    return summary


worker = Worker(queue, tasks=[welcome, shrink_picture, report], tries=3, timeout=60)
