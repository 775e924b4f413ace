# SPDX-License-Identifier: MIT
"""The named arguments of Laravel's jobs, and what stays hidden (rules A10, P4)."""
import json
from pathlib import Path

import pytest
from test_retry_commands import jobqueue

SHOWN, HIDDEN = False, True  # the envelope
USE = r"use Fixtures\Arguments\{Encrypted, Plain};"


@pytest.fixture
def app(pool):
    pool.on_boot(f"require '{Path(__file__).parent}/fixtures/arguments.php';")
    return pool


def test_each_kind_of_job_has_arguments(app):
    assert json.loads(app.php(r"echo json_encode(Fixtures\Arguments\dispatch_each_kind());")) == {
        "job": [{"value": 42}, SHOWN],
        "map": [{"value.customer": 42, "value.entry": 5}, SHOWN],
        "model": [{"value": 5}, SHOWN],
        "models": [{"value": [5]}, SHOWN],
        "uuid": [{"value": "00000000-0000-0000-0000-000000000001"}, SHOWN],
        "__sleep": [{"kept": 1}, SHOWN],
        "listener": [{"order": 7}, SHOWN],
        "model listener": [{"entry": 5, "1": "x"}, SHOWN],
        "closure listener": [{"0": 7}, SHOWN],
        "broadcast": [{"order": 7}, SHOWN],
        "mailable": [{"to": ["ada@example.com"], "order": 7}, SHOWN],
        "notification": [{"notifiable": 5}, HIDDEN],
        "route": [{"notifiable": ["ada@example.com"]}, HIDDEN],
        "closure": [{"entry": 5, "order": 7}, SHOWN],
        "string": [{"order": 7}, SHOWN],
        "command": [{"user": 7, "id": [1, 2]}, SHOWN],
        "bare command": [{}, SHOWN],
        "batch": [{"value": 42}, SHOWN],
        "chain": [{"value": 1}, SHOWN],
        "encrypted": [{}, HIDDEN],
        "encrypted event": [{}, HIDDEN],
        "sensitive": [{"user": 1}, HIDDEN],
        "nested sensitive": [{}, HIDDEN],
        "chained sensitive": [{"value": 1}, HIDDEN],
        "unique": [{"value": 1}, SHOWN],
        "hidden context": [{"value": 1}, HIDDEN],
    }


def test_an_encrypted_job_hides_the_rest_of_its_chain(app):
    members = "new Plain(1), new Encrypted(2), new Plain(3), new Plain(4)"
    app.php(f"{USE} Bus::chain([{members}])->dispatch();")
    app.work()
    assert app.notes() == [[{"value": 1}, HIDDEN], *[[{}, HIDDEN]] * 3]


def test_the_child_of_an_encrypted_job_has_no_plaintext(app):
    item = app.php(f"{USE} echo json_encode(Queue::childItem(new Plain('swordfish'), 'q', true));")
    assert "swordfish" not in item and json.loads(item)["sensitive"] == ["envelope"]


def test_arguments_survive_a_row_in_failed_jobs(app):
    app.php(f"{USE} dispatch(new Plain('fail'));")
    app.work()
    assert len(app.failed_jobs()) == 1
    jobqueue(app, "delete", f"--queue={app.queue}", "--force")
    app.artisan("queue:retry", "all")
    app.work()
    assert app.notes() == [[{"value": "fail"}, SHOWN]] * 2


def test_a_tag_that_cannot_be_computed_is_omitted(app):
    script = r"""
        use Fixtures\{Arguments\BrokenTags, Arguments\CompositeKey, Entry};
        Entry::shouldBeStrict();
        $keyless = (new Entry())->newFromBuilder(['value' => 1]);
        $id = Queue::push(new BrokenTags(new Entry(['id' => 5]), $keyless, new CompositeKey()));
        echo Queue::native()->find($id)->options['tags'][0];
        """
    assert app.php(script) == r"Fixtures\Entry:5"


def test_a_closure_has_the_tags_of_its_models(app):
    script = r"""
        $entry = new Fixtures\Entry(['id' => 5]);
        echo Queue::native()->find(Queue::push(static fn() => $entry))->options['tags'][0] ?? '';
        """
    assert app.php(script) == r"Fixtures\Entry:5"
