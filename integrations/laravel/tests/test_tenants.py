# SPDX-License-Identifier: MIT
"""Applications that select a tenant by changing their database connections at run time."""
import os

import pytest
from application import DRIVER, POOL

CLASSES = r"""
#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\TestJob {}
#[JobQueue\Laravel\Attributes\Debounce(3600)] class Debounced extends Fixtures\TestJob {}
"""

# Dispatches two jobs while the default connection is the one in the setting "tenant".
REPOINT = r"""
function as_tenant(string $how, string $job) {
    [$name, $tenant] = [config('database.default'), config('tenant')];
    $central = config("database.connections.$name");
    DB::select('SELECT 1');
    config(['database.connections.'.($how === 'default' ? 'tenant' : $name) => $tenant]);
    match ($how) { 'purge' => DB::purge(), 'reconnect' => DB::reconnect(), 'default' => DB::setDefaultConnection('tenant') };
    DB::transaction(function () use ($how, $job) { dispatch(job("$job $how")); });
    dispatch(job("$job $how"));
    config(["database.connections.$name" => $central, 'database.default' => $name]);
    DB::purge();
}
"""
WAYS = "purge", "reconnect", "default"


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("database", ["sqlite", "postgres", "mariadb"])
def test_the_store_does_not_follow_a_repointed_connection(make_app, database, worker):
    with make_app(worker) as app:
        app.use_database(database)
        tenant = {"driver": "sqlite", "database": f"{app.storage}/stock.db"}
        if database != "sqlite":
            server = os.environ[f"JOBQUEUE_TEST_{database.upper()}"].rsplit("/", 1)[0]
            tenant = {"url": f"{server}/{app.queue}"}
            app.php(f"DB::statement('CREATE DATABASE {app.queue}');")
        app.configure({"queue.connections.tested.dsn": None, "tenant": tenant})
        app.on_boot(REPOINT)
        app.php(
            f"""foreach ({list(WAYS)} as $how) {{
                as_tenant($how, 'request');
                dispatch(job('parent', fn () => as_tenant($how, 'worker')));
            }}"""
        )
        app.work()
        if database != "sqlite":
            app.php(f"DB::statement('DROP DATABASE {app.queue}');")
        expected = [f"{job} {how} 1" for job in ("request", "worker") for how in WAYS] * 2
        assert sorted(app.notes()) == sorted(expected + ["parent 1"] * 3)


def test_a_tenant_that_is_selected_during_boot_does_not_move_the_store(pool):
    pool.configure({"queue.connections.tested.dsn": None})
    pool.on_boot("config(['database.connections.sqlite.database' => storage_path('stock.db')]);")
    pool.php("dispatch(job('a'));")
    assert pool.query("SELECT count(*) FROM jobqueue_jobs", "app.db-jobqueue") == [1]


@pytest.mark.smoke
def test_only_jobs_of_the_same_tenant_are_duplicates(pool):
    pool.on_boot(CLASSES)
    pool.php(
        r"""
        $sqlite = fn ($name) => ['driver' => 'sqlite', 'database' => "/$name.db"];
        $ways = [
            'database' => fn ($name) => [config(['database.connections.sqlite.database' => "/$name.db"]), DB::purge()],
            'schema' => fn ($name) => config(['database.connections.pgsql.search_path' => $name]),
            'second connection' => fn ($name) => config(['database.connections.tenant' => $sqlite($name)]),
            'default connection' => fn ($name) => DB::setDefaultConnection($name === 'a' ? 'pgsql' : 'mysql'),
            'connectUsing' => fn ($name) => [DB::connectUsing('own', $sqlite($name), true), DB::setDefaultConnection('own')],
            'table prefix' => fn ($name) => DB::setTablePrefix($name),
            'cache prefix' => fn ($name) => config(['cache.prefix' => $name]),
            'group' => fn ($name) => config(['group' => $name]),
        ];
        foreach ($ways as $way => $select) {
            $before = Queue::size();
            foreach (Arr::crossJoin(['a', 'b', 'a', 'b'], ['Once', 'Debounced']) as [$name, $class]) {
                $select($name);
                dispatch(job($name, class: $class, uniqueId: $way, messageGroup: config('group')));
            }
            record([$way, Queue::size() - $before]);
        }
        """
    )
    assert len(pool.notes()) == 8 and [note for note in pool.notes() if note[1] != 4] == []
