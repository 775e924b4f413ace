# SPDX-License-Identifier: MIT
"""One table of cases for a job's arguments, retries, cause of failure, deletion and secrets.

Each case runs in plain PHP, Python, Laravel, Symfony, Django and Celery, unless its @case names
other environments. It sees only the commands, the dashboard's API and dumps of the store.
job_data/shops.py describes the applications.

A *scenario* places orders and runs workers. The cases that only read its outcome get it from
`given`, which runs it once. A case that changes something uses its own `shop`.
"""
import functools
import hashlib
import json
import re
from contextlib import ExitStack

import pytest
from job_data.shops import ENVIRONMENTS, Shop, install

ALL = "php", "python", "laravel", "symfony", "django", "celery"
PHP = "php", "laravel", "symfony"
OWN_WORKERS = "laravel_queue_work", "symfony_consume"
OWN_FAILURE_RECORDS = "symfony_failure_table", "symfony_failure_queue"
CHAINS_ARE_FLOWS = "php", "python", "django"
STORES = "sqlite", "redis", "postgres", "mariadb"

# The numbers and addresses of the other customers contain Ada's.
ADA = 42
EMAILS = {ADA: "ada@example.com", 421: "ada@example.com.au", 142: "nada@example.com"}
ARGUMENTS = {"customer": ADA, "email": EMAILS[ADA]}
PASSWORD = "swordfish7"


def except_in(*environments):
    return tuple(name for name in ALL if name not in environments)


# The kinds of order that not every application has.
APPLICATIONS_WITH = {
    "import": ("symfony", "celery"),  # an attempt changes the job
    "chain": except_in("symfony"),
    "mailing": except_in("symfony"),
    "callback": except_in("laravel", "symfony"),  # the callback is a job
    "meeting": except_in("django"),  # Django accepts only the types of JSON
    "sensitive": PHP,
    "encrypted": ("laravel",),
    "argsrepr": ("celery",),
    "kwargsrepr": ("celery",),
}


def rows(environments, *values, stores=("sqlite",)):
    return [(name, store, *values) for name in environments for store in stores]


def cases(parameters, table):
    """Runs a test for each row: an environment, a store, and values for its own parameters."""
    return pytest.mark.parametrize(["environment", "store", *parameters.split()], table)


def case(environments=ALL):
    return cases("", rows(environments))


@pytest.fixture(scope="module")
def create_shop(tmp_path_factory):
    projects = tmp_path_factory.mktemp("projects")
    install_once = functools.cache(install)

    def create(name, store, cleanup):
        environment = ENVIRONMENTS[name]
        project = projects / environment.application
        interpreter = install_once(environment.application, project)
        return Shop(
            environment, interpreter, project, store, tmp_path_factory.mktemp(name), cleanup
        )

    return create


@pytest.fixture
def shop(create_shop, environment, store):
    with ExitStack() as cleanup:
        yield create_shop(environment, store, cleanup)


@pytest.fixture(scope="module")
def run_scenario_once(create_shop):
    @functools.cache
    def run(environment, store, scenario, *arguments):
        shop = create_shop(environment, store, cleanup)
        try:
            scenario(shop, *arguments)
        except AssertionError as error:
            return None, f"the scenario {scenario.__name__} failed: {error}"
        return shop, None

    with ExitStack() as cleanup:
        yield run


@pytest.fixture
def given(run_scenario_once, environment, store):
    def get_shop(scenario, *arguments):
        shop, failure = run_scenario_once(environment, store, scenario, *arguments)
        return shop or pytest.fail(failure)

    return get_shop


def supported(shop, *kinds):
    return [k for k in kinds if shop.environment.application in APPLICATIONS_WITH.get(k, ALL)]


def order_for_everyone(shop, *kinds):
    shop.order(*((kind, *each) for kind in supported(shop, *kinds) for each in EMAILS.items()))


def for_everyone(*kinds):
    return {(kind, customer) for kind in kinds for customer in EMAILS}


def outcomes(job):
    return [attempt["outcome"] for attempt in job["history"]]


def waiting_invoices(shop):
    """The application has prepared nothing in these jobs."""
    order_for_everyone(shop, "invoice")


def jobs_in_every_state(shop):
    kinds = "invoice receipt reminder charge sync import shipment chain mailing callback".split()
    order_for_everyone(shop, *kinds)
    # Each shipment has two parcels that a worker takes.
    shop.work_until(
        lambda: sum(line.startswith("deliver") for line in shop.ledger()) >= 2 * len(EMAILS)
    )


# 1. A job has named arguments (rule A10).

IN_EACH_STATE = pytest.mark.parametrize(
    "scenario, kind",
    [
        pytest.param(waiting_invoices, "invoice", id="ready"),
        pytest.param(jobs_in_every_state, "invoice", id="done"),
        pytest.param(jobs_in_every_state, "charge", id="dead"),
    ],
)


def arguments_in(scenario, kind, is_retained=False):
    """A summary has only a digest of the address (rule P6)."""
    if (scenario, kind) != (jobs_in_every_state, "invoice") or is_retained:
        return ARGUMENTS
    return ARGUMENTS | {"email": f"(hidden {hashlib.sha256(b'ada@example.com').hexdigest()[:8]})"}


@IN_EACH_STATE
@case()
class TestArguments:
    @pytest.fixture
    def arguments(self, scenario, kind, environment):
        return arguments_in(scenario, kind, is_retained=environment == "django")

    def test_show_has_them(self, given, scenario, kind, arguments):
        assert given(scenario).show(kind, ADA)["arguments"] == arguments

    def test_the_list_has_them(self, given, scenario, kind, arguments):
        shop = given(scenario)
        listed = {job["id"]: job["arguments"] for job in shop.jobs()}
        assert listed[shop.ids[kind, ADA]] == arguments

    def test_the_printed_list_has_them(self, given, scenario, kind):
        shop = given(scenario)
        assert re.search(
            rf"{shop.ids[kind, ADA]}.*customer=42\b", shop.text("jobs", "--limit=1000")
        )

    def test_the_jobs_page_has_them(self, given, scenario, kind, arguments):
        assert given(scenario).dashboard.show(kind, ADA)["arguments"] == arguments

    def test_the_dashboards_list_has_them(self, given, scenario, kind):
        shop = given(scenario)
        listed = {job["id"]: job["arguments"] for job in shop.dashboard.jobs()}
        assert listed[shop.ids[kind, ADA]] == arguments_in(scenario, kind)

    def test_a_number_selects_exactly(self, given, scenario, kind):
        assert given(scenario).select("--arg", "customer=42") & for_everyone(kind) == {(kind, ADA)}

    def test_a_string_selects_exactly(self, given, scenario, kind):
        selected = given(scenario).select("--arg=email=ada@example.com")
        assert selected & for_everyone(kind) == {(kind, ADA)}

    def test_the_dashboard_selects_exactly(self, given, scenario, kind):
        selected = given(scenario).dashboard.select(arg="customer=42")
        assert selected & for_everyone(kind) == {(kind, ADA)}


@case()
def test_a_value_under_another_name_selects_nothing(given):
    assert not given(waiting_invoices).select("--arg=email=42")


@case(except_in("php", "python"))
def test_show_prints_the_arguments_instead_of_the_envelope(given):
    shop = given(waiting_invoices)
    printed = shop.text("show", shop.ids["invoice", ADA])
    assert printed.count(EMAILS[ADA]) == 1
    assert not re.search(r"kwargs|commandName|BusNameStamp|\\\"", printed)


@case()
def test_cancel_takes_an_argument(shop):
    waiting_invoices(shop)
    shop.json("cancel", "--arg=customer=42")
    assert shop.select("--reason=cancelled") == {("invoice", ADA)}


@case()
def test_retry_takes_an_argument(shop):
    waiting_invoices(shop)
    shop.json("cancel", *shop.ids.values())
    shop.json("retry", "--reason=cancelled", "--arg=customer=42")
    assert shop.select("--state=waiting") == {("invoice", ADA)}


def pause_and_resume(shop):
    waiting_invoices(shop)
    shop.json("pause", "default", "--arg=customer=42")
    shop.work()
    shop.ran_while_paused = shop.ledger()
    shop.json("resume", "default", "--arg=customer=42")
    shop.work()


@case(ALL + OWN_WORKERS)
def test_a_pause_holds_only_the_jobs_with_its_argument(given):
    assert sorted(given(pause_and_resume).ran_while_paused) == ["invoice 142", "invoice 421"]


@case(ALL + OWN_WORKERS)
def test_resuming_an_argument_runs_its_jobs(given):
    assert given(pause_and_resume).ledger()[2:] == ["invoice 42"]


@case(ALL + OWN_WORKERS)
def test_a_limit_holds_only_the_jobs_with_its_argument(shop):
    order_for_everyone(shop, "invoice", "invoice")
    shop.json("limit", "default", "--arg=customer=42", "--rate=1", "--per=3600")
    shop.work()
    assert sorted(shop.ledger()) == [f"invoice {n}" for n in (142, 142, 42, 421, 421)]


@case()
def test_a_job_can_have_tags(given):
    selected = given(jobs_in_every_state).select("--tag=customer:42")
    assert selected & for_everyone("reminder") == {("reminder", ADA)}


# The parameter `value`, the arguments that are shown, and a selector for this job only.
NOTES = {
    "long_list": (list(range(1001, 1051)), {"value": [*range(1001, 1033), "…"]}, "value=1040"),
    "large_list": (list(range(2000, 5000)), {"value": [*range(2000, 2032), "…"]}, "value=4999"),
    "scalars": ([1.5, True, None, "é"], {"value": [1.5, True, None, "é"]}, "value=null"),
    "long_text": (["€" * 99, "a"], {"value": ["€" * 43 + "…", "a"]}, "value=a"),
    "map": (
        {"customer": 42, "lines": [7], "address": {"zip": 1}, "rows": [[1]], "k" * 123: 1},
        {"value.customer": 42, "value.lines": [7]},
        "value.customer=42",
    ),
    "long_map": (
        {f"k{i}": i for i in range(50)},
        {f"value.k{i}": i for i in range(32)},
        "value.k49=49",
    ),
}


def notes(shop):
    shop.order(*(("note", i, json.dumps(value)) for i, (value, *_) in enumerate(NOTES.values())))


@pytest.mark.parametrize("number, note", list(enumerate(NOTES)), ids=list(NOTES))
@case()
class TestSameArguments:
    def test_they_are_shown(self, given, number, note):
        assert given(notes).show("note", number)["arguments"] == NOTES[note][1]

    def test_they_select_the_job(self, given, number, note):
        assert given(notes).select("--arg", NOTES[note][2]) == {("note", number)}


@case(APPLICATIONS_WITH["meeting"])
def test_an_instant_has_the_same_spelling(shop):
    times = "2030-01-02T03:04:05.123456+00:00", "2030-01-02T05:04:05.123456+02:00"
    shop.order(*(("meeting", *each) for each in enumerate(times)))
    shown = "2030-01-02T03:04:05.123456Z"
    assert [job["arguments"] for job in shop.jobs(f"--arg=value={shown}")] == [{"value": shown}] * 2


def shortened(start, text):
    return f"{start}~{hashlib.sha256(text.encode()).hexdigest()[:32]}"


# The text of a job's first tag and of its unique key, and the stored tags (rule A11).
LONG = "é" * 150
LABELS = {
    "separators": (" Lovelace,Ada\n", ["Lovelace Ada", "shop"]),
    "wide_space": ("\u3000Ada\xa0", ["Ada", "shop"]),
    "long": (LONG + "1", [shortened("é" * 47, LONG + "1"), "shop"]),
    "similar": (LONG + "2", [shortened("é" * 47, LONG + "2"), "shop"]),
}


def labels(shop):
    shop.order(*(("label", i, text) for i, (text, _) in enumerate(LABELS.values())))


@pytest.mark.parametrize("number, label", list(enumerate(LABELS)), ids=list(LABELS))
@case()
class TestSameTags:
    def test_they_are_stored(self, given, number, label):
        assert given(labels).show("label", number)["options"]["tags"] == LABELS[label][1]

    def test_the_given_and_the_stored_tag_select_the_job(self, given, number, label):
        text, [stored, _] = LABELS[label]
        for tag in text, stored:
            assert given(labels).select(f"--tag={tag}") == {("label", number)}


@case()
def test_the_same_blank_and_repeated_tags_are_dropped(shop):
    shop.order(("label", 0, ", "), ("label", 1, "shop\n"))
    assert [shop.show("label", i)["options"]["tags"] for i in (0, 1)] == [["shop"]] * 2


@case(except_in("celery"))  # Celery has no unique tasks
def test_only_the_same_long_key_is_a_duplicate(shop):
    shop.order(("label", 0, LONG + "1"), ("label", 1, LONG + "2"), ("label", 2, LONG + "1"))
    assert shop.orders_of(shop.jobs()) >= {("label", 1)} and len(shop.jobs()) == 2


# 2. A job keeps its id and history through its retries (rule E4).


def three_attempts(shop, kind):
    """Keeps the list of all jobs after each attempt."""
    shop.order((kind, ADA, EMAILS[ADA]))
    shop.work()
    shop.lists = [shop.jobs()]
    for _ in range(2):
        shop.json("retry", "--state=delayed", "--all")
        shop.work()
        shop.lists.append(shop.jobs())


CHANGED_RETRIES = rows(["symfony", "symfony_consume", "celery"], "import", stores=STORES)


@cases("kind", rows(ALL + OWN_WORKERS, "sync") + CHANGED_RETRIES)
class TestRetries:
    def test_the_job_keeps_its_id(self, given, kind):
        shop = given(three_attempts, kind)
        assert [shop.orders_of(jobs) for jobs in shop.lists] == [{(kind, ADA)}] * 3

    def test_the_history_has_every_attempt(self, given, kind):
        assert outcomes(given(three_attempts, kind).show(kind, ADA)) == ["failed"] * 3

    def test_the_list_counts_the_attempts(self, given, kind):
        listed = [(job["state"], job["attempt"]) for [job] in given(three_attempts, kind).lists]
        assert listed == [("delayed", 2), ("delayed", 3), ("dead", 3)]

    def test_the_job_keeps_its_tags(self, given, kind):
        assert given(three_attempts, kind).select("--tag=customer:42") == {(kind, ADA)}

    def test_its_name_is_listed_as_failing(self, given, kind):
        [name] = given(three_attempts, kind).dashboard.get("/api/failing")["names"]
        assert name["failed"] == 3 and "the supplier is down" in name["error_message"]

    def test_the_metrics_count_one_job(self, given, kind):
        shop = given(three_attempts, kind)
        expected = {"pushed": 1, "failed": 3, "retried": 2, "done": 0}
        assert {name: shop.metric(name) for name in expected} == expected


@cases("kind", CHANGED_RETRIES)
def test_a_retry_receives_what_the_attempt_changed(given, kind):
    assert given(three_attempts, kind).ledger() == ["page 1", "page 2", "page 3", "failure hook"]


@cases("kind", CHANGED_RETRIES)
def test_a_changed_retry_has_its_new_arguments(given, kind):
    [job] = given(three_attempts, kind).lists[1]
    assert job["arguments"] == ARGUMENTS | {"page": 3}


@cases("kind", rows(ALL + OWN_WORKERS, "sync") + rows(APPLICATIONS_WITH["import"], "import"))
class TestWaitingRetry:
    def test_it_shows_its_last_error(self, given, kind):
        job = given(jobs_in_every_state).show(kind, ADA)
        assert "the supplier is down" in job["last_error"]["message"]

    def test_it_shows_its_log(self, given, kind):
        job = given(jobs_in_every_state).show(kind, ADA)
        assert "calling the supplier" in job["history"][-1]["log"]


@case(ALL + OWN_WORKERS)
def test_retrying_omits_jobs_that_were_delayed_on_purpose(given):
    shop = given(jobs_in_every_state)
    assert shop.select("--state=retrying") == for_everyone(*supported(shop, "sync", "import"))


@case()
def test_the_dashboard_lists_retrying_jobs(given):
    shop = given(jobs_in_every_state)
    assert shop.dashboard.select(state="retrying") == for_everyone(
        *supported(shop, "sync", "import")
    )


@case()
def test_running_the_retries_now_leaves_other_delayed_jobs(shop):
    order_for_everyone(shop, "sync", "reminder")
    shop.work()
    shop.json("retry", "--state=retrying", "--all")
    assert shop.select("--state=ready") == for_everyone("sync")


# 3. The recorded cause is the real one (rule D10).

# The outcome of each fault, and a pattern for its error.
FAULTS = {
    "sleeping": ("timed_out", "(?i)time(d )?out|time limit"),
    "blocked": ("timed_out", "(?i)time(d )?out|time limit"),
    "SIGSEGV": ("crashed", "SIGSEGV"),
    "SIGKILL": ("crashed", "SIGKILL"),
    "max_memory": ("crashed", "max_memory"),
    "memory_limit": ("crashed", "Allowed memory size"),
}


def faulty_report(shop, fault, tries):
    shop.tries = tries
    shop.order(("report", ADA, fault))
    limit = "--timeout=1" if FAULTS[fault][0] == "timed_out" else "--max-memory=250"

    def is_dead():
        shop.text("retry", "--state=delayed", "--all", status=None)  # skips the framework's delay
        return shop.jobs("--state=dead")

    shop.work_until(is_dead, limit)


@cases(
    "fault tries",
    rows(ALL, "sleeping", 1)
    + rows(ALL, "blocked", 1)
    + rows(except_in("celery"), "sleeping", 2)  # Celery does not retry after its time limit
    + rows(ALL, "SIGSEGV", 1)
    + rows(ALL, "SIGKILL", 1)
    + rows(except_in("celery"), "SIGKILL", 2)
    + rows(ALL, "max_memory", 1)
    + rows(PHP, "memory_limit", 1),
)
class TestCause:
    @pytest.fixture
    def shop(self, given, fault, tries):
        return given(faulty_report, fault, tries)

    def test_it_is_the_dead_jobs_reason(self, shop, fault):
        assert shop.select(f"--reason={FAULTS[fault][0]}") == {("report", ADA)}

    def test_the_last_error_names_it(self, shop, fault):
        assert re.search(FAULTS[fault][1], shop.show("report", ADA)["last_error"]["message"])

    def test_the_failure_hook_runs_once_after_the_attempts(self, shop, fault, tries):
        assert shop.ledger() == [f"report {fault}"] * tries + ["failure hook"]

    def test_the_history_has_only_real_attempts(self, shop, fault, tries):
        assert outcomes(shop.show("report", ADA)) == [FAULTS[fault][0]] * tries

    def test_the_list_counts_only_real_attempts(self, shop, tries):
        assert [job["attempt"] for job in shop.jobs()] == [tries]

    def test_the_metrics_count_only_real_attempts(self, shop, fault, tries):
        timeouts = tries if FAULTS[fault][0] == "timed_out" else 0
        expected = dict(done=0, failed=timeouts, timed_out=timeouts, crashed=tries - timeouts)
        expected["retried"] = tries - 1
        assert {name: shop.metric(name) for name in expected} == expected

    def test_the_metrics_of_its_name_count_only_real_attempts(self, shop, tries):
        [metrics] = shop.dashboard.get("/api/names")["names"]
        assert (metrics["done"], metrics["failed"]) == (0, tries)


@cases(
    "fault word",
    rows(ALL, "SIGKILL", "SIGKILL")
    + rows(ALL, "max_memory", "memory")
    + rows(PHP, "memory_limit", "memory"),
)
def test_the_runbooks_search_finds_the_cause(given, fault, word):
    assert given(faulty_report, fault, 1).select(f"--search={word}") == {("report", ADA)}


@case()
def test_an_exception_on_the_last_try_is_the_dead_jobs_error(given):
    job = given(jobs_in_every_state).show("charge", ADA)
    assert (job["state"], outcomes(job)) == ("dead", ["failed"])
    assert job["last_error"]["message"] == "declined private42xerror"


# For each ending of a saga with two tries: what runs after its first step, and a pattern for the
# dead job's error, or None if the job is done (rules S2, S3, S17).
ENDINGS = {
    "return": ("", None),
    "bug": ("", "declined"),
    "not_retryable": ("release", "declined"),
    "fail": ("release", "declined"),
    "fail_in_step": ("release", "declined"),
    "step_failure": ("pay pay release", "declined"),
    "wrapped_step_failure": ("pay pay release", "declined"),
    "caught_step_failure": ("pay pay refund", None),
    "nested_step": ("release", 'step "pay" cannot begin inside step "outer"'),
    "lost_result": ("", '"connect" .* but its .* stored'),
}


def ended_booking(shop, ending):
    shop.tries = 2
    shop.order(("booking", ADA, ending))
    shop.work_until(lambda: all(job["state"] in ("dead", "done") for job in shop.jobs()))


@pytest.mark.parametrize("ending", ENDINGS)
@case(except_in("celery") + OWN_WORKERS)  # Celery's tasks have no steps
class TestOutcome:
    def test_the_same_steps_undos_and_hooks_run(self, given, ending):
        effects, error = ENDINGS[ending]
        hooks = ["failure hook"] if error else []
        assert given(ended_booking, ending).ledger() == ["reserve", *effects.split(), *hooks]

    def test_the_job_ends_with_the_same_error(self, given, ending):
        _, error = ENDINGS[ending]
        dead = given(ended_booking, ending).jobs("--state=dead")
        assert len(dead) == (1 if error else 0)
        assert all(re.search(error, job["last_error"]["message"]) for job in dead)


# 4. A deletion removes exactly the listed jobs, with their data (rules F4, F7, F8, F9).


@cases(
    "parcel",
    rows(except_in("celery"), "child")
    + rows(CHAINS_ARE_FLOWS, "member")
    + rows(CHAINS_ARE_FLOWS, "callback"),
)
def test_tags_follow_a_child_job_or_a_member_of_a_flow(given, parcel):
    jobs = given(jobs_in_every_state).jobs("--queue=idle", "--tag=customer:42")
    assert {"parcel": f"private42x{parcel}"} in [job["arguments"] for job in jobs]


@cases(
    "parcel",
    rows(["laravel", "celery"], "member")
    + rows(["celery"], "child")
    + rows(["celery"], "callback"),
)
def test_tags_do_not_follow_a_job_that_the_framework_pushes(given, parcel):
    shop, selector = given(jobs_in_every_state), f"--arg=parcel=private42x{parcel}"
    assert shop.jobs(selector) and not shop.jobs(selector, "--tag=customer:42")


@case()
def test_tags_do_not_pass_to_the_workers_next_job(given):
    jobs = given(jobs_in_every_state).jobs("--tag=customer:42")
    assert jobs and not re.search("private(421|142)x", str(jobs))


@case(["symfony_failure_queue"])
def test_tags_follow_a_message_into_the_failure_transport(given):
    jobs = given(jobs_in_every_state).jobs("--queue=failed", "--tag=customer:42")
    assert ARGUMENTS in [job["arguments"] for job in jobs]


@IN_EACH_STATE
@case()
def test_a_search_omits_similar_addresses(given, scenario, kind):
    assert given(scenario).select("--search=ada@example.com") & for_everyone(kind) == {(kind, ADA)}


@case()
def test_a_part_of_a_word_matches_nothing(given):
    assert not given(jobs_in_every_state).select("--search=private42xerr")


@cases(
    "word kind",
    rows(ALL, "private42xerror", "charge")
    + rows(ALL, "private42xlog", "charge")
    + rows(ALL, "private42xretrylog", "sync")
    + rows(ALL, "customer:42", "reminder")
    + rows(["php", "python", "symfony"], "private42xkey", "reminder")
    + rows(["php", "python", "celery"], "private42xcontext", "reminder")
    + rows(except_in("celery"), "private42xstep", "shipment")
    + rows(["php", "python", "django"], "private42xresult", "receipt"),
)
def test_a_search_reads_every_stored_field(given, word, kind):
    selected = given(jobs_in_every_state).select(f"--search={word}")
    assert selected & for_everyone(kind) == {(kind, ADA)}


def personal_values(dump, customer):
    """Returns the customer's address, tag and marked values, as far as the dump has them."""
    # The next byte of a binary format can look like a letter, so \b would miss values.
    email = rf"(?<!n){re.escape(EMAILS[customer])}(?!\.au)"
    places = "result|error|log|retrylog|retryerror|step|key|context|"
    places += "delivered|refused|child|member|last|catch|callback"
    pattern = rf"{email}|customer:{customer}(?!1)|private{customer}x(?:{places})?"
    return set(re.findall(pattern, dump.decode("latin-1")))


def jobs_of_others(shop):
    pattern = r"nada@|\.com\.au|private(421|142)x"
    return {job["id"]: job["state"] for job in shop.jobs() if re.search(pattern, str(job))}


def job_ids(shop, *filters):
    return {job["id"] for job in shop.jobs("--state=any", *filters)}


def deletion(shop, selector):
    jobs_in_every_state(shop)
    shop.before = dict(dump=shop.dump(), ids=job_ids(shop), others=jobs_of_others(shop))
    shop.listed = job_ids(shop, selector)
    shop.report = json.loads(shop.delete(selector))
    shop.deleted = shop.before["ids"] - job_ids(shop)
    shop.work()


def by_each_selector(variants):
    return cases(
        "selector",
        rows(ALL, "--tag=customer:42", stores=STORES)
        + rows(variants, "--tag=customer:42")
        + rows(ALL + variants, "--arg=customer=42")
        + rows(ALL + variants, "--search=ada@example.com"),
    )


@by_each_selector(OWN_FAILURE_RECORDS)
class TestDeletion:
    @pytest.fixture
    def shop(self, given, selector):
        return given(deletion, selector)

    def test_exactly_the_listed_jobs_are_deleted(self, shop):
        assert shop.listed and shop.deleted == shop.listed

    def test_the_command_counts_the_listed_jobs(self, shop):
        assert shop.report["deleted"] == len(shop.listed)

    def test_similar_people_keep_every_job(self, shop):
        assert jobs_of_others(shop) == shop.before["others"]

    def test_similar_people_keep_every_value(self, shop):
        for customer in 421, 142:
            expected = personal_values(shop.before["dump"], customer)
            assert personal_values(shop.dump(), customer) == expected


def deletion_of_single_jobs(shop, selector):
    order_for_everyone(shop, "receipt", "reminder", "charge", "sync", "import")
    shop.work()
    shop.before = dict(dump=shop.dump(), ledger=shop.ledger())
    shop.delete(selector)
    shop.work()  # it would run any failure hook


# A message that Symfony has moved to its own table is no longer a job.
@by_each_selector(("symfony_failure_queue",))
class TestDeletionOfSingleJobs:
    @pytest.fixture
    def shop(self, given, selector):
        return given(deletion_of_single_jobs, selector)

    def test_the_dump_had_the_persons_values(self, shop):
        expected = {EMAILS[ADA], "private42xerror", "private42xretrylog"}
        assert personal_values(shop.before["dump"], ADA) >= expected

    def test_no_value_of_the_person_remains(self, shop):
        assert personal_values(shop.dump(), ADA) == set()

    def test_no_failure_hook_runs(self, shop):
        assert shop.ledger() == shop.before["ledger"]


@case(except_in("celery"))
def test_a_deletion_removes_the_jobs_steps(given):
    shop = given(deletion, "--tag=customer:42")
    assert b"private42xstep" in shop.before["dump"] and b"private42xstep" not in shop.dump()


def deletion_during_a_job(shop):
    shop.order(("export", ADA, EMAILS[ADA]))
    with shop.exporting():
        shop.refusal = shop.delete("--tag=customer:42", status=1)
    shop.delete("--tag=customer:42")


@case()
def test_a_deletion_fails_and_names_the_running_job(given):
    shop = given(deletion_during_a_job)
    assert shop.ids["export", ADA] in shop.refusal


@case()
def test_repeating_the_deletion_completes_it(given):
    assert personal_values(given(deletion_during_a_job).dump(), ADA) == set()


# 5. What the application hides stays hidden (rule N11, rule P2, rule P3, rule P4).

UNKNOWN_CUSTOMER = 0  # signing in fails
WAYS_TO_HIDE = "secret", "sensitive", "encrypted", "argsrepr", "kwargsrepr"


def hidden_passwords(shop, kind):
    """Ada's job and the unknown customer's have ended, and a third one waits."""
    shop.order((kind, ADA, PASSWORD), (kind, UNKNOWN_CUSTOMER, PASSWORD))
    shop.work()
    shop.order((kind, 421, PASSWORD))


def rejected_credential(shop):
    shop.order(("note", ADA, json.dumps({"badKey": PASSWORD})))
    shop.work()


@cases("", rows(ALL + OWN_WORKERS) + rows(["laravel"], stores=STORES[1:]))
def test_a_done_job_leaves_no_credential(shop, environment):  # rule P5
    shop.order(("note", ADA, json.dumps({"apiKey": PASSWORD})))
    assert PASSWORD.encode() in shop.dump() and PASSWORD not in shop.text("jobs")
    assert shop.select(f"--arg=value.apiKey={PASSWORD}") == {("note", ADA)}
    shop.work()
    assert [job["arguments"] for job in shop.jobs("--state=done")] == [{"value.apiKey": "(hidden)"}]
    if environment != "django":  # its TaskResult has the arguments, so the job is retained
        assert PASSWORD.encode() not in shop.dump()


@cases("", rows(except_in("django") + OWN_WORKERS) + rows(["laravel"], stores=STORES[1:]))
def test_a_done_job_leaves_no_text(shop):  # rule P6
    shop.order(("invoice", ADA, EMAILS[ADA]))
    shop.work()
    assert EMAILS[ADA].encode() not in shop.dump()
    assert shop.select(f"--arg=email={EMAILS[ADA]}") == {("invoice", ADA)}


@case(ALL + OWN_WORKERS)
class TestCredential:  # rule P5
    """Its name alone hides it, although the framework's serialized job has it too."""

    @pytest.fixture
    def shop(self, given):
        return given(rejected_credential)

    def test_no_command_prints_it(self, shop):
        for command in ["jobs"], ["show", shop.ids["note", ADA]]:
            assert PASSWORD not in shop.text(*command) + shop.text(*command, "--json")

    def test_the_dashboard_does_not_send_it(self, shop):
        assert PASSWORD not in shop.dashboard.read_everything()

    def test_it_is_masked_in_the_error(self, shop):
        assert "the key *** was rejected" in shop.show("note", ADA)["last_error"]["message"]

    def test_it_selects_the_job(self, shop):
        for selector in f"--arg=value.badKey={PASSWORD}", f"--search={PASSWORD}":
            assert shop.select(selector) == {("note", ADA)}


@case()
def test_a_credential_that_is_too_deep_for_an_argument_is_hidden(shop):  # rule P5
    shop.order(("note", ADA, json.dumps({"accounts": [{"smtp": {"password": PASSWORD}}]})))
    assert PASSWORD not in shop.text("show", shop.ids["note", ADA], "--json")


@case(except_in("php", "python"))
def test_a_frameworks_own_data_has_no_credential(given):
    """Otherwise ordinary payloads would be hidden, and words in their errors masked."""
    shop = given(jobs_in_every_state)
    assert "(hidden)" not in str([job["payload"] for job in shop.jobs()])


def hidden_rows(*kinds):
    return [row for kind in kinds for row in rows(APPLICATIONS_WITH.get(kind, ALL), kind)]


@cases("kind", hidden_rows(*WAYS_TO_HIDE))
class TestHiddenValue:
    @pytest.fixture
    def shop(self, given, kind):
        return given(hidden_passwords, kind)

    def test_it_is_no_argument(self, shop):
        assert [set(job["arguments"]) - {"customer"} for job in shop.jobs()] == [set()] * 3

    def test_no_command_prints_it(self, shop):
        for command in (
            ["jobs"],
            ["jobs", "--state=dead"],
            *(["show", id] for id in shop.ids.values()),
        ):
            assert PASSWORD not in shop.text(*command) + shop.text(*command, "--json")

    def test_the_dashboard_does_not_send_it(self, shop):
        assert PASSWORD not in shop.dashboard.read_everything()

    def test_no_search_finds_it(self, shop):
        assert not shop.select(f"--search={PASSWORD}") | shop.dashboard.select(search=PASSWORD)

    def test_it_selects_nothing_as_an_argument(self, shop):
        for name in "password", "token", "1":
            assert not shop.select(f"--arg={name}={PASSWORD}")


@cases("kind", hidden_rows("sensitive", "encrypted", "argsrepr", "kwargsrepr"))
def test_the_handler_receives_a_hidden_value(given, kind):
    assert given(hidden_passwords, kind).ledger().count(f"password {PASSWORD}") == 2


@cases("kind", hidden_rows("sensitive", "argsrepr", "kwargsrepr") + rows(OWN_WORKERS, "sensitive"))
def test_a_hidden_value_is_masked_in_the_error(given, kind):
    job = given(hidden_passwords, kind).show(kind, UNKNOWN_CUSTOMER)
    assert "no customer has the password ***" in job["last_error"]["message"]


@cases("kind", hidden_rows("secret", "sensitive"))
def test_hiding_one_argument_leaves_the_others(given, kind):
    assert given(hidden_passwords, kind).select("--arg=customer=42") == {(kind, ADA)}


@cases("kind", hidden_rows("encrypted", "argsrepr"))
def test_hiding_all_arguments_leaves_none(given, kind):
    assert [job["arguments"] for job in given(hidden_passwords, kind).jobs()] == [{}] * 3


@case(ALL + OWN_WORKERS)
class TestRevealedSecret:
    @pytest.fixture
    def job(self, given):
        return given(hidden_passwords, "secret").show("secret", ADA)

    def test_it_is_masked_in_the_error(self, job):
        assert "503 for /orders?key=***" in job["last_error"]["message"]

    def test_it_is_masked_in_the_trace(self, job):
        assert "rejected ***" in job["last_error"]["trace"]

    def test_it_is_masked_in_the_log(self, job):
        assert "requesting /orders?key=***" in job["history"][-1]["log"]


@case(ALL + OWN_WORKERS + OWN_FAILURE_RECORDS)
def test_a_revealed_secret_is_stored_nowhere(given):
    assert not given(hidden_passwords, "secret").dump().count(PASSWORD.encode())


@case()
class TestHiddenPayloads:
    @pytest.fixture
    def dashboard(self, given):
        return given(jobs_in_every_state).dashboard_without_payloads

    def test_no_argument_is_sent(self, dashboard):
        assert not dashboard.read_everything().count(EMAILS[ADA])

    def test_no_error_message_log_or_result_is_sent(self, dashboard):
        # Unique keys remain visible.
        assert not re.findall(r"private42x(?!key)\w+", dashboard.read_everything())

    def test_no_argument_is_searched(self, dashboard):
        assert not dashboard.select(search=EMAILS[ADA])

    def test_no_error_message_is_searched(self, dashboard):
        assert not dashboard.select(search="private42xerror")

    def test_selecting_by_argument_is_refused(self, dashboard):
        reply = dashboard.request("GET", "/api/jobs", state="any", arg="customer=42")
        assert reply.status in (400, 403)


@case(except_in("php") + OWN_WORKERS)  # plain PHP has no log to copy
class TestJobLog:
    @pytest.fixture
    def log(self, given):
        return given(jobs_in_every_state).show("charge", ADA)["history"][-1]["log"]

    def test_it_copies_the_default_log(self, log):
        assert log.count("charging") == 1

    def test_it_copies_a_listed_log(self, log):
        assert log.count("line of the payments log") == 1

    def test_it_omits_other_logs(self, log):
        assert "line of the audit log" not in log


@case(["laravel", "laravel_queue_work"])
def test_an_encrypted_job_has_no_log(given):
    job = given(hidden_passwords, "encrypted").show("encrypted", UNKNOWN_CUSTOMER)
    assert not job["history"][-1]["log"]


BROKEN_DSNS = {
    "unknown_scheme": f"amqp://shop:{PASSWORD}@127.0.0.1:1//",
    "unknown_option": f"redis://:{PASSWORD}@127.0.0.1:1/0?timout=5",
    "unreachable": f"postgresql://shop:{PASSWORD}@127.0.0.1:1/shop",
}


@pytest.mark.parametrize("problem", BROKEN_DSNS)
@case()
def test_the_password_of_a_dsn_does_not_reach_sentry(shop, problem):
    shop.dsn = BROKEN_DSNS[problem]
    event = shop.report_failed_order(("invoice", ADA, EMAILS[ADA]))
    assert '"vars"' in event
    assert not re.findall(f".{{0,200}}{PASSWORD}", event)
