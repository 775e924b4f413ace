# SPDX-License-Identifier: MIT
"""Doctrine's schema and migration commands ignore a store in the application's database."""
import pytest

EXECUTE = "$this->db->executeStatement"


@pytest.mark.parametrize(
    "database, schema",
    [
        ("sqlite", None),
        ("mariadb", None),
        ("postgres", "queues"),
        ("postgres", "public"),
        # The test server's role is named like the default schema, which therefore becomes the current one.
        ("postgres", None),
    ],
)
def test_the_commands_see_only_the_tables_of_the_application(pool, database, schema):
    pool.use_database(database, as_store=True, query=f"?schema={schema}" if schema else "")
    pool.send("$this->note('kept')")
    pool.console("doctrine:schema:create").output()
    # The application's own schema_filter hides this table.
    pool.run(
        f"{EXECUTE}('CREATE TABLE {'public.' * (database == 'postgres')}legacy_orders (id INT)')"
    )

    assert "Nothing to update" in pool.console("doctrine:schema:update", "--dump-sql").output()
    pool.console("doctrine:schema:validate").output()
    assert "No changes detected" in pool.console("doctrine:migrations:diff").output(1)

    dropped = pool.console("doctrine:schema:drop", "--full-database", "--dump-sql").output()
    assert dropped == "DROP TABLE entries;"
    pool.console("doctrine:schema:drop", "--full-database", "--force").output()
    pool.work_until_empty("async")
    assert pool.notes() == ["kept"]


@pytest.mark.smoke
def test_a_store_that_has_become_the_current_schema_is_reported(pool):
    pool.use_database("postgres", as_store=True)
    pool.console("doctrine:schema:create").output()
    pool.send("")
    # Any new table now lands in the store's schema, such as that of Messenger's own transport.
    pool.run(f"{EXECUTE}('CREATE TABLE legacy_messages (id INT)')")
    for command in ["doctrine:schema:update", "--force"], ["doctrine:migrations:diff"]:
        assert "named like the database role" in " ".join(pool.console(*command).output(1).split())


def test_the_commands_work_while_a_redis_store_is_down(pool):
    pool.store = "redis://127.0.0.1:1"
    pool.configure(redeliver_timeout=3600)
    pool.console("doctrine:migrations:diff").output()
    pool.console("doctrine:migrations:migrate").output()
    pool.console("doctrine:schema:update", "--force").output()
