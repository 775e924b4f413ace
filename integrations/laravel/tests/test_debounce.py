# SPDX-License-Identifier: MIT
"""#[Debounce] without a uniqueId compares the job's own properties (rule A13)."""

from pathlib import Path

import pytest

FIXTURES = Path(__file__).parent / "fixtures/debounced.php"
IMPORTS = r"""use Debounced\{Alert, Color, Encrypted, Inheriting, Job, Letter, Listener, Once};
    use Debounced\{WithModels, WithOwnConnection};
    use Illuminate\Database\Eloquent\Collection as Models;
    use function Debounced\{closure, cycle, user};"""

# Each case is a dispatch, one that replaces it, and one that does not.
CASES = {
    "private property": ["new Job(1)", "new Job(1)", "new Job(2)"],
    "type": ["new Job(1)", "new Job(1)", "new Job('1')"],
    "inherited": ["new Inheriting(1)", "new Inheriting(1)", "new Inheriting(2)"],
    "encrypted": ["new Encrypted(1)", "new Encrypted(1)", "new Encrypted(2)"],
    "settings": [
        "new Job(1)",
        "tap((new Job(1))->delay(5)->withPriority(3), fn ($job) => $job->tries = 2)",
        "new Job(2)",
    ],
    "job id": ["new Job(1)", "tap(new Job(1), fn ($job) => $job->jobId())", "new Job(2)"],
    "named like a setting": [f"new WithOwnConnection('{name}')" for name in "aab"],
    "long text": [f"new Job(str_repeat('x', 9999) . {end})" for end in (1, 1, 2)],
    "enum": [f"new Job(Color::{case})" for case in ("Red", "Red", "Blue")],
    "date": [f"new Job(now()->setTimestamp({time})->micro(0))" for time in (1, 1, 2)],
    "map": [
        "new Job(['a' => 1, 'b' => 2])",
        "new Job(['b' => 2, 'a' => 1])",
        "new Job(['a' => 2, 'b' => 1])",
    ],
    "list": ["new Job([1, 2])", "new Job([1, 2])", "new Job([2, 1])"],
    "shared object": [
        "new Job([$one = collect([1]), $one])",
        "new Job([collect([1]), collect([1])])",
        "new Job([collect([1]), collect([2])])",
    ],
    "cycle": [f"new Job(cycle({value}))" for value in (1, 1, 2)],
    "closure": [f"new Job(closure({value}))" for value in (1, 1, 2)],
    "model": [
        "new WithModels(user(1, 'old'))",
        "new WithModels(user(1, 'new')->setRelation('friend', user(3)))",
        "new WithModels(user(2, 'old'))",
    ],
    "whole model": ["new Job(user(1, 'a'))", "new Job(user('1', 'b'))", "new Job(user(2, 'a'))"],
    "unsaved model": [f"new Job(user(null, '{name}'))" for name in "aab"],
    "models": [f"new WithModels(new Models([user({u})]))" for u in ("1, 'a'", "1, 'b'", "2")],
    "nested models": [f"new Job([new Models([user({u})])])" for u in ("1, 'a'", "1, 'b'", "2")],
}
WRAPPED = {
    "listener": "Event::forget('e'); Event::listen('e', Listener::class); event('e', [user(%d)]);",
    "mailable": "Mail::to('a@example.com')->send((new Letter)->with('page', %d));",
    "notification": "user(1)->notify(new Alert(%d));",
}


@pytest.fixture
def app(pool):
    pool.on_boot(f"require '{FIXTURES}';")
    return pool


def size_after(app, code):
    """Each call has its own process."""
    return int(app.php(f"{IMPORTS} {code} echo Queue::size();"))


@pytest.mark.parametrize("case", CASES)
def test_only_a_job_with_equal_properties_is_replaced(app, case):
    first, equal, other = CASES[case]
    assert size_after(app, f"dispatch({first});") == 1
    assert size_after(app, f"dispatch({equal});") == 1
    assert size_after(app, f"dispatch({other});") == 2


@pytest.mark.parametrize("case", WRAPPED)
def test_the_values_of_a_wrapped_object_count(app, case):
    assert [size_after(app, WRAPPED[case] % value) for value in (1, 1, 2)] == [1, 1, 2]


def test_the_key_cannot_be_computed_without_the_key_of_the_application(app):
    size_after(app, "dispatch(new Encrypted(1234));")
    other_key = "config(['app.key' => str_repeat('k', 32)]);"
    assert size_after(app, f"{other_key} dispatch(new Encrypted(1234));") == 2


def test_unique_still_ignores_the_properties(app):
    assert size_after(app, "dispatch(new Once(1)); dispatch(new Once(2));") == 1
