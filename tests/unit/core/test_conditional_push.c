/* SPDX-License-Identifier: MIT
 *
 * Tests conditional pushes: capacity (B4), duplicate ids (B5), unique keys (B6), guards (B7) and
 * pushing in the caller's transaction (B8). Tests run on the memory and SQLite stores where
 * supported.
 *
 * jobq_queue_push() returns 0 if the job was stored, 1 if it was a duplicate, and 2 if it replaced
 * a waiting job.
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/binding.h>

#include "core/job/statement.h"
#include "harness/actions.h"
#include "store.h"
#include "util/clock.h"

/* Builds a message for queue "q" from an integer payload and NULL-terminated option name/value
 * pairs. */
static jobq_message *make_message(int64_t payload, ...)
{
    jobq_message *m = jobq_message_new();
    const char *name, *value;
    va_list args;

    assert_ok(jobq_message_set_name(m, "n", 1));
    assert_ok(jobq_writer_int(jobq_message_payload(m), payload));
    assert_ok(jobq_conf_set(jobq_message_options(m), "queue", "q", 1));
    va_start(args, payload);
    while ((name = va_arg(args, const char *))) {
        value = va_arg(args, const char *);
        assert_ok(jobq_conf_set(jobq_message_options(m), name, value, strlen(value)));
    }
    va_end(args);
    return m;
}

static void complete_next_job(jobq_queue *queue)
{
    jobq_job *job = reserve(queue);

    assert_non_null(job);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

static int64_t get_counter(const jobq_queue *queue, const char *counter)
{
    const char *name;
    int64_t value;

    for (size_t i = 0;; i++) {
        value = jobq_queue_counter(queue, i, &name);
        assert_non_null(name);
        if (strcmp(name, counter) == 0)
            return value;
    }
}

/* ---- capacity (rule B4) ---------------------------------------------------------------------- */

static void rejects_push_above_capacity(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m[3] = {make_message(1, NULL), make_message(2, NULL), make_message(3, NULL)};

    assert_ok(jobq_queue_set_capacity(queue, "q", 1, 2));
    assert_int_equal(stat(queue, JOBQ_STAT_CAPACITY), 2);
    assert_int_equal(assert_ok(jobq_queue_push_many(queue, m, 3)), 2);
    assert_int_equal(jobq_message_result(m[2]), JOBQ_EFULL);
    assert_string_equal(jobq_error_subject(jobq_message_error(m[2])), "q");
    assert_int_equal(jobq_error_native(jobq_message_error(m[2])), 2);
    assert_code(jobq_queue_push(queue, m[0]), JOBQ_EFULL);
    assert_error_contains("queue \"q\" is full (capacity 2)");
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    assert_int_equal(get_counter(queue, "push_rejected"), 2);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 2); /* nothing was trimmed */
    complete_next_job(queue);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m[0])), 0);
    assert_ok(jobq_queue_set_capacity(queue, "q", 1, 0));
    assert_int_equal(assert_ok(jobq_queue_push(queue, m[1])), 0);
    for (int i = 0; i < 3; i++)
        jobq_message_free(m[i]);
}

static void rejects_invalid_capacities(void **state)
{
    jobq_queue *queue = *state;

    assert_code(jobq_queue_set_capacity(queue, "q", 1, -1), JOBQ_EINVAL);
    assert_error_contains("capacity must be an integer from 0");
    assert_code(jobq_queue_set_capacity(queue, "a,b", 3, 1), JOBQ_EINVAL);
    assert_int_equal(stat(queue, JOBQ_STAT_CAPACITY), 0);
}

/* ---- unique keys (rule B6) ------------------------------------------------------------------- */

static int64_t payload_of(jobq_queue *queue, const char *id)
{
    jobq_info *info;
    const unsigned char *body;
    size_t n;
    int64_t value;

    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    body = jobq_info_body(info, &n, NULL);
    assert_int_equal(n, 1);
    value = body[0];
    jobq_info_free(info);
    return value;
}

static void applies_on_duplicate_modes(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *first = make_message(1, "unique", "k", NULL),
                 *keep = make_message(2, "unique", "k", NULL),
                 *error = make_message(3, "unique", "k", "on_duplicate", "error", NULL),
                 *replace = make_message(4, "unique", "k", "on_duplicate", "replace", NULL);
    char id[JOBQ_ID_SIZE];

    assert_int_equal(assert_ok(jobq_queue_push(queue, first)), 0);
    strcpy(id, jobq_message_id(first));
    assert_int_equal(assert_ok(jobq_queue_push(queue, keep)), 1);
    assert_string_equal(jobq_message_id(keep), id);
    assert_code(jobq_queue_push(queue, error), JOBQ_EEXISTS);
    assert_error_contains("has the unique key \"k\"");
    assert_string_equal(jobq_error_subject(jobq_error_last()), id);
    assert_string_equal(jobq_message_id(error), id);
    assert_int_equal(payload_of(queue, id), 1);
    assert_int_equal(assert_ok(jobq_queue_push(queue, replace)), 2);
    assert_string_equal(jobq_message_id(replace), id);
    assert_int_equal(payload_of(queue, id), 4);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 1);
    assert_int_equal(get_counter(queue, "pushed"), 1);
    jobq_message_free(first);
    jobq_message_free(keep);
    jobq_message_free(error);
    jobq_message_free(replace);
}

/* With unique_scope=until_started, the key is freed before the handler runs. If the job fails and
 * is retried, it does not lock the key again. */
static void releases_key_when_job_starts(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = make_message(1, "unique", "k", "unique_scope", "until_started", "backoff",
                                   "0", NULL),
                 *other = make_message(2, "unique", "k", NULL);
    jobq_job *job, *second;
    char id[JOBQ_ID_SIZE];

    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    strcpy(id, jobq_message_id(m));
    assert_int_equal(assert_ok(jobq_queue_push(queue, other)), 1);
    job = reserve(queue);
    assert_string_equal(jobq_job_id(job), id);
    assert_int_equal(assert_ok(jobq_queue_push(queue, other)), 0); /* while it runs */
    assert_ok(jobq_job_retry(job, /* delay_ms */ 0));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1);
    job = reserve(queue);
    second = reserve(queue); /* the retry and the other one, in either order */
    assert_non_null(second);
    assert_ok(jobq_job_done(job));
    assert_ok(jobq_job_done(second));
    jobq_job_free(job);
    jobq_job_free(second);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    jobq_message_free(m);
    jobq_message_free(other);
}

/* With unique_scope=until_done, the key stays locked while the job runs or waits for a retry. */
static void keeps_key_until_job_is_done(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = make_message(1, "unique", "k", "backoff", "0", NULL);
    jobq_job *job;

    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    job = reserve(queue);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1);
    assert_ok(jobq_job_retry(job, /* delay_ms */ 0));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1);
    complete_next_job(queue);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    jobq_message_free(m);
}

static void rejects_options_missing_a_prerequisite(void **state)
{
    static const struct {
        const char *name, *value, *expected_error;
    } rows[] = {
        {"unique_scope", "until_done", "option \"unique_scope\" needs option \"unique\""},
        {"on_duplicate", "keep", "option \"on_duplicate\" needs option \"unique\""},
        {"max_wait", "5", "option \"max_wait\" needs option \"unique\""},
        {"on_expire", "drop", "option \"on_expire\" needs option \"expires\""},
        {"idempotent", "true", "option \"idempotent\" needs option \"id\""},
        {"idempotent_for", "60", "option \"idempotent_for\" needs option \"idempotent\""},
    };
    jobq_queue *queue = *state;
    jobq_message *m;
    jobq_conf *kebab;

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        m = make_message(1, rows[i].name, rows[i].value, NULL);
        assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
        assert_error_contains(rows[i].expected_error);
        assert_string_equal(jobq_error_subject(jobq_error_last()), rows[i].name);
        jobq_message_free(m);
    }
    m = make_message(1, "unique", "k", "max_wait", "5", NULL);
    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
    assert_error_contains("option \"max_wait\" needs option \"on_duplicate\" to be \"replace\"");
    jobq_message_free(m);
    m = make_message(1, "id", "a", "idempotent", "true", "unique", "k", "on_duplicate", "replace",
                     NULL);
    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
    assert_error_contains(
        "\"idempotent\" cannot be used when option \"on_duplicate\" is \"replace\"");
    jobq_message_free(m);
    m = make_message(1, NULL); /* errors use the caller's option naming style */
    kebab = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_KEBAB);
    assert_ok(jobq_conf_set(kebab, "max-wait", "5", 1));
    assert_ok(jobq_conf_merge(jobq_message_options(m), kebab));
    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
    assert_error_contains("option \"--max-wait\" needs option \"--unique\"");
    jobq_conf_free(kebab);
    jobq_message_free(m);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
}

/* ---- idempotent ids (rule B5) ---------------------------------------------------------------- */

static void advance_clock(int64_t ms)
{
    jobq__clock_shift(ms, 0);
}

static void deduplicates_idempotent_push(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = make_message(1, "id", "order-7", "idempotent", "true", "idempotent_for", "60",
                                   NULL),
                 *plain = make_message(1, "id", "order-7", NULL);
    const void *body;
    jobq_info *info;
    size_t n;

    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1);
    assert_string_equal(jobq_message_id(m), "order-7");
    assert_code(jobq_queue_push(queue, plain), JOBQ_EEXISTS);
    complete_next_job(queue);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1); /* the id is retained */
    assert_ok(jobq_queue_find(queue, "order-7", 7, &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DONE);
    body = jobq_info_body(info, &n, NULL);
    assert_true(!body || n == 0); /* the payload is not retained */
    assert_code(jobq_info_check(info), JOBQ_EPAYLOAD);
    assert_string_equal(jobq_error_message(jobq_error_last()),
                        "the job is done, and its payload was not kept");
    assert_true(jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS) > 0);
    jobq_info_free(info);
    advance_clock(61000);
    assert_ok(jobq_test_purge_expired(queue));
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0); /* the id has expired */
    advance_clock(-61000);
    jobq_message_free(m);
    jobq_message_free(plain);
}

/* ---- guards (rule B7) ------------------------------------------------------------------------ */

static void guard_needs_redis(void **state)
{
    jobq_queue *queue = *state;
    const char *guard = "\"return 1\"";
    jobq_message *m = make_message(1, NULL);

    assert_ok(jobq_message_set_guard(m, JOBQ_FORMAT_JSON, guard, strlen(guard)));
    assert_code(jobq_queue_push(queue, m), JOBQ_EUNSUPPORTED);
    assert_error_contains("does not support guards, which are Redis scripts; check the condition");
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    guard = "\"\"";
    assert_code(jobq_message_set_guard(m, JOBQ_FORMAT_JSON, guard, strlen(guard)), JOBQ_EINVAL);
    assert_error_contains("guard: a statement must have 1 to 65536 bytes");
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    jobq_message_free(m);
}

/* ---- transaction statements (rule B8) -------------------------------------------------------- */

/* Each database's placeholder syntax can be converted to each client's style. */
static void rewrites_placeholders(void **state)
{
    static const struct {
        const char *native;
        size_t params;
        const char *question, *format, *dollar;
    } rows[] = {
        {"SELECT ?1, ?22", 2, "SELECT ?, ?", "SELECT %s, %s", "SELECT $1, $2"},
        {"f($1::text,$2)", 2, "f(?::text,?)", "f(%s::text,%s)", "f($1::text,$2)"},
        {"a LIKE 'x%?$1''%' AND b=?", 1, "a LIKE 'x%?$1''%' AND b=?",
         "a LIKE 'x%%?$1''%%' AND b=%s", "a LIKE 'x%?$1''%' AND b=$1"},
        {"\"a?\"=`$1`", 0, "\"a?\"=`$1`", "\"a?\"=`$1`", "\"a?\"=`$1`"},
        {"x $ y 'open?", 0, "x $ y 'open?", "x $ y 'open?", "x $ y 'open?"},
    };
    jobq__arena arena = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *const expected[] = {rows[i].native, rows[i].question, rows[i].format,
                                        rows[i].dollar};

        for (int style = JOBQ_PLACEHOLDER_NATIVE; style <= JOBQ_PLACEHOLDER_DOLLAR; style++) {
            jobq_statement s = {{rows[i].native, strlen(rows[i].native)}, NULL, rows[i].params};

            assert_ok(jobq__statement_adapt(&arena, style, &s));
            assert_int_equal(s.text.n, strlen(expected[style]));
            assert_memory_equal(s.text.p, expected[style], s.text.n);
        }
    }
    {
        jobq_statement s = {{"SELECT ?", 8}, NULL, 2};

        assert_code(jobq__statement_adapt(&arena, JOBQ_PLACEHOLDER_QUESTION, &s), JOBQ_EBUG);
    }
    jobq__arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_both(rejects_push_above_capacity),    on_both(rejects_invalid_capacities),
        on_both(applies_on_duplicate_modes),     on_both(releases_key_when_job_starts),
        on_both(keeps_key_until_job_is_done),    on_both(rejects_options_missing_a_prerequisite),
        on_both(deduplicates_idempotent_push),   on_sqlite(guard_needs_redis),
        cmocka_unit_test(rewrites_placeholders),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
