# SPDX-License-Identifier: MIT
"""A client that validates every reply against openapi.json."""
from __future__ import annotations

import json
import time
from typing import Any
from urllib.parse import quote

from jsonschema import Draft202012Validator
from serving import ROOT, TIMEOUT, Reply, Server

DOCUMENT = json.loads((ROOT / "libjobqueue/server/openapi.json").read_text())


class Api:
    """Takes paths as in openapi.json, without "/api/". `segment` replaces the placeholder."""

    def __init__(self, server: Server) -> None:
        self.server = server

    def request(self, method: str, path: str, segment: str | bytes = "", **query: Any) -> Reply:
        operation = DOCUMENT["paths"][f"/api/{path}"][method.lower()]
        escaped = quote(segment, safe="")
        query = {name: value for name, value in query.items() if value is not None}
        reply = self.server.request(
            method, "/api/" + path.format(id=escaped, name=escaped, worker=escaped), **query
        )
        if reply.status == 200:
            response = operation["responses"]["200"]
        else:
            response = DOCUMENT["components"]["responses"]["Error"]
        schema = response["content"]["application/json"]["schema"]
        Draft202012Validator({**schema, "components": DOCUMENT["components"]}).validate(reply.json)
        return reply

    def get(self, path: str, segment: str = "", **query: Any) -> Any:
        reply = self.request("GET", path, segment, **query)
        assert reply.status == 200, reply.text
        return reply.json

    def post(self, path: str, segment: str = "", **query: Any) -> Any:
        reply = self.request("POST", path, segment, **query)
        assert reply.status == 200, reply.text
        return reply.json

    def pages(self, path: str, method: str = "GET", **query: Any) -> list[Any]:
        """Follows `next` to the end."""
        send = self.get if method == "GET" else self.post
        pages = [send(path, **query)]
        while pages[-1]["next"] is not None:
            pages.append(send(path, after=pages[-1]["next"], **query))
        return pages

    def items(self, path: str, **query: Any) -> list[Any]:
        """Returns the items of all pages. The last part of the path names their list."""
        return [item for page in self.pages(path, **query) for item in page[path.split("/")[-1]]]

    def apply(self, action: str, **query: Any) -> int:
        """Runs a bulk action to its end, and returns the number of jobs that it has changed."""
        return sum(page["affected"] for page in self.pages(f"bulk/{action}", "POST", **query))

    def job_ids(self, **query: Any) -> list[str]:
        return [job["id"] for job in self.items("jobs", **query)]

    def doctor(self) -> Any:
        deadline = time.monotonic() + TIMEOUT
        while not (report := self.get("doctor"))["complete"]:
            assert time.monotonic() < deadline
        return report
