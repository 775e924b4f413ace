# SPDX-License-Identifier: MIT
"""A WSGI application. To run it standalone: python -m signup.web [PORT]

POST /users?email=… signs up a user, with the picture as the request body. GET / lists the users and
the state of their jobs. GET /jobs/ID lets scripts poll a job."""
from __future__ import annotations

import json
import sqlite3
import sys
from collections.abc import Callable, Iterable
from html import escape
from typing import Any
from urllib.parse import parse_qs
from wsgiref.simple_server import make_server

from jobqueue import QueueError

from signup.app import database, queue, sign_up


def state_of(job: str) -> str:
    """Returns the job's state for display."""
    info = queue.find(job)
    if info is None:
        return "done"  # finished jobs are deleted unless they were pushed with track=True
    if info.reason:
        return f"{info.state}: {info.reason}"
    return f"{info.state} {info.progress['percent']:.0f} %" if info.progress else str(info.state)


def page() -> str:
    connection = database()
    users = connection.execute(
        "SELECT email, mail_job, picture_job FROM users ORDER BY id"
    ).fetchall()
    connection.close()
    rows = "".join(
        f"<tr><td>{escape(email)}</td><td>{state_of(mail)}</td><td>{state_of(picture)}</td></tr>\n"
        for email, mail, picture in users
    )
    return (
        "<!doctype html><title>Sign-up</title>\n"
        f"<table><tr><th>User</th><th>Mail</th><th>Picture</th></tr>\n{rows}</table>\n"
    )


def route(environ: dict[str, Any]) -> tuple[str, str, str]:
    """Returns the status, content type and body."""
    method, path = environ["REQUEST_METHOD"], environ["PATH_INFO"]
    if method == "POST" and path == "/users":
        picture = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        user = sign_up(parse_qs(environ["QUERY_STRING"])["email"][0], picture)
        return "201 Created", "text/plain", f"{user}\n"
    if method == "GET" and path.startswith("/jobs/"):
        info = queue.find(path.removeprefix("/jobs/"))
        status = (
            {"state": info.state, "progress": info.progress, "result": info.result} if info else {}
        )
        return (
            "200 OK",
            "application/json",
            json.dumps(status or {"state": "done or unknown"}) + "\n",
        )
    if method == "GET" and path == "/":
        return "200 OK", "text/html", page()
    return "404 Not Found", "text/plain", "not found\n"


def app(environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
    try:
        status, content_type, body = route(environ)
    except (QueueError, sqlite3.Error) as error:  # nothing was stored: the client may try again
        status, content_type, body = "503 Service Unavailable", "text/plain", f"{error}\n"
    except (KeyError, ValueError) as error:
        status, content_type, body = "400 Bad Request", "text/plain", f"{error}\n"
    start_response(status, [("Content-Type", f"{content_type}; charset=utf-8")])
    return [body.encode()]


if __name__ == "__main__":
    with make_server("127.0.0.1", int(sys.argv[1]) if len(sys.argv) > 1 else 8000, app) as server:
        print(f"http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
