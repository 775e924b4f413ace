# SPDX-License-Identifier: MIT
"""An application follows "Going back" on the switching page, and keeps no history if asked."""
import hashlib
import re
import sqlite3
from contextlib import closing, nullcontext
from urllib.parse import urlsplit

import pytest
from symfony_app import private_server
from test_guide import (  # noqa: F401
    SWITCHING,
    blocks,
    delivered,
    deploy,
    fail_letters,
    site,
    stock_configuration,
)

REMOVING = SWITCHING.with_name("removing.md")
LIST_NAMES = {
    "redis": "KEYS *",
    "postgres": """SELECT relname FROM pg_class WHERE relkind IN ('r', 'p', 'v') AND oid >= 16384
        UNION SELECT nspname FROM pg_namespace WHERE oid >= 16384""",
    "mariadb": """SELECT table_name FROM information_schema.tables WHERE table_schema = database()
        UNION SELECT routine_name FROM information_schema.routines
        WHERE routine_schema = database()""",
    "sqlite": """SELECT name FROM sqlite_master
        WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*';""",
}


class Store:
    """The server or file in which the application keeps its messages."""

    def __init__(self, application, kind, dsn):
        self.site, self.kind, self.dsn = application, kind, dsn
        port = urlsplit(dsn).port
        self.client = {
            "postgres": f"psql -At {dsn}",
            "mariadb": f"mariadb -N -h127.0.0.1 -P{port} -ujobqueue jobqueue",
            "redis": f"redis-cli -u {dsn}",
            "sqlite": "sqlite3 var/app.db",
        }[kind]

    def execute(self, statement):
        return self.site.shell(f"{self.client} <<'END'\n{statement}\nEND")

    def deploy(self, configuration):
        if self.kind == "redis":
            # The application has no Redis transport of Messenger's, so Doctrine's stands in for it.
            configuration = configuration.partition("old_failed")[0]
            configuration = configuration.replace("jobqueue:doctrine:", "doctrine:")
            configuration = re.sub("jobqueue:%.*%", f"jobqueue:{self.dsn}/messages", configuration)
        deploy(self.site, configuration, self.dsn if self.kind in ("postgres", "mariadb") else None)

    def add_own_data(self):
        """Returns the names that the application and Messenger own."""
        if self.kind == "redis":
            self.execute("XADD messages * a b\nZADD messages__queue 1 a\nSET jobqueue:own 1")
            return ["jobqueue:own", "messages", "messages__queue"]
        self.execute("CREATE TABLE orders (id INT);")
        return ["messenger_messages", "orders"]

    def names(self):
        return sorted(self.execute(LIST_NAMES[self.kind]).split())

    def remove(self):
        example, ours = {
            "postgres": ("psql shop", self.client),
            "mariadb": ("mariadb shop", self.client),
            "redis": ("redis://localhost:6379", self.dsn),
            "sqlite": ("database/database.sqlite", "var/app.db"),
        }[self.kind]
        # Of several blocks with the example, the first is for the default schema or prefix.
        commands = next(block for block in blocks("sh", REMOVING) if example in block)
        self.site.shell(commands.strip().replace(example, ours))


@pytest.fixture(params=["sqlite", "postgres", "mariadb", "redis"])
def store(site, request):  # noqa: F811
    kind = request.param
    with nullcontext("") if kind == "sqlite" else private_server(kind) as dsn:
        store = Store(site, kind, dsn)
        if kind == "postgres":
            # The test server's role is named like the store's schema, which would take precedence.
            store.execute("ALTER ROLE jobqueue SET search_path = public")
        yield store


def find_block(text):
    [block] = [block for block in blocks("sh", SWITCHING) if text in block]
    return block.strip()


def test_going_back_loses_no_message_and_leaves_nothing_of_the_store(site, store):  # noqa: F811
    switched, reverted = blocks("yaml", SWITCHING)
    store.deploy(switched)
    site.shell("php bin/console messenger:setup-transports")
    own_names = store.add_own_data()
    fail_letters(site, "async", "failed", "failing")
    fail_letters(site, "old_async", "foreign")
    site.shell("php bin/console app:send async waiting delayed")

    store.deploy(reverted)
    drain, count = find_block("retry --all"), find_block("jobqueue stats")
    if store.kind == "redis":
        # Its failed messages have always been in Messenger's failure transport.
        drain, limit = re.sub(r".*old_failed.*\n", "", drain), 3
    else:
        limit = 5
    site.shell(f"php bin/console app:send async new; export BROKEN=failing; {drain} -l {limit}")
    counts = site.shell(f"{count} --json")
    assert set(re.findall(r'"(?:ready|delayed|reserved|dead)":(\d+)', counts)) == {"0"}

    store.deploy(stock_configuration())
    site.php.pop()  # the extension
    store.remove()
    assert store.names() == own_names
    site.shell("php bin/console messenger:failed:retry --force")
    assert delivered(site) == ["delayed", "failed", "failing", "foreign", "new", "waiting"]


@pytest.mark.parametrize("worker", ["messenger:consume", "jobqueue:work"])
@pytest.mark.parametrize("keeps_history", [True, False])
def test_the_option_of_the_page_keeps_no_arguments(site, worker, keeps_history):  # noqa: F811
    option = "" if keeps_history else re.search("`(history_size.*?)`", SWITCHING.read_text())[1]
    switched = blocks("yaml", SWITCHING)[0]
    deploy(site, re.sub("('jobqueue:.*')", rf"{{ dsn: \1, options: {{ {option} }} }}", switched))
    site.shell("php bin/console messenger:setup-transports; php bin/console app:send async private")
    site.shell(f"php bin/console {worker} async --limit=1")
    assert delivered(site) == ["private"]
    with closing(sqlite3.connect(site.directory / "var/app.db")) as database:
        dump = "".join(database.iterdump())
    digest = hashlib.sha256(b"private").hexdigest()[:8]  # rule P6
    assert "private" not in dump and b"private".hex().upper() not in dump
    assert (digest.encode().hex().upper() in dump) == keeps_history
