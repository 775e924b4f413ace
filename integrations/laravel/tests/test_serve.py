# SPDX-License-Identifier: MIT
"""jobqueue:serve runs the dashboard's server on the application's connection."""
import http.client
import json
import re
from contextlib import closing

import pytest

from application import wait_until


@pytest.mark.smoke
def test_serves_the_default_connection(pool):
    server = pool.start("jobqueue:serve", "--listen=127.0.0.1:0", "--read-only")
    pattern = re.compile(r"127\.0\.0\.1:(\d+)/#token=(\w+)\n")
    wait_until(lambda: pattern.search(server.log.read_text()), "the URL")
    port, token = pattern.search(server.log.read_text()).groups()
    with closing(http.client.HTTPConnection("127.0.0.1", int(port), timeout=60)) as client:
        client.request("GET", "/api/info", headers={"Authorization": f"Bearer {token}"})
        info = json.load(client.getresponse())
    assert (info["read_only"], info["hide_payloads"]) == (True, False)
    server.terminate()
    assert server.status() == 0


def test_refuses_another_driver(pool):
    assert "does not use the jobqueue driver" in pool.start("jobqueue:serve", "sync").output(2)
