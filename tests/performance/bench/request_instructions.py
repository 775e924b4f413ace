# SPDX-License-Identifier: MIT
"""Usage: request_instructions.py PHP OPTION... SCRIPT

Prints the instructions that PHP's web server needs for the URI /nothing, once its caches are warm.
"""
import re
import socket
import subprocess
import sys
import tempfile
import time
from http.client import HTTPConnection
from pathlib import Path

DEADLINE_SECONDS = 120


def request(port: int) -> None:
    connection = HTTPConnection("127.0.0.1", port, timeout=DEADLINE_SECONDS)
    connection.request("GET", "/nothing")
    if (body := connection.getresponse().read()) != b"[]":
        sys.exit(f"request_instructions.py: unexpected response: {body[:1000]!r}")


def await_server(port: int) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while True:
        try:
            return request(port)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def count(php: list[str], script: str, directory: Path) -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    callgrind = "valgrind -q --tool=callgrind --instr-atstart=no --dump-after=php_request_shutdown"
    output = f"--callgrind-out-file={directory}/dump"
    command = [*callgrind.split(), output, *php, "-q", "-S", f"127.0.0.1:{port}", script]
    server = subprocess.Popen(command, cwd=directory, stderr=subprocess.DEVNULL)
    try:
        await_server(port)
        request(port)
        subprocess.run(
            ["callgrind_control", "--instr=on", str(server.pid)], check=True, capture_output=True
        )
        for _ in range(6):
            request(port)
    finally:
        server.kill()
        server.wait()
    # The first dump may cover part of a request, and the last may be incomplete. The minimum leaves
    # out OPcache's periodic check of the files.
    dumps = sorted(directory.glob("dump.*"), key=lambda path: int(path.suffix[1:]))[1:-1]
    return min(int(re.findall(r"^totals: (\d+)", path.read_text(), re.M)[0]) for path in dumps)


with tempfile.TemporaryDirectory() as temporary:
    print(count(sys.argv[1:-1], sys.argv[-1], Path(temporary)))
