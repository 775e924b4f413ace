# SPDX-License-Identifier: MIT
"""Runs `jobqueue serve` on a free port and sends requests to it."""
from __future__ import annotations

import http.client
import json
import os
import re
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = os.environ.get("JOBQUEUE_BIN", str(ROOT / "build/jobqueue"))
TIMEOUT = 60


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()

    @property
    def json(self) -> Any:
        return json.loads(self.text)

    @property
    def error(self) -> tuple[int, str]:
        """The status and the error code."""
        return self.status, self.json["error"]["code"]


class Server:
    """A running server. `token` is the token that it generated, or None with --token-file."""

    def __init__(self, options: list[str], log: Path, program: list[str] | None = None) -> None:
        self.log = log
        command = [*(program or [PROGRAM]), "serve", "--listen=127.0.0.1:0", *options]
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        deadline = time.monotonic() + TIMEOUT
        pattern = r"(http://\S+:(\d+)\S*/)(?:#token=(\w+))?\n"
        while not (found := re.search(pattern, self.output())):
            if self.process.poll() is not None or time.monotonic() > deadline:
                self.process.kill()
                raise AssertionError(f"the server did not start:\n{self.output()}")
            time.sleep(0.01)
        self.url, self.port, self.token = found[1], int(found[2]), found[3]

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Returns the exit code. It may be called again."""
        self.process.send_signal(number)
        try:
            return self.process.wait(TIMEOUT)
        finally:
            self.process.kill()

    def request(
        self,
        method: str,
        path: str,
        headers: dict[str, str | None] | None = None,
        body: bytes | None = None,
        **query: Any,
    ) -> Reply:
        """Sends a request with the token. A header with the value None is omitted."""
        fields = {"Authorization": f"Bearer {self.token}", **(headers or {})}
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
        try:
            connection.request(
                method,
                f"{path}?{urlencode(query)}" if query else path,
                body,
                headers={name: value for name, value in fields.items() if value is not None},
            )
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read())
        finally:
            connection.close()

    def get(self, path: str, **query: Any) -> Any:
        """Returns the JSON of a request that must succeed."""
        return self._succeed("GET", path, query)

    def post(self, path: str, **query: Any) -> Any:
        """Returns the JSON of a request that must succeed."""
        return self._succeed("POST", path, query)

    def _succeed(self, method: str, path: str, query: dict[str, Any]) -> Any:
        reply = self.request(method, path, **query)
        assert reply.status == 200, reply.text
        return reply.json
