# SPDX-License-Identifier: MIT
"""jobqueue:serve runs the dashboard's server on the store of a transport."""
import http.client
import json
import re
from contextlib import closing

import pytest
from symfony_app import wait_until


@pytest.mark.smoke
def test_serves_the_store_of_a_transport(pool):
    pool.send("")
    server = pool.console(
        "jobqueue:serve", "async", "--listen=127.0.0.1:0", "--read-only", "--allow-host=ops"
    )
    pattern = re.compile(r"127\.0\.0\.1:(\d+)/#token=(\w+)\n")
    wait_until(lambda: pattern.search(server.log.read_text()))
    port, token = pattern.search(server.log.read_text()).groups()
    with closing(http.client.HTTPConnection("127.0.0.1", int(port), timeout=60)) as client:

        def get(path):
            client.request("GET", path, headers={"Authorization": f"Bearer {token}", "Host": "ops"})
            return json.load(client.getresponse())

        info = get("/api/info")
        assert (info["read_only"], info["hide_payloads"]) == (True, False)
        assert [job["display_name"] for job in get("/api/jobs")["jobs"]] == ["App\\Run"]
    server.terminate()
    server.output()
