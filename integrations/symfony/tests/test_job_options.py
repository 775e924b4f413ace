# SPDX-License-Identifier: MIT
"""JobOptions reaches the job, and stays in effect through Messenger's retries."""
import pytest
from symfony_app import POOL, TRANSPORT

STORE = "$this->transports->get('async')->store"
DISPATCH = """$dispatch = fn ($message, ...$stamps) => $this->bus->dispatch($message, $stamps)
    ->last(Stamp\\TransportMessageIdStamp::class)->getId()"""
ADD_STAMP = """$this->events->addListener(Event\\WorkerMessageReceivedEvent::class,
    fn ($event) => $event->addStamps(new Stamp\\ValidationStamp([])))"""
DESCRIBE = (
    "$describe = fn ($job) => [$job->priority, $job->group, $job->unique, $job->options['tags']]"
)


@pytest.mark.smoke
def test_a_stamp_overrides_the_attribute(pool):
    first, second, dropped, error = pool.run(
        f"""{DISPATCH}; {DESCRIBE};
        $first = $dispatch(new Sync(1));
        $second = $dispatch(new Sync(2), new JobOptions(priority: 9, tags: ['{{shop}}']));
        try {{ $dispatch(new Sync([])); }} catch (InvalidArgumentException $e) {{}}
        return [$describe({STORE}->find($first)), $describe({STORE}->find($second)),
            $dispatch(new Sync(1)) === $first, $e->getMessage()]"""
    )
    assert first == [2, "shop:1", "App\\Sync:1", ["shop:1"]]
    assert second == [9, "shop:2", "App\\Sync:2", ["shop:2", "{shop}"]]
    assert dropped
    assert 'the property "shop" must be a scalar' in error


def test_debounce_keeps_the_last_message(pool):
    assert (
        pool.run(
            f"""{DISPATCH};
        foreach (['a', 'b'] as $code) $ids[] = $dispatch(new Run($code), new JobOptions(unique: '', debounce: 60));
        return [{STORE}->stats('async')->delayed, $this->transports->get('async')->find($ids[0])->getMessage()->code]"""
        )
        == [1, "b"]
    )


@pytest.mark.parametrize(
    "value",
    [
        "%d",
        "new DateTimeImmutable('@%d')",
        "new ArrayObject([%d])",
        "(object) ['nested' => [0.1 * %d]]",
        "new Symfony\\Component\\Messenger\\Envelope(new Run('%d'))",
    ],
    ids=["number", "date", "internal object", "nested", "private property"],
)
def test_debounce_without_a_key_compares_the_properties(pool, value):  # rule A13
    def delayed_after(number):
        return pool.run(
            f"""{DISPATCH};
            $message = (object) ['value' => {value % number}];
            $dispatch($message, new JobOptions(debounce: 60, priority: random_int(0, 9)),
                new Stamp\\TransportNamesStamp('async'));
            return {STORE}->stats('async')->delayed"""
        )

    assert [delayed_after(number) for number in (1, 1, 2)] == [1, 1, 2]


def test_a_derived_key_depends_on_the_secret_of_the_application(pool):  # rule A13
    key, with_secret = pool.run(
        f"""{DISPATCH};
        $id = $dispatch($message = new Run('1234'), new JobOptions(debounce: 60));
        return [{STORE}->find($id)->unique, JobQueue\\Shared\\ValueDigest::of($message, 'test')]"""
    )
    assert key == f"App\\Run:{with_secret}"


def test_a_key_is_derived_without_a_secret_too(pool):  # rule A13
    assert pool.run(
        """$bag = new Symfony\\Component\\DependencyInjection\\ParameterBag\\ContainerBag(
            new Symfony\\Component\\DependencyInjection\\Container());
        $serializer = new Symfony\\Component\\Messenger\\Transport\\Serialization\\PhpSerializer();
        $payloads = new JobQueue\\Symfony\\Transport\\PayloadBuilder($serializer, null, $bag);
        return $payloads->digest(new Run('a')) !== $payloads->digest(new Run('b'))"""
    )


def test_debounce_refuses_an_array_that_contains_itself(pool):  # rule A13
    error = pool.run(
        f"""{DISPATCH}; $list = []; $list[] = &$list;
        $stamps = [new JobOptions(debounce: 60), new Stamp\\TransportNamesStamp('async')];
        try {{ $dispatch((object) ['list' => $list], ...$stamps); }}
        catch (InvalidArgumentException $e) {{ return $e->getMessage(); }}"""
    )
    assert "an array contains itself" in error


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_an_attempt_that_threw_is_a_failure_of_the_same_job(make_app, worker):
    with make_app(worker) as app:
        [id] = app.send("throw new DomainException('boom')", stamps="new JobOptions(unique: 'a')")
        app.work("async", stop_after=3).output()
        history, counts = app.run(
            f"""$minutes = {STORE}->stats('async')->perMinute;
            return [array_column({STORE}->find('{id}')->history, 'class'),
                array_map(fn ($name) => array_sum(array_column($minutes, $name)), ['failed', 'done'])]"""
        )
        assert (history, counts) == (["DomainException"] * 3, [3, 0])


@pytest.mark.parametrize("changed", [False, True], ids=["same-job", "copy"])
def test_the_options_survive_retries_and_the_retry_command(pool, changed):
    listen = f"""{DESCRIBE};
        $this->events->addListener(Event\\WorkerMessageReceivedEvent::class, function ($event) use ($describe) {{
            $job = {STORE}->find($event->getEnvelope()->last(Stamp\\TransportMessageIdStamp::class)->getId());
            $this->note([...$describe($job), count($event->getEnvelope()->all(Stamp\\ValidationStamp::class))]);
            if ({int(changed)}) $event->addStamps(new Stamp\\ValidationStamp([]));
        }})"""
    pool.run(
        "$this->bus->dispatch(new Sync(1, 'throw new Error()'), [new JobOptions(priority: 9)])"
    )
    pool.work("async", on_boot=listen, stop_after=3).output()
    pool.console("messenger:failed:retry", "--force", *pool.failed_ids()).output()
    pool.work("async", on_boot=listen, stop_after=1).output()
    stamps = [0, 1, 2, 2] if changed else [0] * 4
    assert pool.notes() == [[9, "shop:1", "App\\Sync:1", ["shop:1"], count] for count in stamps]


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_changed_message_keeps_its_job(make_app, worker):
    """Rule E4."""
    change = """$this->events->addListener(Event\\WorkerMessageReceivedEvent::class, function ($event) {
        $event->getEnvelope()->getMessage()->moveToNextShop();
        $this->note(Stamp\\RedeliveryStamp::getRetryCountFromEnvelope($event->getEnvelope()));
    })"""
    with make_app(worker) as app:
        id = app.run(f"{DISPATCH}; return $dispatch(new Sync(1, 'throw new DomainException()'))")
        app.work("async", on_boot=change, stop_after=3).output()
        assert (app.notes(), app.failed_ids()) == ([0, 1, 2], [id])
        attempts, errors, shop, options = app.run(
            f"""{DESCRIBE}; $job = {STORE}->find('{id}');
            return [$job->attempt, array_column($job->history, 'class'), $job->arguments['shop'], $describe($job)]"""
        )
        assert (attempts, errors, shop) == (3, ["DomainException"] * 3, 3)
        assert options == [2, "shop:3", "App\\Sync:1", ["shop:1", "shop:2", "shop:3"]]


def test_steps_are_replayed_with_the_unchanged_message(pool):
    pool.send("$this->steps->step('a', fn () => 1); if ($this->first()) throw new Error()")
    count_stamps = """$this->events->addListener(Event\\WorkerMessageReceivedEvent::class,
        fn ($event) => $this->note(count($event->getEnvelope()->all(Stamp\\ValidationStamp::class))))"""
    pool.work("async", on_boot=f"{count_stamps}; {ADD_STAMP}", stop_after=2).output()
    assert (pool.notes(), pool.run(f"return {STORE}->stats('async')->backlog")) == ([0, 0], 0)


@pytest.mark.parametrize("on_boot", ["", ADD_STAMP], ids=["unchanged", "changed"])
def test_an_ordered_group_waits_for_a_retry(pool, on_boot):
    pool.run(f"{STORE}->limit('async', 'account', ordered: true)")
    pool.send(
        "$this->note(1); if ($this->first()) throw new Error()",
        "$this->note(2)",
        stamps="new JobOptions(group: 'account')",
    )
    pool.work("async", on_boot=on_boot, stop_after=3).output()
    assert pool.notes() == [1, 1, 2]


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_an_attempt_that_threw_is_a_failure_even_if_a_copy_replaces_the_job(make_app, worker):
    """The stamp changes each retry, and Doctrine's failure transport stores a copy of the last."""
    with make_app(worker) as app:
        app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        app.send("throw new DomainException('boom')", stamps="new JobOptions(unique: 'a')")
        app.work("async", on_boot=ADD_STAMP, stop_after=3).output()
        counts = app.run(
            f"""$stats = {STORE}->stats('async');
            $sum = fn ($name) => array_sum(array_column($stats->perMinute, $name));
            return ['failed' => $sum('failed'), 'done' => $sum('done'), 'dead' => $stats->dead,
                'copies' => $this->transports->get('failed')->getMessageCount()]"""
        )
        assert counts == {"failed": 3, "done": 0, "dead": 0, "copies": 1}


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_throttled_pauses_the_class_without_a_retry(make_app, worker):
    with make_app(worker) as app:
        [id] = app.send("throw new JobQueue\\Symfony\\Throttled(3600)")
        app.work_until_empty("async")
        assert (
            app.run(
                f"""$job = {STORE}->find('{id}');
            return [$job->state, $job->failures, array_column({STORE}->pauses(), 'name')]"""
            )
            == ["delayed", 0, ["App\\Run"]]
        )


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_limit_that_has_left_the_configuration_is_removed(make_app, worker):
    with make_app(worker) as app:
        app.run(
            f"""JobQueue\\Shared\\ConfiguredLimits::declare({STORE}, [
                ['queue' => 'async', 'name' => 'symfony:Removed', 'rate' => 1],
                ['queue' => 'failed', 'name' => 'symfony:NotConsumed', 'rate' => 1],
            ], 'Symfony', 'symfony:');
            {STORE}->reserve('async');
            {STORE}->limit('async', name: 'Manual', rate: 1)"""
        )
        app.work_until_empty("async")
        names = app.run(f"return array_column({STORE}->limits(), 'name')")
        assert sorted(names) == ["Manual", "NotConsumed"]
