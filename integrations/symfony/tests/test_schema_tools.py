# SPDX-License-Identifier: MIT
"""Doctrine's schema and migration commands ignore a store in the application's database."""
import pytest

EXECUTE = "$this->db->executeStatement"


@pytest.mark.parametrize(
    "database, schema, store_first",
    [
        ("sqlite", None, True),
        ("mariadb", None, True),
        ("postgres", "queues", True),
        ("postgres", "public", True),
        # The test server's role is named like the default schema, which therefore becomes the current one.
        ("postgres", None, True),
        ("postgres", None, False),
    ],
)
def test_the_commands_see_only_the_tables_of_the_application(pool, database, schema, store_first):
    pool.use_database(database, as_store=True, query=f"?schema={schema}" if schema else "")
    if store_first:
        pool.send("$this->note('kept')")
    pool.console("doctrine:schema:create").output()
    if not store_first:
        pool.send("$this->note('kept')")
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
def test_a_table_that_is_named_like_one_of_the_store_is_not_hidden(pool):
    pool.use_database("postgres", as_store=True, query="?schema=queues")
    pool.send("")
    pool.run(f"{EXECUTE}('CREATE TABLE job (id INT)')")
    assert "DROP TABLE job;" in pool.console("doctrine:schema:update", "--dump-sql").output()
