# SPDX-License-Identifier: MIT
"""A private php-fpm, and a FastCGI client for it.

The benchmark runs `fpm.py SCRIPT COUNT`, which prints the bodies of COUNT responses.
"""
import os
import socket
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

BEGIN_REQUEST, PARAMS, STDIN, STDOUT = 1, 4, 5, 6
RESPONDER = 1
HEADER = struct.Struct(">BBHHBx")  # version, type, request id, content length, padding length
DEADLINE_SECONDS = 60


def find_binary():
    """Returns the php-fpm that belongs to the tested PHP, or None."""
    php = os.environ.get("TEST_PHP_EXECUTABLE", "php")
    code = "echo PHP_PREFIX, '/sbin/php-fpm ', PHP_MAJOR_VERSION, '.', PHP_MINOR_VERSION;"
    path, version = subprocess.check_output([php, "-n", "-r", code], text=True).split()
    return next(filter(os.path.exists, (path + version, path)), None)


def record(kind, content=b""):
    return HEADER.pack(1, kind, 1, len(content), 0) + content


def parameter(name, value):
    name, value = name.encode(), str(value).encode()
    return struct.pack(">II", len(name) | 1 << 31, len(value) | 1 << 31) + name + value


class Fpm:
    def __init__(self, children=1):
        self.children = children

    def __enter__(self):
        self.temporary = tempfile.TemporaryDirectory()
        self.directory = directory = Path(self.temporary.name)
        self.scripts = 0
        log = directory / "log"
        log.touch()
        (directory / "conf").write_text(
            f"[global]\nerror_log={log}\n"
            f"[pool]\nlisten={directory}/socket\npm=static\nclear_env=no\n"
            f"pm.max_children={self.children}\n"
        )
        settings = ["-ddisplay_errors=1"]
        if extension := os.environ["JOBQUEUE_EXTENSION"]:  # empty for a benchmark's stock side
            settings.append(f"-dextension={extension}")
        self.process = subprocess.Popen([find_binary(), "-FR", "-y", directory / "conf", *settings])
        while "ready to handle connections" not in log.read_text():
            assert self.process.poll() is None, log.read_text()
            time.sleep(0.02)
        return self

    def __exit__(self, *exception):
        self.process.terminate()
        self.process.wait()
        self.temporary.cleanup()

    def request(self, script, **variables):
        """Returns the response's body. The variables appear in $_SERVER."""
        variables |= {"SCRIPT_FILENAME": script, "REQUEST_METHOD": "GET"}
        output = b""
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as stream:
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(f"{self.directory}/socket")
            connection.sendall(
                record(BEGIN_REQUEST, struct.pack(">H6x", RESPONDER))
                + record(PARAMS, b"".join(parameter(*pair) for pair in variables.items()))
                + record(PARAMS)
                + record(STDIN)
            )
            while header := stream.read(HEADER.size):
                _, kind, _, length, padding = HEADER.unpack(header)
                content = stream.read(length + padding)[:length]
                if kind == STDOUT:
                    output += content
        return output.partition(b"\r\n\r\n")[2].decode()

    def evaluate(self, code, **variables):
        # Use a new file each time, because OPcache would keep running the old code of a rewritten
        # one.
        self.scripts += 1
        script = self.directory / f"{self.scripts}.php"
        script.write_text(f"<?php {code}")
        return self.request(script, **variables)


if __name__ == "__main__":
    with Fpm() as fpm:
        for _ in range(int(sys.argv[2])):
            print(fpm.request(sys.argv[1]))
