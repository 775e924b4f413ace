# SPDX-License-Identifier: MIT
"""A worker frees each finished message without PHP's cycle collector (rule G16)."""
import pytest
from symfony_app import POOL, STOCK, TRANSPORT, php_string

PAYLOAD_BYTES = 100_000
MESSAGES = 12

# Without php.ini, and with php.ini-development, a stack trace holds the arguments of each call.
RECORD_MEMORY = """
gc_disable();
// Symfony collects cycles when the worker is idle, which a busy one never is.
foreach ($this->events->getListeners(Event\\WorkerRunningEvent::class) as $listener) {
    if (is_array($listener) && $listener[1] === 'collectAfter') {
        $this->events->removeListener(Event\\WorkerRunningEvent::class, $listener);
    }
}
ini_set('zend.exception_ignore_args', '0');
$this->events->addListener(Event\\WorkerMessageReceivedEvent::class, fn () => $this->note(memory_get_usage()))
"""

PLAIN = {
    "succeeds": "",
    "is_retried_until_it_fails": "throw new DomainException()",
    "fails_for_good": "throw new Exception\\UnrecoverableMessageHandlingException()",
}
WITH_STEPS = {
    "succeed": "$this->steps->step('a', fn () => 1, undo: fn () => 2)",
    "fail": "$this->steps->step('a', fn () => throw new DomainException())",
    "are_undone": """$this->steps->step('a', fn () => 1, undo: fn () => 2);
        throw new Exception\\UnrecoverableMessageHandlingException()""",
    "give_up": "$this->steps->fail('declined')",
    "are_throttled": """$this->steps->step('a', fn () => $this->steps->job()->deliveries > 1
        ? 1 : throw new JobQueue\\Symfony\\Throttled(0))""",
    "call_a_child": "$this->steps->call('a', new Run('return 1'))",
}
LARGE = f"bin2hex(random_bytes({PAYLOAD_BYTES // 2}))"


def growth(app, message):
    """Returns by how many payloads the worker's memory grows over its last three runs."""
    app.run(f"for ($i = 0; $i < {MESSAGES}; $i++) $this->bus->dispatch({message}); return 1")
    app.work_until_empty("async", on_boot=RECORD_MEMORY)
    sizes = [note for note in app.notes() if isinstance(note, int)]
    assert len(sizes) >= MESSAGES
    return (sizes[-1] - sizes[-4]) / PAYLOAD_BYTES


def running(code):
    return f"new Run({php_string(code + '; //')} . {LARGE})"


@pytest.mark.parametrize("case", PLAIN)
@pytest.mark.parametrize("worker", [STOCK, TRANSPORT, POOL])
def test_the_memory_does_not_grow_with_each_message_that(make_app, worker, case):
    with make_app(worker) as app:
        assert growth(app, running(PLAIN[case])) < 1


@pytest.mark.parametrize("case", WITH_STEPS)
@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_the_memory_does_not_grow_with_each_message_whose_steps(make_app, worker, case):
    with make_app(worker) as app:
        assert growth(app, running(WITH_STEPS[case])) < 1
