# SPDX-License-Identifier: MIT
"""Erasing a person's jobs while Laravel keeps failed jobs in its table (rules F9, F10)."""
import os
import subprocess

from application import POOL

JOB = """
class Notify implements Illuminate\\Contracts\\Queue\\ShouldQueue {
    use Illuminate\\Foundation\\Queue\\Queueable;
    public function __construct(public string $to, public array $labels = []) {}
    public function tags() { return $this->labels; }
    public function handle() { throw_if(str_contains($this->to, '@')); }
}
"""


def test_an_erasure_deletes_the_rows_of_the_person_or_names_the_table(make_app):
    with make_app(POOL) as app:
        app.on_boot(JOB)
        app.php(
            """
            Bus::chain([new Notify('first', ['user:1']), new Notify('second'), new Notify('a@b')])->dispatch();
            Bus::chain([new Notify('first', ['user:1']), new Notify('ada@example.com.au', ['user:2'])])->dispatch();
            dispatch(new Notify('ada@example.com'));
            dispatch(new Notify('c@d'));
            """
        )
        app.work()
        forget = ["forget", "--state=any", "--force"]
        dsn = app.config["queue.connections.tested"]["dsn"]
        standalone = subprocess.run(
            [os.environ["JOBQUEUE_BIN"], *forget, "--tag=user:1", f"--dsn={dsn}"],
            capture_output=True,
            text=True,
        )
        assert standalone.returncode == 1 and "failed_jobs" in standalone.stdout

        app.artisan("jobqueue", *forget, "--tag=user:1", "--dry-run")
        assert len(app.failed_jobs()) == 4
        for selection in "--tag=user:1", "--search=ada@example.com", "--arg=to=c@d":
            app.artisan("jobqueue", *forget, selection)
        [kept] = app.query("SELECT payload FROM failed_jobs")
        assert "ada@example.com.au" in kept
