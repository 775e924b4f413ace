# SPDX-License-Identifier: MIT
"""Options, output, events, signals and the commands that control a worker."""
import json
import re
import signal
import socket
import subprocess
import time

import pytest
from application import VERSION, differential, wait_until

RECORD_STOP = "Queue::stopping(fn ($event) => record([$event->status, $event->reason ?? null]));"


@differential
def test_once_and_stop_when_empty(app):
    app.on_boot(RECORD_STOP)
    app.php("Queue::bulk(array_map('job', range('a', 'e')));")
    app.start_worker("--once").output()
    app.work()


@differential
def test_output(app):
    def work_on_one_job(*options):
        app.php("dispatch(job('a'));")
        return app.work(*options)

    assert work_on_one_job("--quiet", "--daemon", "--delay=1", "--rest=0.1") == ""
    assert re.findall(r"TestJob .* ([A-Z]+)\n", work_on_one_job()) == ["RUNNING", "DONE"]
    lines = [json.loads(line) for line in work_on_one_job("--json").splitlines()]
    assert lines[1]["status"] == "success"
    return [sorted(line) for line in lines]


@differential
def test_slow_reader_loses_no_line_of_the_log(app):
    """Rule G18."""
    app.php(
        r"""
        $log = fn (int $row) => Log::channel('stderr')->info("row $row " . str_repeat('.', 150));
        dispatch(job('import', fn () => array_map($log, range(1, 5000))));
        """
    )
    worker = app.start_worker("--stop-when-empty", stderr=subprocess.PIPE)
    app.wait_for("import 1")
    time.sleep(3)
    assert worker.communicate()[1].count(b"INFO: row") == 5000


@differential
def test_lifecycle_events_and_shutdown_hooks(app):
    app.php(
        r"""
        dispatch(job('a', function () {
            app()->terminating(fn () => record('terminating'));
            register_shutdown_function('record', 'shutdown');
        }));
        """
    )
    app.work()
    assert app.notes() == ["a 1", "terminating", "shutdown"]
    return set(app.events()), app.events().count("WorkerStarting"), app.events()[-1]


@differential
def test_clients_from_the_boot_send_what_they_have_buffered(app):
    """Rule K7."""
    app.on_boot(
        r"""
        app()->instance('analytics', new class {
            public array $events = [];
            public function __destruct() { array_map('record', $this->events); }
        });
        app()->instance('metrics', $metrics = new ArrayObject());
        register_shutdown_function(fn () => array_map('record', (array) $metrics));
        """
    )
    app.php(
        r"""
        dispatch(job('a', fn () => app('analytics')->events[] = 'event'));
        dispatch(job('b', fn () => app('metrics')->append('metric')));
        """
    )
    app.work()
    assert app.notes() == ["a 1", "b 1", "metric", "event"]


@differential
def test_restart_of_an_idle_worker(app):
    app.on_boot(RECORD_STOP)
    worker = app.start_worker()
    app.wait_for_loops(1)
    app.artisan("queue:restart")
    assert worker.status() == 0


@differential
def test_restart_leaves_the_next_job_untouched(app):
    app.php("dispatch(job('a', fn () => Artisan::call('queue:restart'))); dispatch(job('b'));")
    assert app.start_worker().status() == 0
    assert app.notes() == ["a 1"]
    app.work()
    assert app.notes() == ["a 1", "b 1"]


@differential
def test_pause_of_one_queue_among_several(app):
    app.php(f"dispatch(job('paused')); dispatch(job('other'))->onQueue('{app.queue}-2');")
    app.artisan("queue:pause", f"tested:{app.queue}")
    worker = app.start_worker(f"--queue={app.queue},{app.queue}-2")
    app.wait_for("other 1")
    app.wait_for_loops(3)
    assert app.notes() == ["other 1"]
    app.artisan("queue:resume", f"tested:{app.queue}")
    app.wait_for("paused 1")
    worker.terminate()
    assert worker.status() == 0
    assert app.notes() == ["other 1", "paused 1"]


@differential
def test_maintenance_mode(app):
    app.php("dispatch(job('a', fn () => Artisan::call('down'))); dispatch(job('b'));")
    app.work()
    assert app.notes() == ["a 1"]
    app.work("--force")
    assert app.notes() == ["a 1", "b 1"]


@differential
def test_maintenance_mode_that_a_job_enables_holds_back_the_next_job(app):
    """The job is short, so that the pool still remembers its last check."""
    app.php(
        r"""
        $down = fn () => Artisan::call('down');
        dispatch(job('loads the command', fn () => [$down(), Artisan::call('up')]));
        dispatch(job('down', $down));
        dispatch(job('held back'));
        """
    )
    app.work()
    assert app.notes() == ["loads the command 1", "down 1"]


@pytest.mark.smoke
@differential
def test_sigterm_lets_the_job_finish(app):
    app.on_boot(RECORD_STOP)
    app.php(
        r"""
        dispatch(job('a', function () {
            while (! app('queue.worker')->shouldQuit) {
                usleep(20_000);
            }
            insert('finished');
        }));
        dispatch(job('b'));
        """
    )
    worker = app.start_worker()
    app.wait_for("a 1")
    worker.terminate()
    assert worker.status() == 0
    assert app.entries() == ["finished"]
    app.work()
    assert "b 1" in app.notes()


@pytest.mark.skipif(VERSION < 13, reason="added in Laravel 13")
@differential
def test_signals_reach_listeners_and_interruptible_jobs(app):
    app.on_boot(
        r"""
        class Aware extends Fixtures\TestJob implements Illuminate\Contracts\Queue\Interruptible
        {
            public function interrupted(int $signal): void { record($signal); }
        }
        """
    )
    app.php("dispatch(job('a', fn () => wait_for_gate(), 'Aware'));")
    worker = app.start_worker()
    app.wait_for("a 1")
    for number, event in [
        (signal.SIGUSR2, "WorkerPausing"),
        (signal.SIGCONT, "WorkerResuming"),
        (signal.SIGTERM, "JobInterrupted"),
    ]:
        worker.send_signal(number)
        wait_until(lambda: event in app.events(), event)
    app.open_gate()
    assert worker.status() == 0
    assert app.notes() == ["a 1", signal.SIGTERM]


@differential
def test_connection_created_during_boot_without_configuration(app):
    app.on_boot("DB::connectUsing('tenant', config('database.connections.sqlite'))->getPdo();")
    app.php("dispatch(job('read', fn () => record(DB::connection('tenant')->scalar('SELECT 7'))));")
    app.work()
    assert app.notes() == ["read 1", 7]


@pytest.mark.parametrize("worker", ["driver", "pool"])
def test_a_paused_host_runs_no_job(make_app, worker):
    with make_app(worker) as app:
        dsn = f"sqlite:{app.storage}/own.db"  # other tests share a server's store
        app.configure({"queue.connections.tested.dsn": dsn})
        host = f"--worker={socket.gethostname()}"
        app.php("dispatch(job('a'));")
        first = app.start_worker()
        app.wait_for("a 1")
        app.artisan("jobqueue", "pause", host)
        first.terminate()
        first.output()
        app.php("dispatch(job('b'));")
        app.work()
        assert app.notes() == ["a 1"]
        app.artisan("jobqueue", "resume", host)
        app.work()
        assert app.notes() == ["a 1", "b 1"]


CUSTOM_BUS = r"""
class RecordingBus extends Illuminate\Bus\Dispatcher {
    function dispatchNow($command, $handler = null) { record('bus'); return parent::dispatchNow($command, $handler); }
}
class RecordingHandler extends Illuminate\Queue\CallQueuedHandler {
    function call($job, array $data) { record('handler'); parent::call($job, $data); }
}
"""


@differential
def test_changes_to_the_container_apply_to_the_next_job(app):
    app.on_boot(CUSTOM_BUS)
    app.php(
        r"""
        $handler = Illuminate\Queue\CallQueuedHandler::class;
        $bus = Illuminate\Contracts\Bus\Dispatcher::class;
        dispatch(job('callback', fn () => app()->resolving($handler, fn () => record('resolving'))));
        dispatch(job('rebinds', fn () => app()->instance($bus, new RecordingBus(app()))));
        dispatch(job('restores', fn () => app()->instance($bus, new Illuminate\Bus\Dispatcher(app()))));
        dispatch(job('contextual', fn () => app()->when($handler)->needs($bus)->give(RecordingBus::class)));
        dispatch(job('extends', fn () => app()->extend($handler, fn () => new RecordingHandler(app($bus), app()))));
        dispatch(job('last'));
        """
    )
    app.work()
    assert [app.notes().count(note) for note in ("resolving", "bus", "handler")] == [5, 2, 1]
