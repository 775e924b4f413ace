# SPDX-License-Identifier: MIT
"""The result of Queue.using(connection): a proxy whose pushes join the application's transaction.

The C library composes the SQL of a push, and calls View._execute() to run each statement on the
application's connection. That callback is synchronous. For an async connection, View.call()
therefore runs the library in a thread, which hands each statement back to the event loop.
"""
from __future__ import annotations

import contextvars
import itertools
import threading
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from .. import _core
from .._database.connections import Parameters, client_of, identity_of, values_of
from .._util.values import placeholders_of
from ..queue import Message, PushResult, Queue
from .flows import Flow

R = TypeVar("R")

SYNCHRONOUS_PUSH = (
    "cannot push synchronously through an async connection; await apush(), apush_many(), "
    "abatch(), achain(), agraph() or asignal()"
)

# In the thread of an async call: passes a statement to the task that awaits the call.
_forward: contextvars.ContextVar[Callable[[str, Parameters], Any]] = contextvars.ContextVar(
    "forward"
)

_ids: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
_new_ids = itertools.count(1)


def _id_of(connection: Any) -> int:
    """Returns a number for the connection that, unlike id(), is never reused for another.

    The C library checks that a connection leads to the job store's database, and uses the number to
    avoid repeating that check.
    """
    try:
        return _ids.get(connection) or _ids.setdefault(connection, next(_new_ids))
    except TypeError:  # the class does not allow weak references
        return next(_new_ids)


class View:
    """Has the push methods of a Queue. All other attributes are those of the Queue itself."""

    def __init__(self, queue: Queue, connection: Any, *, is_derived: bool = False) -> None:
        """`is_derived`: the queue's DSN comes from the connection's current settings (rule B14)."""
        self._queue = queue
        self._is_derived = is_derived
        self._client = client_of(connection)
        self._connection_id = _id_of(identity_of(connection))
        self.native()  # rejects a store that is not an SQL database
        if self._client.driver != queue.driver:
            raise ValueError(
                f"using(): expected a connection to the store's database, {queue.dsn}, "
                f"got a {self._client.driver} connection"
            )

    def __getattr__(self, name: str) -> Any:
        return getattr(self._queue, name)

    def __repr__(self) -> str:
        return f"<view of {self._queue!r}>"

    def native(self) -> _core.Queue:
        """Returns a C queue that calls _execute(). Pushes can overlap, so each needs its own."""
        return self._queue._view(
            self._execute,
            placeholders_of(self._client.paramstyle),
            self._connection_id,
            self._client.in_transaction(),
            self._is_derived,
        )

    def _execute(self, sql: str, parameters: Parameters) -> list[bytes | None]:
        execute = _forward.get(None) if self._client.is_async else self._client.execute
        if execute is None:
            raise TypeError(SYNCHRONOUS_PUSH)
        return values_of(execute(sql, parameters))

    def push(self, /, *args: Any, **options: Any) -> str:
        return self.native().push(*args, **options)

    def _push_chunk(self, items: list[Message], /) -> list[PushResult]:
        return self.native()._push_chunk(items)

    def _create_flow(self, flow: Flow) -> str:
        return self.native()._store_flow(*flow, None, False)  # no preassigned id, not a dry run

    def _signal(self, id: str, name: str, value: Any, key: str | None, /) -> bool:
        return self.native()._signal(id, name, value, key)

    # These functions of Queue run with a View as `self`. They push only through the four methods
    # above, which the async ones run through self._thread().call().
    push_many: Any = Queue.push_many
    batch: Any = Queue.batch
    chain: Any = Queue.chain
    graph: Any = Queue.graph
    signal: Any = Queue.signal
    apush: Any = Queue.apush
    apush_many: Any = Queue.apush_many
    abatch: Any = Queue.abatch
    achain: Any = Queue.achain
    agraph: Any = Queue.agraph
    asignal: Any = Queue.asignal

    def _thread(self, purpose: str) -> View:
        """Makes Queue's async methods use call() below, instead of the Queue's own thread."""
        return self

    async def call(self, function: Callable[[], R], undo: None = None) -> R:
        """Returns function(), a blocking push, while its SQL runs in the current asyncio task.

        Because this task executes the statements, none can follow its cancellation. The function
        gets a new thread, since a shared one could be occupied by a push that waits for this task's
        transaction. `undo` is unused, and only matches the signature of CallThread.call().
        """
        if not self._client.is_async:  # such a connection may be tied to this thread
            return function()
        import asyncio

        loop = asyncio.get_running_loop()
        # The thread sends (sql, parameters, reply) for each statement, and None when it is done.
        requests: asyncio.Queue[tuple[str, Parameters, Future[Any]] | None] = asyncio.Queue()
        outcome: Future[R] = Future()
        task_ended: Future[None] = Future()

        def forward(sql: str, parameters: Parameters) -> Any:
            """Runs in the thread, and blocks until the loop below has executed the statement."""
            reply: Future[Any] = Future()
            loop.call_soon_threadsafe(requests.put_nowait, (sql, parameters, reply))
            wait([reply, task_ended], return_when=FIRST_COMPLETED)
            return reply.result(timeout=0)  # raises if the task was cancelled before it replied

        def run_in_thread() -> None:
            _forward.set(forward)
            try:
                outcome.set_result(function())
            except BaseException as error:
                outcome.set_exception(error)
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(requests.put_nowait, None)

        context = contextvars.copy_context()
        threading.Thread(
            target=context.run, args=(run_in_thread,), name="jobqueue-view", daemon=True
        ).start()

        try:
            while request := await requests.get():
                sql, parameters, reply = request
                try:
                    reply.set_result(await self._client.execute(sql, parameters))
                except Exception as error:
                    reply.set_exception(error)
        finally:
            task_ended.set_result(None)
        return outcome.result()
