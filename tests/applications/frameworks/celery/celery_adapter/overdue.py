# SPDX-License-Identifier: MIT
"""A native task that exceeds its timeout."""
import time
from contextlib import suppress

from jobqueue import task


@task("overdue", timeout=0.2, tries=1)
def overdue(resists):
    while resists:
        with suppress(BaseException):
            time.sleep(90)
    time.sleep(90)
