# SPDX-License-Identifier: MIT
"""Messenger takes a rerun for a new message."""
import pytest
from symfony_app import POOL, TRANSPORT, php_string

# A message that an attempt has changed is stored with all of its stamps.
ADD_STAMP = """$this->events->addListener(Event\\WorkerMessageFailedEvent::class,
    fn ($event) => $event->addStamps(new Stamp\\ValidationStamp([])), 1000)"""


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_rerun_calls_all_handlers_and_has_all_retries(make_app, worker):
    with make_app(worker) as app:
        first = php_string("$this->note('first')")
        second = php_string("$this->note('second'); throw new \\DomainException()")
        app.run(f"$this->bus->dispatch(new Run({first}, {second}))")
        app.work_until_empty("async", on_boot=ADD_STAMP)
        [old] = app.failed_ids()
        assert "not plain data" in app.console("jobqueue", "retry", old, "--set=code=1").output(1)
        new = app.console("jobqueue", "rerun", old).output().split()[-1]
        app.work_until_empty("async", on_boot=ADD_STAMP)
        assert app.notes() == ["first", "second", "second", "second"] * 2
        assert sorted(app.failed_ids()) == sorted([old, new])
