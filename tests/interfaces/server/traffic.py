# SPDX-License-Identifier: MIT
"""Counts the traffic between a store's server and its clients."""
from __future__ import annotations

import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Iterator
from urllib.parse import urlsplit


class CountingProxy(socketserver.ThreadingTCPServer):
    """Clients that use `dsn` add to `round_trips` and to `received`, the bytes from the server."""

    daemon_threads = True

    def __init__(self, dsn: str) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port = urlsplit(dsn).port
        self.dsn = dsn.replace(f":{self.port}", f":{self.server_address[1]}", 1)
        self.round_trips = self.received = 0

    def finish_request(self, client, address) -> None:
        with socket.create_connection(("127.0.0.1", self.port)) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with contextlib.suppress(ConnectionError):
                self.forward(client, server)

    def forward(self, client: socket.socket, server: socket.socket) -> None:
        previous = server
        while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
            if source is server:
                self.received += len(data)
                self.round_trips += previous is client
            (client if source is server else server).sendall(data)
            previous = source


@contextlib.contextmanager
def counting_proxy(dsn: str) -> Iterator[CountingProxy]:
    with CountingProxy(dsn) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.1,), daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
