# SPDX-License-Identifier: MIT
"""New applications that are set up from the samples in the documentation."""
import base64
import http.client
import json
import os
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from symfony_app import DEADLINE_SECONDS, PHP, wait_until

DOC = Path(__file__).resolve().parents[3] / "doc"
SWITCHING = DOC / "switching/messenger.md"
START = DOC / "getting-started/symfony.md"

# These stand in for the files that Symfony Flex generates.
KERNEL = r"""<?php
(require getenv('AUTOLOAD'))->setPsr4('App\\', __DIR__.'/src');
class Kernel extends Symfony\Component\HttpKernel\Kernel {
    use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
    public function getProjectDir(): string { return __DIR__; }
}
return new Kernel(getenv('APP_ENV'), getenv('APP_ENV') === 'dev');
"""
SKELETON = {
    "kernel.php": KERNEL,
    "bin/console": r"""<?php $kernel = require dirname(__DIR__).'/kernel.php';
        exit((new Symfony\Bundle\FrameworkBundle\Console\Application($kernel))->run());""",
    "public/index.php": r"""<?php (require dirname(__DIR__).'/kernel.php')
        ->handle(Symfony\Component\HttpFoundation\Request::createFromGlobals())->send();""",
    "config/bundles.php": r"""<?php return array_map(fn () => ['all' => true], array_filter([
        Symfony\Bundle\FrameworkBundle\FrameworkBundle::class => true,
        Doctrine\Bundle\DoctrineBundle\DoctrineBundle::class => is_file(__DIR__.'/packages/doctrine.yaml'),
        Symfony\Bundle\SecurityBundle\SecurityBundle::class => is_file(__DIR__.'/packages/security.yaml'),
        JobQueue\Symfony\JobQueueSymfonyBundle::class => true,
    ]));""",
    "config/services.yaml": r"services: {App\: {resource: ../src/, autowire: true, autoconfigure: true}}",
    "config/packages/framework.yaml": """framework:
        {secret: test, session: {save_path: '%kernel.project_dir%/var/sessions'}}""",
}
DOCTRINE = {
    "config/packages/doctrine.yaml": "doctrine: {dbal: {url: 'sqlite:///%kernel.project_dir%/var/app.db'}}"
}
# Symfony 6.4 ignores the #[AsMessage] of the guides.
ROUTING = {
    "config/packages/routing.yaml": r"""framework:
        {messenger: {routing: {App\SyncShop: async, App\ShipOrder: async}}}"""
}
SHOP = {
    **DOCTRINE,
    "config/packages/security.yaml": r"""security:
        password_hashers: {Symfony\Component\Security\Core\User\InMemoryUser: plaintext}
        role_hierarchy: {ROLE_ADMIN: ROLE_SUPPORT}
        providers: {users: {memory: {users: {
            admin: {password: x, roles: ROLE_ADMIN},
            support: {password: x, roles: ROLE_SUPPORT},
            customer: {password: x, roles: ROLE_USER}}}}}
        firewalls: {main: {http_basic: ~}}""",
    "config/packages/mail.yaml": """{
        framework: {messenger: {transports: {mail: &dsn 'jobqueue:doctrine://default', geocode: *dsn, shops: *dsn}}},
        jobqueue: {pools: {mail: {transports: [mail, scheduler_default], processes: 2}}}}""",
    "src/Shop.php": r"""<?php namespace App;
        use Symfony\Component\{Console, Messenger};
        #[Console\Attribute\AsCommand('app:shop')]
        final class Shop extends Console\Command\Command {
            public function __construct(private Messenger\MessageBusInterface $bus, private \Doctrine\DBAL\Connection $db) {
                parent::__construct();
            }
            protected function execute($input, $output): int {
                $this->db->beginTransaction();
                $this->bus->dispatch(new SendInvoice(1));
                $this->db->rollBack();
                $this->bus->dispatch(new SendInvoice(2), [new Messenger\Stamp\TransportNamesStamp('mail')]);
                $this->bus->dispatch(new SyncShop(42));
                return 0;
            }
            #[Messenger\Attribute\AsMessageHandler]
            public function sync(SyncShop $message): void {
                echo "syncing\n";
                throw new Messenger\Exception\UnrecoverableMessageHandlingException('The shop is closed');
            }
        }""",
    "src/Tick.php": r"""<?php namespace App;
        #[\Symfony\Component\Scheduler\Attribute\AsPeriodicTask(1)]
        final class Tick { public function __invoke(): void { echo "tick\n"; } }""",
}


def blocks(language, page):
    return re.findall(rf"^```{language}\b[^\n]*\n(.*?)^```", page.read_text(), re.S | re.M)


def files_of(page):
    samples = blocks("php", page) + blocks("yaml", page)
    return {m[1]: text for text in samples if (m := re.match(r"(?:<\?php //|#) (\S+)", text))}


def documented_files():
    pages = [START, *DOC.glob("guides/*.md")]
    return ROUTING | {name: text for page in pages for name, text in files_of(page).items()}


def dispatch_and_work():
    *_, dispatch, work, _ = blocks("sh", START)
    return dispatch + work


class Site:
    def __init__(self, project, directory):
        self.directory = directory
        self.env = {**os.environ, "AUTOLOAD": str(project / "vendor/autoload.php")}
        self.env.update(APP_ENV="dev", COLUMNS="300")
        self.php = [shutil.which(PHP), f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]

    def write(self, files, edit=lambda text: text):
        shutil.rmtree(self.directory / "var/cache", ignore_errors=True)
        for name, text in {**SKELETON, **files}.items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_text(edit(text))

    def shell(self, script):
        return subprocess.check_output(
            ["bash", "-ec", f'php() {{ {" ".join(self.php)} "$@"; }}\n{script}'],
            cwd=self.directory,
            env=self.env,
            stdin=subprocess.DEVNULL,
            timeout=DEADLINE_SECONDS,
            text=True,
        )

    @contextmanager
    def start(self, *arguments):
        """Runs PHP in the background, and yields a function that returns its output so far."""
        log = self.directory / f"{arguments[0][-1]}.log"
        with log.open("w") as out:
            options = {"cwd": self.directory, "env": self.env, "stdout": out, "stderr": out}
            process = subprocess.Popen([*self.php, *arguments], **options)
        try:
            yield log.read_text
        finally:
            process.terminate()
            process.wait(DEADLINE_SECONDS)
            print(log.read_text())

    @contextmanager
    def serve(self):
        with self.start("-S", "127.0.0.1:0", "public/index.php") as log:
            wait_until(lambda: "started" in log())
            yield int(re.search(r"127\.0\.0\.1:(\d+)", log())[1]), log


class Visitor:
    def __init__(self, port, user=None):
        self.port, self.headers = port, {}
        if user:
            self.headers[
                "Authorization"
            ] = f"Basic {base64.b64encode(f'{user}:x'.encode()).decode()}"

    def request(self, path, method="GET", headers=()):
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as client:
            client.request(method, f"/jobqueue/{path}", headers={**self.headers, **dict(headers)})
            response = client.getresponse()
            if cookie := response.getheader("Set-Cookie"):
                self.headers["Cookie"] = cookie.split(";")[0]
            return response.status, response.read().decode()

    def change(self, path):
        token = re.search(r"[0-9a-f]+\.[\w-]{40,}\.[\w-]{40,}", self.request("")[1])[0]
        return self.request(path, "POST", {"X-CSRF-Token": token})[0]


@pytest.fixture
def site(project, tmp_path):
    return Site(project, tmp_path)


def first_example():
    return {
        name: text for name, text in documented_files().items() if "packages/jobqueue" not in name
    }


@pytest.mark.smoke
def test_the_example_runs(site):
    site.write(first_example())
    assert site.shell(dispatch_and_work()) == "sending invoice 7\n"


def test_the_example_with_steps_runs_in_a_test(site):
    site.env["APP_ENV"] = "test"
    site.write(
        {**first_example(), "config/packages/test.yaml": "framework: {test: true}"},
        lambda text: re.sub(r"jobqueue:sqlite:[^']*", "jobqueue:memory:", text),
    )
    script = """$kernel = require "kernel.php"; $kernel->boot();
        $container = $kernel->getContainer()->get("test.service_container");
        require "tests/shipping.php";"""
    expected = "charging order 7\nsending invoice 7\nshipped, approved by Ann\n"
    assert site.shell(f"php -r '{script}'") == expected


def test_without_a_failure_transport_the_last_failure_is_a_dead_job(site):
    throw = (
        r"throw new \Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException("
    )
    site.write(
        first_example(),
        lambda text: text.replace("failure_transport: failed", "")
        .replace('echo "sending', throw + '"sending')
        .replace('number\\n";', 'number");'),
    )
    site.shell(dispatch_and_work())
    dead = 'echo (new JobQueue\\Queue("sqlite:var/queue.db"))->jobs(state: "dead")[0]->lastError["message"];'
    assert site.shell(f"php -r '{dead}'") == "sending invoice 7"


def test_pools_run_and_the_dashboard_shows_the_outcome_to_authorized_users(site):
    site.env["APP_ENV"] = "prod"
    site.write(
        {**documented_files(), **SHOP},
        lambda text: re.sub(r"jobqueue:sqlite:[^']*", "jobqueue:doctrine://default", text),
    )
    site.shell("php bin/console app:shop")
    with site.start("bin/console", "jobqueue:work") as log:
        wait_until(lambda: all(text in log() for text in ["invoice 2", "syncing", "tick"]))
    assert "invoice 1" not in log()
    limits = 'echo json_encode((new JobQueue\\Queue("sqlite:var/app.db"))->limits());'
    stored = {row["queue"]: row["group"] for row in json.loads(site.shell(f"php -r '{limits}'"))}
    assert stored == {"geocode": None, "shops": "shop:*"}

    with site.serve() as (port, log):
        admin, support = Visitor(port, "admin"), Visitor(port, "support")
        for path in "", "api/jobs":
            assert Visitor(port).request(path)[0] == 401
            assert Visitor(port, "customer").request(path)[0] == 403
        assert "SendInvoice" in support.request("api/jobs?state=done")[1]
        assert "The shop is closed" in support.request("api/jobs?state=dead")[1]
        pause = "api/queues/mail/pause"
        assert support.change(pause) == 403
        assert admin.request(pause, "POST")[0] == 403
        assert admin.change(pause) == 200
        assert json.loads(admin.request("api/queues/mail")[1])["pause"]["set_by"] == "admin"
        assert f"admin requested POST /{pause} (status 200)" in log()


@pytest.mark.parametrize("environment, status", [("dev", 200), ("prod", 403)])
def test_without_a_role_the_dashboard_is_open_only_in_development(site, environment, status):
    site.env["APP_ENV"] = environment
    site.write(first_example())
    with site.serve() as (port, _):
        assert Visitor(port).request("api/info")[0] == status
        tunnel = {"Host": "shop.ngrok-free.app"}  # rule X7
        assert Visitor(port).request("api/info", headers=tunnel)[0] == 403


@pytest.mark.parametrize(
    "config, error",
    [
        ("pools: {a: {transports: [async], procs: 2}}", '"procs" under "jobqueue.pools.a"'),
        ("pools: {a: {transports: [nope]}}", 'jobqueue.pools.a: The transport "nope" does not'),
        ("pools: {a: {transports: [async], processes: 5000}}", 'pool "a": option "processes"'),
        ("limits: [{transport: async, per: 60}]", "jobqueue.limits.0: "),
        ("limits: [{transport: async, name: Mail, rate: 1}]", 'name "Mail" is not a class'),
    ],
)
def test_bad_configuration_is_explained(site, config, error):
    site.write({**first_example(), "config/packages/jobqueue.yaml": f"jobqueue: {{{config}}}"})
    assert error in " ".join(site.shell("! php bin/console jobqueue:work 2>&1").split())


def deploy(site, messenger_yaml, database_url=None):
    """Writes a release, which has the bundle only if it uses it. All share one environment."""
    site.env["MESSENGER_TRANSPORT_DSN"] = "doctrine://default?auto_setup=0"
    files = {
        "config/packages/messenger.yaml": messenger_yaml,
        "src/Letters.php": (Path(__file__).parent / "fixtures/Letters.php").read_text(),
    }
    if "jobqueue:" not in messenger_yaml:
        files["config/bundles.php"] = re.sub(r".*JobQueue.*", "", SKELETON["config/bundles.php"])
    if database_url:
        dbal = {"url": database_url, "charset": "utf8"}
        files["config/packages/doctrine.yaml"] = json.dumps({"doctrine": {"dbal": dbal}})
    site.write(DOCTRINE | files)


def stock_configuration():
    return blocks("yaml", SWITCHING)[0].replace("jobqueue:", "").partition("old_async")[0]


def fail_letters(site, transport, *texts):
    site.shell(
        f"""php bin/console app:send {transport} {" ".join(texts)}
        BROKEN='{" ".join(texts)}' php bin/console messenger:consume {transport} -l {len(texts)}"""
    )


def delivered(site):
    path = site.directory / "delivered"
    return sorted(path.read_text().split()) if path.exists() else []


def test_switching_drains_the_old_transport_and_its_failed_messages(site):
    deploy(site, stock_configuration())
    site.shell("php bin/console messenger:setup-transports")
    fail_letters(site, "async", "failed")
    site.shell("php bin/console app:send async waiting delayed")

    deploy(site, blocks("yaml", SWITCHING)[0])
    start, drain, *_ = blocks("sh", SWITCHING)
    setup, work = start.strip().splitlines()
    site.shell(f"{setup}; php bin/console app:send async new")
    site.shell(f"{work} --limit=3")
    site.shell(drain)
    assert delivered(site) == ["delayed", "failed", "new", "waiting"]
    with closing(sqlite3.connect(site.directory / "var/app.db")) as database:
        assert database.execute("SELECT * FROM messenger_messages").fetchall() == []


def test_the_new_worker_handles_one_message_at_a_time(site):
    deploy(site, blocks("yaml", SWITCHING)[0])
    site.shell("php bin/console messenger:setup-transports; php bin/console app:send async a b c d")
    [work] = [block for block in blocks("sh", SWITCHING) if "jobqueue:work" in block]
    site.shell(f"{work.strip()} --stop-when-empty")
    assert delivered(site) == ["a", "b", "c", "d"]
    assert len(set((site.directory / "processes").read_text().split())) == 1


def test_a_pool_without_tables_names_the_setup_command(site):
    site.write(first_example(), lambda text: text.replace("queue.db", "queue.db?auto_setup=0"))
    assert "messenger:setup-transports" in site.shell("! php bin/console jobqueue:work async 2>&1")


def test_a_pool_with_limits_waits_for_a_store_that_is_down(site):
    config = "jobqueue: {limits: [{transport: async, concurrency: 1}]}"
    site.write(
        {**first_example(), "config/packages/jobqueue.yaml": config},
        lambda text: re.sub(r"jobqueue:sqlite:[^']*", "jobqueue:redis://127.0.0.1:1", text),
    )
    with site.start("bin/console", "jobqueue:work", "async") as log:
        wait_until(lambda: "critical" in log() or log().count("store failed") > 1)
    assert "critical" not in log()
