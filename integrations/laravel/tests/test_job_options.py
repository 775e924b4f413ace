# SPDX-License-Identifier: MIT
"""Priorities, groups, unique keys, debouncing, tags and limits of jobs, listeners, mailables and notifications."""
import json

import pytest
from application import DRIVER, POOL

CLASSES = r"""
use JobQueue\Laravel\Attributes\{Debounce, Priority, Unique};
use Illuminate\Contracts\Queue\ShouldQueue;

#[Priority(5)] class Urgent extends Fixtures\TestJob { use JobQueue\Laravel\HasPriority; }
#[Unique] class Once extends Fixtures\TestJob {}
#[Debounce(3600)]
class Debounced extends Fixtures\TestJob { public $uniqueId = 'all'; }
#[Priority(5), Unique] class Everything extends Fixtures\TestJob {
    function tags() { return ['report']; }
}
#[Priority(3), Unique] class Listener implements ShouldQueue {
    function handle($event) {}
    function uniqueId($event) { return $event->user->id; }
    function messageGroup($event) { return "user:{$event->user->id}"; }
}
#[Priority(2), Unique] class Letter extends Illuminate\Mail\Mailable implements ShouldQueue {
    function messageGroup() { return 'letters'; }
    function tags() { return ['letter']; }
}
#[Priority(1), Unique] class Alert extends Illuminate\Notifications\Notification implements ShouldQueue {
    use Illuminate\Bus\Queueable;
    function via() { return ['mail', 'database']; }
}
class Registered { function __construct(public $user) {} }
function user($id) { return (new App\Models\User)->forceFill(['id' => $id]); }
function store() { return Queue::connection()->native(); }
function stored($state) {
    $describe = fn ($job) => [substr($job->name, 8), $job->priority, $job->group, $job->options['tags'] ?? []];
    echo json_encode(array_map($describe, store()->jobs(Queue::getQueue(), JobQueue\State::from($state))));
}
"""


@pytest.fixture
def app(pool):
    pool.on_boot(CLASSES)
    return pool


def stored(app, state="ready"):
    return json.loads(app.php(f"stored('{state}');"))


@pytest.mark.smoke
def test_priority_orders_jobs_and_duplicates_are_dropped(app):
    app.php(
        """
        dispatch(job('has a priority of its own', priority: 'high'));
        dispatch(job('attribute', class: 'Urgent'));
        dispatch(job('fluent', class: 'Urgent'))->withPriority(9);
        dispatch(job('unique', class: 'Once', uniqueId: 1));
        Queue::bulk([job('dropped', class: 'Once', uniqueId: '1'), job('other id', class: 'Once', uniqueId: 2)]);
        try { Queue::push(job('bad', queuePriority: 10)); } catch (InvalidArgumentException $e) { record($e->getMessage()); }
        """
    )
    app.work()
    error, *ran = app.notes()
    assert error.endswith(r"priority of Fixtures\TestJob must be an integer from 0 to 9, got 10")
    assert ran == [
        "fluent 1",
        "attribute 1",
        "has a priority of its own 1",
        "unique 1",
        "other id 1",
    ]


def test_debounce_runs_the_latest_dispatch_after_the_delay(app):
    app.configure({"queue.connections.tested.dsn": "memory:"})
    app.php(
        """
        dispatch(job('first', class: 'Debounced'));
        Queue::bulk([job('latest', class: 'Debounced')]);
        record([Queue::size(), Queue::pop()]);
        JobQueue\\Internal\\QueueInternals::advanceTime(store(), 3601);
        Artisan::call('queue:work --once');
        """
    )
    assert app.notes() == [[1, None], "latest 1"]


def test_listeners_mailables_and_notifications_are_unique_per_recipient(app):
    app.php(
        """
        Event::listen(Registered::class, Listener::class);
        foreach ([1, 1, 2] as $id) {
            event(new Registered(user($id)));
            Mail::to("$id@example.com")->send(new Letter);
            user($id)->notify(new Alert);
        }
        """
    )
    assert sorted(stored(app) + stored(app, "blocked")) == [
        *[["Alert", 1, None, [r"App\Models\User:1"]]] * 2,
        *[["Alert", 1, None, [r"App\Models\User:2"]]] * 2,
        *[["Letter", 2, "letters", ["letter"]]] * 2,
        ["Listener", 3, "user:1", [r"App\Models\User:1"]],
        ["Listener", 3, "user:2", [r"App\Models\User:2"]],
    ]


def test_tags_are_cut_to_what_the_store_accepts(app):
    app.php(
        r"""
        class Tagged extends Fixtures\TestJob {
            function tags() { return ["a,b\n", '', null, str_repeat('é', 64), "\xff", ...range(1, 50)]; }
        }
        dispatch(job('a', class: 'Tagged'));
        dispatch(job('b', users: new Illuminate\Database\Eloquent\Collection([user(1), user(2)])));
        """
    )
    explicit, models = [job[-1] for job in stored(app)]
    assert explicit == ["a b", "é" * 64, "?", *map(str, range(1, 14))]
    assert models == [r"App\Models\User:1", r"App\Models\User:2"]


def test_options_survive_a_release_a_retry_and_queue_retry(app):
    dsn = f"sqlite:{app.storage}/queue.db"
    app.configure({"queue.connections.tested.dsn": dsn})
    app.php(
        """
        $body = function ($job) { dispatch(job('dropped', class: 'Everything', messageGroup: 'shop')); $job->attempts() === 1 ? $job->release() : throw new DomainException; };
        dispatch(job('a', $body, 'Everything', tries: 3, messageGroup: 'shop'));
        """
    )
    app.work()
    assert app.notes() == ["a 1", "a 2", "a 3", "a failed: DomainException"]
    app.php(
        "Artisan::call('queue:retry all'); dispatch(job('dropped', class: 'Everything', messageGroup: 'shop'));"
    )
    assert stored(app) + stored(app, "blocked") == [["Everything", 5, "shop", ["report"]]]


def test_queue_retry_does_not_replace_a_newer_debounced_job(app):
    app.configure({"queue.connections.tested.dsn": "memory:"})
    app.php(
        """
        $run = function () { JobQueue\\Internal\\QueueInternals::advanceTime(store(), 3601); Artisan::call('queue:work --once'); };
        dispatch(job('old', fn () => throw new DomainException, 'Debounced'));
        $run();
        dispatch(job('new', class: 'Debounced'));
        Artisan::call('queue:retry all');
        $run();
        """
    )
    assert app.notes() == ["old 1", "old failed: DomainException", "new 1"]


def test_batches_and_chains_do_not_lose_a_member_to_a_duplicate(app):
    app.php(
        """
        dispatch(job('owner', class: 'Once'))->delay(3600);
        Bus::batch([job('a', class: 'Once'), job('b', class: 'Debounced'), job('c', class: 'Debounced')])
            ->then(fn () => record('batch done'))->dispatch();
        $priority = fn ($job) => record(store()->find($job->job->getJobId())->priority);
        Bus::chain([job('d', class: 'Once'), job('e', $priority, 'Urgent'), job('f')])->dispatch();
        """
    )
    app.work()
    assert app.notes() == ["a 1", "b 1", "c 1", "batch done", "d 1", "e 1", 5, "f 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_limits_of_the_configuration_apply(make_app, worker):
    with make_app(worker) as app:
        limit = {"queue": app.queue, "group": "shop:*"}
        app.configure({"queue.connections.tested.limits": [limit | {"rate": 1, "per": 3600}]})
        app.php(
            "Queue::bulk([job('a', messageGroup: 'shop:1'), job('b', messageGroup: 'shop:1')]);"
        )
        app.work()
        assert app.notes() == ["a 1"]
        app.configure({"queue.connections.tested.limits": [limit]})
        app.work()
        assert app.notes() == ["a 1", "b 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_workers_remove_a_deleted_limit_and_keep_an_operators_change(make_app, worker):
    with make_app(worker) as app:
        names = "laravel:Kept", "laravel:Lifted", "laravel:Removed"
        limits = [{"queue": app.queue, "name": name, "rate": 1} for name in names]
        store = "Queue::connection()->native()"
        app.php(f"{store}->limit('{app.queue}', name: 'Manual', rate: 1);")
        app.configure({"queue.connections.tested.limits": limits})
        app.work()
        app.php(f"{store}->removeLimit('{app.queue}', name: 'Lifted');")
        app.configure({"queue.connections.tested.limits": limits[:2]})
        app.work()
        names = app.php(f"echo join(' ', array_column({store}->limits('{app.queue}'), 'name'));")
        assert sorted(names.split()) == ["Kept", "Manual"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_throttle_pauses_the_class(make_app, worker):
    with make_app(worker) as app:
        app.php("dispatch(job('a', fn ($job) => $job->throttle(3600)));")
        app.work("--tries=1")
        app.php("dispatch(job('b'));")
        app.work()
        assert (app.notes(), app.failed_jobs()) == (["a 1"], [])


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_throttle_uses_no_attempt(make_app, worker):
    with make_app(worker) as app:
        app.php("dispatch(job('a', fn ($j) => $j->job->native()->fence > 1 || $j->throttle(0)));")
        app.work("--tries=1")
        assert (app.notes(), app.failed_jobs()) == (["a 1", "a 1"], [])


def test_throttle_is_release_without_a_worker(pool):
    pool.php(
        """
        $job = job('a', fn ($job) => $job->throttle(1.5));
        dispatch_sync(clone $job);
        dispatch_sync(durable('parent', fn ($parent) => record(
            rescue(fn () => $parent->call('child', $job), fn ($e) => $e->errors[0], report: false),
        )));
        $job->withFakeQueueInteractions()->handle();
        record($job->job->releaseDelay);
        """
    )
    released = "The child job was released, but no worker will run it again."
    assert pool.notes() == [
        "a 1",
        "parent 1",
        "a 1",
        "a failed: RuntimeException",
        released,
        "a 1",
        2,
    ]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_an_attempt_that_threw_counts_as_a_failure(make_app, worker):
    with make_app(worker) as app:
        job_id = app.php(
            "echo Queue::push(job('a', fn ($job) => $job->attempts() === 1 ? $job->release() : throw new DomainException('boom')));"
        )
        app.work("--tries=3", "--backoff=3600")
        app.php(
            f"""$job = Queue::connection()->native()->find('{job_id}');
            record([$job->releases, $job->failures, $job->lastError['class'], $job->lastError['message']]);"""
        )
        assert app.notes() == ["a 1", "a 2", [1, 1, "DomainException", "boom"]]


def test_a_job_that_is_cancelled_around_a_retry_does_not_fail(pool):
    pool.php(
        """
        dispatch(job('waiting', fn () => throw new DomainException));
        $cancel = function ($job) { Queue::connection()->native()->cancel($job->job->getJobId()); while (! $job->job->native()->isCancelled()) usleep(20_000); throw new DomainException; };
        dispatch(job('running', $cancel));
        """
    )
    pool.work("--tries=3", "--backoff=3600")
    pool.php(
        """$store = Queue::connection()->native();
        $store->cancel($store->jobs(Queue::getQueue(), JobQueue\\State::Delayed)[0]->id);"""
    )
    pool.work()
    assert sorted(pool.notes()) == ["running 1", "waiting 1"]
