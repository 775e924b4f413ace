# SPDX-License-Identifier: MIT
"""What the application hides stays hidden."""
import json

import pytest
from application import DRIVER, POOL


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_a_revealed_secret_is_masked_in_the_failed_job(make_app, monkeypatch, worker):
    """Rule P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    with make_app(worker) as app:
        app.php(r"dispatch(new Fixtures\SecretJob(JobQueue\Secret::of('swordfish')));")
        app.work()
        stored = app.php(
            "echo json_encode([app('queue.failer')->all(), Queue::connection()->native()->jobs(state: 'dead')]);"
        )
        assert json.loads(stored)[0][0]["exception"].startswith("RuntimeException: key=*** in ")
        assert "swordfish" not in stored


def work_and_read_log(app):
    app.work()
    return app.php(
        "echo Queue::connection()->native()->jobs(Queue::getQueue(), 'dead')[0]->history[0]['log'];"
    )


def test_a_job_log_has_only_the_default_and_the_listed_channels(pool):
    """Rule N11."""
    channel = {"driver": "single", "path": f"{pool.storage}/logs/other.log"}
    pool.configure(
        {
            "logging.channels.audit": channel,
            "logging.channels.billing": channel,
            "logging.channels.stack.ignore_exceptions": True,
            "jobqueue.job_log_channels": ["billing"],
        }
    )
    pool.php(
        """dispatch(function () {
            Log::info('default');
            Log::channel('audit')->info('audit');
            Log::channel('billing')->info('billing');
            Log::stack(['stack', 'billing'])->info('both');
            throw new Exception();
        });"""
    )
    messages = [line.split()[-1] for line in work_and_read_log(pool).splitlines()]
    assert messages == ["default", "billing", "both"]


MISSING_LINES = (
    r"Log lines are missing, because Monolog\Handler\BufferHandler might redact them. "
    "See the setting job_log_channels."
)


@pytest.mark.parametrize("listed, expected", [([], MISSING_LINES), (["stack"], "LINE")])
def test_a_buffered_default_channel_is_copied_if_listed(pool, listed, expected):
    """Rule N11."""
    pool.configure({"jobqueue.job_log_channels": listed})
    pool.on_boot(
        r"""$buffer = new Monolog\Handler\BufferHandler(Log::getHandlers()[0]);
        $buffer->setFormatter(new Monolog\Formatter\LineFormatter('%message%'));
        $buffer->pushProcessor(fn($record) => $record->with(message: strtoupper($record->message)));
        $buffer->pushProcessor(fn($record) => $record->with(message: 'line'));
        Log::setHandlers([$buffer]);"""
    )
    pool.php("dispatch(function () { Log::info('secret'); throw new Exception(); });")
    assert work_and_read_log(pool) == expected
    assert "line" not in pool.log()  # the processors are still in their order


def test_an_encrypted_job_has_no_log(pool):
    """Rule N11."""
    pool.php(r"dispatch(new Fixtures\EncryptedLoggingJob());")
    assert work_and_read_log(pool) == "" and "diagnosis" in pool.log()


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_only_the_application_gets_the_error_message_of_an_encrypted_job(make_app, worker):
    """Rule P4."""
    with make_app(worker) as app:
        app.php(r"dispatch(new Fixtures\EncryptedLoggingJob());")
        work_and_read_log(app)
        stored = app.php("echo json_encode(Queue::native()->jobs(Queue::getQueue(), 'dead'));")
        error = json.loads(stored)[0]["lastError"]
        assert (error["class"], error["message"]) == ("RuntimeException", "(hidden)")
        assert "DomainException" in stored
        assert "influenza" not in stored and "influenza" in app.log()


def test_no_password_reaches_sentry(pool):
    """Rule P2."""
    dsn = "redis://:swordfish@127.0.0.1:1"
    connections = [
        {"dsn": dsn},
        {"dsn": f"{dsn}?timout=5"},
        {"dsn": [dsn]},
        {"store": dsn},
        {"store": "redis"},
    ]
    pool.configure({"cases": connections, "database.redis.default.url": f"{dsn}:port"})
    events = pool.php(
        r"""ini_set('zend.exception_ignore_args', 0);
        Sentry\init(['before_send' => function ($event) {
            echo json_encode(print_r($event->getExceptions(), true)), "\n";
        }]);
        foreach (config('cases') as $i => $case) {
            config(['queue.connections' => ["case$i" => ['driver' => 'jobqueue'] + $case]]);
            try {
                JobQueue\Laravel\Queue::all(app())["case$i"]->size();
            } catch (Throwable $e) {
                Sentry\captureException($e);
            }
        }"""
    )
    assert ["swordfish" in event for event in events.splitlines()] == [False] * len(connections)
