# SPDX-License-Identifier: MIT
"""Messages with a JobQueue\\Secret (rule P3)."""
import pytest
from symfony_app import POOL, TRANSPORT

SERIALIZATION = "Symfony\\Component\\Messenger\\Transport\\Serialization"


@pytest.fixture
def app(pool):
    pool.env["JOBQUEUE_KEYS"] = "A" * 43 + "="
    return pool


@pytest.mark.parametrize(
    "serializer",
    [f"new {SERIALIZATION}\\PhpSerializer()", f"{SERIALIZATION}\\Serializer::create()"],
    ids=["php", "json"],
)
def test_a_serializer_stores_only_the_ciphertext(app, serializer):
    body, revealed = app.run(
        rf"""class SignIn {{ public function __construct(public JobQueue\Secret $token) {{}} }}
        $message = new SignIn(JobQueue\Secret::of('swordfish'));
        $stored = ({serializer})->encode(new Symfony\Component\Messenger\Envelope($message));
        return [$stored['body'], ({serializer})->decode($stored)->getMessage()->token->reveal()]"""
    )
    assert revealed == "swordfish" and "jq1." in body and revealed not in body


@pytest.mark.parametrize(
    "key_id, attempts", [("66687aad", 1), ("00000000", 3)], ids=["changed", "unknown key"]
)
def test_only_an_unknown_key_is_retried(app, key_id, attempts):
    app.send(rf"(new JobQueue\Secret('jq1.{key_id}.{'A' * 40}'))->reveal()")
    app.work("async", stop_after=attempts).output()
    assert app.count("failed") == 1


def test_options_cannot_be_derived_from_a_secret(app):
    command = app.console("app:run", r"$this->bus->dispatch(new Sync(JobQueue\Secret::of('a')))")
    assert "cannot use a Secret" in command.output(1)


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_revealed_secret_is_masked_in_the_stamps_of_a_failed_message(make_app, worker):
    with make_app(worker) as app:
        app.env["JOBQUEUE_KEYS"] = "A" * 43 + "="
        app.php_options.append("-dzend.exception_ignore_args=0")
        app.send(
            r"""$call = fn ($url) => throw new DomainException($url, 7, new Error($url));
            $call('key=' . JobQueue\Secret::of(strrev('hsifdrows'))->reveal())""",
            to="first",
        )
        app.work_until_empty("first")
        stamp = app.run(
            """[$failed] = [...$this->transports->get('second')->all()];
            return serialize($failed->last(Stamp\\ErrorDetailsStamp::class))"""
        )
        assert "DomainException" in stamp and stamp.count("key=***") == 3
        assert "swordfish" not in stamp


def test_no_password_reaches_sentry(app):
    """Rule P2."""
    app.php_options.append("-dzend.exception_ignore_args=0")
    app.env["PASSWORD"] = "swordfish"
    events = app.run(
        rf"""Sentry\init(['before_send' => function ($event) use (&$events) {{
            $events[] = print_r($event->getExceptions(), true);
        }}]);
        $dsn = 'jobqueue:redis://:' . getenv('PASSWORD') . '@127.0.0.1:1';
        $cases = [[$dsn, []], ["$dsn?timout=5", []], [$dsn, ['auth' => getenv('PASSWORD')]]];
        foreach ($cases as $case) {{
            try {{
                (new JobQueue\Symfony\Transport\TransportFactory())
                    ->createTransport($case[0], $case[1], new {SERIALIZATION}\PhpSerializer())
                    ->get();
            }} catch (Throwable $e) {{
                Sentry\captureException($e);
            }}
        }}
        return $events"""
    )
    assert ["swordfish" in event for event in events] == [False] * 3
