# SPDX-License-Identifier: MIT
"""python api.py PORT: stands in for a summarizing API whose clients all share one key.

POST /summaries takes {"text": ...}, and answers with {"summary": ...} after half a second. It
answers 422 for an empty text, and 429 after ten requests in a second or while the file `outage`
exists.
"""
import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

REQUESTS_PER_SECOND = 10
accepted_at: list[float] = []
lock = threading.Lock()


def accept_request() -> bool:
    with lock:
        now = time.monotonic()
        accepted_at[:] = [then for then in accepted_at if now - then < 1]
        if len(accepted_at) >= REQUESTS_PER_SECOND or Path("outage").exists():
            return False
        accepted_at.append(now)
        return True


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"]
        if not accept_request():
            self.reply(429, {"error": "too many requests"})
        elif not text:
            self.reply(422, {"error": "the text is empty"})
        else:
            time.sleep(0.5)
            self.reply(200, {"summary": f"summary of {text}"})

    def reply(self, status: int, body: dict[str, str]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        if status == 429:
            self.send_header("Retry-After", "2")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


class Server(ThreadingHTTPServer):
    request_queue_size = 128  # the default of 5 would delay a burst of connections


Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
