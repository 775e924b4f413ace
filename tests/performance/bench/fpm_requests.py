# SPDX-License-Identifier: MIT
"""Usage: fpm_requests.py SCRIPT

Starts php-fpm, requests the URI on each line of the input, and prints each body on one line.
Requests can overlap, so that a slow one does not delay the next.
"""
import sys
from multiprocessing.pool import ThreadPool
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "applications/fpm"))
from fpm import Fpm

CHILDREN = 4


def request(uri):
    try:
        # Proc::totalCpu() needs FFI.
        return fpm.request(sys.argv[1], REQUEST_URI=uri.strip(), PHP_ADMIN_VALUE="ffi.enable=1")
    except OSError as error:  # the pool cannot exit while it waits for input
        return str(error)


with Fpm(CHILDREN) as fpm, ThreadPool(CHILDREN) as pool:
    for body in pool.imap(request, sys.stdin):
        print(body.replace("\n", " "), flush=True)
