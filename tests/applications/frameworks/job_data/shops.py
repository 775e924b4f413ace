# SPDX-License-Identifier: MIT
"""Runs the same small shop in six environments, for test_job_data.py.

Each environment's application is in the directory of its name. It reads *orders* from standard
input, pushes a job for each, and prints the ids that the framework returned. An order is a list of
its kind, a customer's number and a text, which is usually the customer's address.

    invoice    completes, and declares no tag
    receipt    completes with a result
    reminder   is delayed for an hour
    charge     writes to three logs, and fails
    sync       fails three times, with a backoff of an hour
    import     does the same, and each attempt changes the job
    shipment   has three child jobs: one completes, one fails and one waits
    booking    has a step with an undo, and ends as the text says
    chain      completes its first member; the others wait, and do not name the customer
    mailing    is a chain whose members all name the customer
    callback   completes, and its callback waits
    export     runs until the test lets it end
    note       has the value of the JSON text as its argument
    meeting    has the time in the text as its argument
    label      has the text as a tag and as its unique key
    report     has the fault that the text names
    secret     reveals the text in an error and in the log
    sensitive, encrypted, argsrepr, kwargsrepr   hide the text in these ways
"""
import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]
sys.path += [str(ROOT / "tests/interfaces/server"), str(ROOT / "python-ext/tests")]

from serving import PROGRAM, Server  # noqa: E402
from store_dump import dump_store  # noqa: E402
from stores import fresh_store  # noqa: E402

BUILD = Path(os.environ["JOBQUEUE_BUILD"])
DEADLINE_SECONDS = 120
KEY = "A" * 43 + "="


@dataclass(frozen=True)
class Environment:
    """An application, and the arguments with which its interpreter does each thing."""

    application: str
    order: str
    console: str  # the application's jobqueue command
    work: str  # runs until no job is ready; the queue "idle" has no worker
    variables: dict[str, str] = field(default_factory=dict)


UNTIL_EMPTY = "--processes=1 --stop-when-empty"
WORK = f"work --queue=default {UNTIL_EMPTY} --tries={{tries}} --backoff=0"
LARAVEL = Environment(
    "laravel",
    "artisan order",
    "artisan jobqueue",
    f"artisan jobqueue:work {UNTIL_EMPTY} --tries={{tries}}",
)
SYMFONY = Environment(
    "symfony",
    "bin/console order",
    "bin/console jobqueue",
    f"bin/console jobqueue:work default supplier {UNTIL_EMPTY}",
    {"APP_ENV": "prod"},
)
ENVIRONMENTS = {
    "php": Environment("php", "order.php", "console.php", f"console.php {WORK}"),
    "python": Environment(
        "python", "order.py", "-m jobqueue", f"-m jobqueue {WORK} --app=worker:worker"
    ),
    "laravel": LARAVEL,
    "symfony": SYMFONY,
    "django": Environment(
        "django",
        "order.py",
        "-m django jobqueue",
        f"-m django jobqueue {WORK}",
        {"DJANGO_SETTINGS_MODULE": "settings"},
    ),
    "celery": Environment(
        "celery", "order.py", "-m jobqueue", f"-m jobqueue {WORK} --app=shop:app"
    ),
    # The frameworks' own workers.
    "laravel_queue_work": replace(LARAVEL, work="artisan queue:work --stop-when-empty --sleep=0"),
    "symfony_consume": replace(
        SYMFONY, work="bin/console messenger:consume default supplier --sleep=0"
    ),
    # The frameworks' own records of failed jobs.
    "symfony_failure_table": replace(SYMFONY, variables={"APP_ENV": "failure_table"}),
    "symfony_failure_queue": replace(SYMFONY, variables={"APP_ENV": "failure_queue"}),
}


def wait_until(condition):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)


def install(application, project):
    """Copies an application to the directory `project`, and returns its interpreter's command."""
    shutil.copytree(HERE / application, project)
    if application in ("python", "django", "celery"):
        shutil.copy(HERE / "services.py", project)
        celery_python = ROOT / "build/frameworks-django52/bin/python"
        return [celery_python if application == "celery" else sys.executable]

    shutil.copy(HERE / "services.php", project)
    if application == "laravel":
        installer = ROOT / "integrations/laravel/tests/install-app"
        packages = Path(subprocess.check_output([installer, BUILD], text=True).strip())
        shutil.copy(packages / "database/database.sqlite", project / "app.db")
        (project / "bootstrap/cache").mkdir(parents=True)
    else:  # plain PHP uses only Sentry from these packages
        packages = BUILD / "symfony-job-data"
        local = ROOT / "integrations/composer", ROOT / "integrations/symfony"
        sources = HERE / "symfony/composer.json", *local
        subprocess.run([ROOT / "tools/composer-install", packages, *sources], check=True)
    (project / "vendor").symlink_to(packages / "vendor")
    return [
        os.environ["TEST_PHP_EXECUTABLE"],
        f"-dextension={os.environ['JOBQUEUE_EXTENSION']}",
        "-dzend.exception_ignore_args=0",  # as without a php.ini, for example in Docker
        "-dopcache.enable_cli=1",
        "-dopcache.file_cache_only=1",
        f"-dopcache.file_cache={project}",
    ]


class Shop:
    """An installed application with an empty store. The ExitStack `cleanup` ends its processes."""

    def __init__(self, environment, interpreter, project, store, directory, cleanup):
        self.environment, self.interpreter, self.project = environment, interpreter, project
        self.directory, self.cleanup = directory, cleanup
        self.dsn = cleanup.enter_context(contextmanager(fresh_store)(store, directory))
        self.tries = 1  # for the jobs that set none
        self.ids = {}  # by the kind and the customer of the order
        (directory / "ledger").touch()
        if (project / "app.db").exists():
            shutil.copy(project / "app.db", directory)

    def start(self, *command):
        variables = {
            "JOBQUEUE_DSN": self.dsn,
            "JOBQUEUE_KEYS": KEY,
            "SHOP_DIRECTORY": str(self.directory),
            "SHOP_TRIES": str(self.tries),
            "SHOP_RETRIES": str(self.tries - 1),
            # Laravel's .env
            "APP_KEY": f"base64:{KEY}",
            "DB_DATABASE": str(self.directory / "app.db"),
            "LARAVEL_STORAGE_PATH": str(self.directory),
            "QUEUE_CONNECTION": "jobqueue",
        }
        env = os.environ | variables | self.environment.variables
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        return subprocess.Popen(command, cwd=self.project, env=env, text=True, **pipes)

    @staticmethod
    def finish(process, input="", status=0):
        """Returns the standard output. With status=None, any exit code is accepted."""
        with process:
            try:
                output, errors = process.communicate(input, DEADLINE_SECONDS)
            finally:
                process.kill()
        assert status in (None, process.returncode), f"{process.args}\n{output}{errors}"
        return output

    def start_application(self, arguments, *options):
        return self.start(*self.interpreter, *arguments.format(tries=self.tries).split(), *options)

    def order(self, *orders):
        output = self.finish(self.start_application(self.environment.order), json.dumps(orders))
        self.ids.update(zip((order[:2] for order in orders), json.loads(output)))

    def report_failed_order(self, order):
        """Places an order that must fail, and returns the text of Sentry's event."""
        self.finish(self.start_application(self.environment.order), json.dumps([order]), None)
        return (self.directory / "sentry.json").read_text()

    def work(self, *options):
        self.finish(self.start_application(self.environment.work, *options))

    def work_until(self, condition, *options):
        """Restarts the worker, which does not wait for delayed jobs."""

        def has_finished():
            self.work(*options)
            return condition()

        wait_until(has_finished)

    @contextmanager
    def exporting(self):
        """Keeps the job of an order "export" running."""
        worker = self.start_application(self.environment.work)
        try:
            wait_until(lambda: "exporting" in self.ledger() or worker.poll() is not None)
            yield
        finally:
            (self.directory / "gate").touch()
            self.finish(worker)

    def delete(self, selector, status=0):
        """Runs the runbook's deletion with the application's own command."""
        arguments = "delete", "--state=any", selector, "--force", "--json"
        if self.environment.application == "celery":
            arguments += ("--app=shop:app",)
        process = self.start_application(self.environment.console, *arguments)
        return self.finish(process, status=status)

    def text(self, *arguments, status=0):
        """Runs the standalone command, which knows no framework."""
        return self.finish(self.start(PROGRAM, *arguments), status=status)

    def json(self, *arguments, status=0):
        return json.loads(self.text(*arguments, "--json", status=status))

    def jobs(self, *filters):
        # An empty list has the exit code 1. An error prints no JSON.
        return self.json("jobs", "--limit=1000", *filters, status=None)["jobs"]

    def show(self, kind, customer):
        return self.json("show", self.ids[kind, customer])

    def orders_of(self, jobs):
        """Returns the kind and customer of each job, or its id if no order has pushed it."""
        orders = {id: order for order, id in self.ids.items()}
        return {orders.get(job["id"], job["id"]) for job in jobs}

    def select(self, *filters):
        return self.orders_of(self.jobs(*filters))

    def metric(self, name):
        queues = self.json("stats", "--minutes=60")["queues"]
        return sum(minute[name] for queue in queues for minute in queue["per_minute"])

    def ledger(self):
        return (self.directory / "ledger").read_text().splitlines()

    def dump(self):
        """Returns every table or key of the store, and the application's own database."""
        return dump_store(self.dsn) + dump_store(f"sqlite://{self.directory}/app.db")

    @cached_property
    def dashboard(self):
        return Dashboard(self)

    @cached_property
    def dashboard_without_payloads(self):
        return Dashboard(self, "--hide-payloads")


class Dashboard(Server):
    def __init__(self, shop, *options):
        log = shop.directory / f"serve{''.join(options)}.log"
        super().__init__([f"--dsn={shop.dsn}", *options], log)
        shop.cleanup.callback(self.stop)
        self.shop = shop

    def jobs(self, state="any", **filters):
        page = self.get("/api/jobs", state=state, **filters)
        jobs = page["jobs"]
        while page["next"]:
            page = self.get("/api/jobs", state=state, after=page["next"], **filters)
            jobs += page["jobs"]
        return jobs

    def select(self, **filters):
        return self.shop.orders_of(self.jobs(**filters))

    def show(self, kind, customer):
        return self.get(f"/api/jobs/{self.shop.ids[kind, customer]}")

    def read_everything(self):
        """Returns the text of all lists, and of each job's page."""
        jobs = self.jobs()
        paths = ["/api/overview", "/api/newest", "/api/dead/groups", "/api/flows"]
        paths += [f"/api/jobs/{job['id']}" for job in jobs]
        paths += [f"/api/jobs/{job['id']}/steps" for job in jobs if job["state"] != "done"]
        paths += [f"/api/flows/{id}" for id in {job["flow_id"] for job in jobs} if id]
        return json.dumps([jobs, *map(self.get, paths)])
