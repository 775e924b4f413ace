# SPDX-License-Identifier: MIT
"""The table of misbehaving jobs (rule D7), with the application's database as the store."""
import json
import sys
from dataclasses import asdict
from pathlib import Path

import pytest
from application import DRIVER, POOL

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tests/support/isolation"))
import misbehaving_jobs  # noqa: E402

LISTENER = "Queue::after(fn ($event) => unserialize($event->job->payload()['data']['command'])->run('listener'));"
CREATE_TABLE = "Schema::create('entries', fn ($table) => $table->text('value'));"


def run_table(app, database, tenants=("",), autocommit=True):
    """Each job is dispatched for the next of the tenants. "" is the central database."""
    features = ["pool"] if app.worker == POOL else []
    if not autocommit or (database == "sqlite" and int(app.php("echo PHP_VERSION_ID;")) < 80400):
        features.append("hides_raw_begin")
    pushed = misbehaving_jobs.jobs(database, features)
    if not autocommit:  # Only a transaction that Laravel has begun is known to be explicit.
        pushed = [job for job in pushed if "native_begin" not in job.steps]
    tenant_of = {job.label: tenants[i % len(tenants)] for i, job in enumerate(pushed)}
    switch = r"Fixtures\Tenancy::switchTo" if any(tenants) else "strval"
    app.on_boot(LISTENER + (r"Fixtures\Tenancy::boot();" if any(tenants) else ""))
    rows = json.dumps([{**asdict(job), "tenant": tenant_of[job.label]} for job in pushed])
    (app.storage / "rows.json").write_text(rows)
    each_tenant = f"foreach ({json.dumps(tenants)} as $tenant) {{ {switch}($tenant);"
    app.php(
        f"""{each_tenant} Schema::dropIfExists('entries'); {CREATE_TABLE} }}
        foreach (json_decode(file_get_contents(storage_path('rows.json')), true) as $row) {{
            {switch}($row['tenant']);
            Queue::push(new Fixtures\\StepsJob($row));
        }}"""
    )
    app.work("--tries=2")
    read = f"{each_tenant} $rows[$tenant] = DB::table('entries')->pluck('value'); }}"
    rows = json.loads(app.php(f"{read} echo json_encode($rows);"))
    failures = json.loads(
        app.php(
            """echo json_encode(array_map(
                fn ($row) => [unserialize(json_decode($row->payload)->data->command)->row['label'], strtok($row->exception, "\n")],
                array_values(array_filter(app('queue.failer')->all(), fn ($row) => $row->queue === Queue::getQueue())),
            ));"""
        )
    )
    assert len(failures) == len(dict(failures))
    assert all(tenant_of[label] == tenant for tenant in rows for label in rows[tenant])
    misbehaving_jobs.check(pushed, app.notes(), sum(rows.values(), []), dict(failures))
    assert app.php("echo Queue::size();") == "0"


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("database", misbehaving_jobs.DATABASES)
def test_no_job_harms_another(make_app, database, worker):
    with make_app(worker) as app:
        app.use_database(database)
        run_table(app, database)


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("database", misbehaving_jobs.DATABASES)
def test_no_job_harms_another_tenant(make_app, database, worker):
    with make_app(worker) as app:
        app.use_database(database)
        run_table(app, database, tenants=("a", "b"))


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_no_job_harms_another_without_autocommit(make_app, worker):
    with make_app(worker) as app:
        app.use_database("mariadb")
        app.configure({"database.connections.server.options": {"0": False}})  # ATTR_AUTOCOMMIT
        run_table(app, "mariadb", autocommit=False)
