# SPDX-License-Identifier: MIT
"""Erasing a person's messages from a failure transport of another kind (rules F9, F10)."""
import os
import subprocess

from symfony_app import POOL


def fail_with(text):
    return f"throw new Exception\\UnrecoverableMessageHandlingException('{text}')"


def test_an_erasure_deletes_the_copies_of_the_person_or_names_the_transport(make_app):
    with make_app(POOL) as app:
        app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        call = f"""$this->steps->call('child', new Run("{fail_with('child')}"))"""
        app.send(call, stamps="new JobOptions(tags: ['user:1'])")
        app.send(fail_with("ada@example.com"), fail_with("ada@example.com.au"))
        app.work_until_empty("async")
        forget = ["forget", "--state=any", "--force"]
        standalone = subprocess.run(
            [os.environ["JOBQUEUE_BIN"], *forget, "--tag=user:1", f"--dsn={app.store}"],
            capture_output=True,
            text=True,
        )
        assert standalone.returncode == 1 and "failure transport" in standalone.stdout
        assert app.count("failed") == 4

        for selection in "--tag=user:1", "--search=ada@example.com":
            app.console("jobqueue", *forget, selection).output()
        assert app.count("failed") == 1
        assert "ada@example.com.au" in app.console("messenger:failed:show").output()


def test_the_copy_in_a_consumed_failure_transport_has_the_tags(pool):
    pool.send(fail_with("boom"), to="first", stamps="new JobOptions(tags: ['user:1'])")
    pool.work_until_empty("first")
    assert pool.count("second") == 1
    pool.console("jobqueue", "forget", "--state=any", "--force", "--tag=user:1").output()
    assert pool.count("second") == 0


def test_an_erasure_names_another_store_that_has_matches(pool):
    forget = ["jobqueue", "forget", "--state=any", "--force", "--tag=user:1"]
    for transport in "async", "plain":
        pool.send("", to=transport, stamps="new JobOptions(tags: ['user:1'])")
    assert "--transport=plain" in pool.console(*forget).output(1)
    pool.console(*forget, "--transport=plain").output()


def test_an_option_does_not_make_another_store(pool):
    pool.env["TEST_PLAIN_DSN"] = pool.env["TEST_DSN"] + "plain&max_crashes=9"
    assert "several stores" not in pool.console("jobqueue", "migrate").output()
