# SPDX-License-Identifier: MIT
"""Usage: service_manager.py READY_FILE COMMAND...

Starts a worker the way systemd starts a Type=notify service, and checks its sd_notify(3) messages:
READY=1, two watchdog pings, and STOPPING=1 after SIGTERM. Exits with the worker's exit code.
"""
import os
import signal
import socket
import subprocess
import sys
import time

WATCHDOG_SECONDS = 4


def expect_message(expected, seconds):
    """Waits for a notification. Only the worker's main process may send any."""
    deadline = time.monotonic() + seconds
    while True:
        listener.settimeout(max(deadline - time.monotonic(), 0.001))
        message, ancillary, _, _ = listener.recvmsg(4096, 64)
        sender = int.from_bytes(ancillary[0][2][:4], sys.byteorder)
        assert sender == worker.pid, f"process {sender} sent {message!r}"
        if expected in message.decode().split("\n"):
            return


ready_file, *command = sys.argv[1:]
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
listener.bind(os.path.abspath("notify"))
worker = subprocess.Popen(
    ["sh", "-c", 'export WATCHDOG_PID=$$; exec "$@"', "sh", *command],
    env=dict(
        os.environ,
        NOTIFY_SOCKET=listener.getsockname(),
        WATCHDOG_USEC=str(WATCHDOG_SECONDS * 1_000_000),
    ),
)
try:
    expect_message("READY=1", 30)
    for _ in range(2):
        expect_message("WATCHDOG=1", WATCHDOG_SECONDS)
    assert os.path.exists(ready_file), "the worker is ready but has not created its ready file"
    worker.send_signal(signal.SIGTERM)
    expect_message("STOPPING=1", 10)
    sys.exit(worker.wait(30))
finally:
    worker.kill()
