# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""`python -m jobqueue.celery move`, which moves the tasks in Celery's broker to the store."""
from __future__ import annotations

import argparse
import signal
import sys
import time
from collections import Counter
from collections.abc import Iterator
from functools import partial
from typing import Any

from celery.app.utils import find_app

from .._util.passwords import Dsn, take_arguments
from ._old_broker import Broker, RedisBroker, open_broker, store_message
from ._settings import as_names
from .app import CeleryMixin


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "python -m jobqueue.celery",
        description="Moves the tasks in Celery's broker to the store. Exits with 1 if any remain.",
    )
    add = parser.add_argument
    add("command", choices=["move"])
    add("-A", "--app", required=True, help="the switched application, as for `celery -A`")
    add("-Q", "--queues", help="names with commas (default: task_queues and those of live workers)")
    add("-b", "--broker", type=Dsn, help="the broker's URL (default: broker_url)")
    add("--unacked", action="store_true", help="Redis: also move what killed workers had taken")
    add("--follow", action="store_true", help="keep moving new tasks until stopped")
    return parser


def _describe_remaining(
    broker: RedisBroker, queues: list[str], check_other_queues: bool
) -> Iterator[str]:
    """Yields messages about tasks that Celery's workers hold, or that are not in `queues`."""
    held = Counter(queue for queue, _, _ in broker.unacked())
    for queue in queues:
        if held[queue]:
            yield (
                f'Celery\'s workers hold {held[queue]} in "{queue}"; stop them with SIGTERM and '
                "repeat this command, or add --unacked if none is running"
            )
    if check_other_queues:
        for queue in sorted({*broker.queues(), *held} - set(queues)):
            if count := broker.count(queue) + held[queue]:
                yield f'{count} in "{queue}", which no worker serves; name your queues with -Q'


def _move(app: Any, broker: Broker, arguments: argparse.Namespace) -> list[str]:
    """Moves the tasks that are waiting now. Returns messages about those that remain."""
    served = [queue for worker in app.queue.workers() for queue in worker["queues"]]
    queues = as_names(arguments.queues) or sorted({*app.amqp.queues, *served})
    if arguments.unacked and isinstance(broker, RedisBroker):
        broker.release_unacked(queues)
    remaining = []
    for queue in queues:
        refusals = Counter(broker.move(queue, partial(store_message, app)))
        moved = refusals.pop(None, 0)
        if moved or not arguments.follow:
            print(f"{queue}: moved {moved}", flush=True)
        remaining += [f'{count} in "{queue}": {reason}' for reason, count in refusals.items()]
    if isinstance(broker, RedisBroker) and not arguments.follow:
        remaining += _describe_remaining(broker, queues, check_other_queues=not arguments.queues)
    return remaining


def main() -> int:
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    parser = _parser()
    arguments = parser.parse_args(take_arguments())
    try:
        app = find_app(arguments.app)
    except (ImportError, AttributeError) as error:
        parser.error(f'cannot load the application "{arguments.app}": {error}')
    if not isinstance(app, CeleryMixin):
        parser.error(f'"{arguments.app}" is not a jobqueue.celery.Celery')
    if not (arguments.broker or app.conf.broker_read_url):
        parser.error("broker_url is not set; name Celery's broker with --broker")
    try:
        with open_broker(app, arguments.broker) as broker:
            reported: list[str] = []
            while True:
                remaining = _move(app, broker, arguments)
                for line in remaining:
                    if line not in reported:
                        print(f"not moved: {line}", file=sys.stderr)
                if not arguments.follow:
                    return 1 if remaining else 0
                reported = remaining
                time.sleep(1)
    except Exception as error:  # each transport has its own exception classes
        print(f"error: the move did not finish, so run it again: {error!r}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
