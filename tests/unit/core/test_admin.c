/* SPDX-License-Identifier: MIT
 *
 * Tests listing and counting jobs, and retrying and deleting dead jobs (rules F1, F4, N1).
 *
 * To resolve a dead job is to retry it or to delete (forget) it.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/admin.h>

#include "harness/actions.h"
#include "store.h"
#include "util/alloc.h"

static void create_dead_job(jobq_queue *queue, const char *name, char id[JOBQ_ID_SIZE])
{
    jobq_job *job;

    push(queue, name, NULL, NULL, id);
    job = reserve(queue);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
}

static void lists_in_pages(void **state)
{
    jobq_queue *queue = *state;
    char ids[5][JOBQ_ID_SIZE];
    char cursor[512] = "";
    size_t seen = 0;
    jobq_list *list;

    for (int i = 0; i < 5; i++)
        push(queue, "n", NULL, NULL, ids[i]);
    do {
        assert_ok(jobq_queue_jobs(queue, "q", 1, JOBQ_READY, 2, cursor[0] ? cursor : NULL, &list));
        for (size_t i = 0; i < jobq_list_count(list); i++)
            assert_string_equal(jobq_info_text(jobq_list_get(list, i), JOBQ_INFO_ID, NULL),
                                ids[seen++]);
        snprintf(cursor, sizeof(cursor), "%s", jobq_list_next(list) ? jobq_list_next(list) : "");
        jobq_list_free(list);
    } while (cursor[0] && seen < 5);
    assert_int_equal(seen, 5);
    assert_code(jobq_queue_jobs(queue, "q", 1, JOBQ_READY, 0, NULL, &list), JOBQ_EINVAL);
    assert_code(jobq_queue_jobs(queue, "q", 1, JOBQ_READY, 1001, NULL, &list), JOBQ_EINVAL);
    assert_code(jobq_queue_jobs(queue, "", 0, JOBQ_READY, 1, NULL, &list), JOBQ_EINVAL);
    assert_code(jobq_queue_jobs(queue, "q", 1, (jobq_state)7, 1, NULL, &list), JOBQ_EINVAL);
}

/* A jobq_info detached with jobq_list_take() stays valid after the list is freed. */
static void detached_info_outlives_list(void **state)
{
    jobq_queue *queue = *state;
    jobq_list *list;
    jobq_info *info;

    push(queue, "n", NULL, NULL, NULL);
    assert_ok(jobq_queue_jobs(queue, "q", 1, JOBQ_READY, 10, NULL, &list));
    info = jobq_list_take(list, 0);
    assert_null(jobq_list_get(list, 0));
    assert_null(jobq_list_take(list, 1));
    jobq_list_free(list);
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_NAME, NULL), "n");
    assert_null(jobq_info_text(info, JOBQ_INFO_REASON, NULL));
    assert_false(jobq_info_error(info, NULL, NULL, NULL, NULL));
    jobq_info_free(info);
    jobq_info_free(NULL);
    jobq_list_free(NULL);
}

/* Returns the number of matching jobs or an error code, and writes the id of the first one. */
static int count_matches(jobq_queue *queue, jobq_filter filter, char id_out[JOBQ_ID_SIZE])
{
    const jobq_info *job;
    jobq_scan *scan;
    int count;

    filter.size = sizeof(filter);
    if ((count = jobq_scan_start(queue, &filter, &(jobq_scan_options){0}, &scan)) < 0)
        return count;
    while ((job = jobq_scan_next(scan)) != NULL)
        if (count++ == 0)
            snprintf(id_out, JOBQ_ID_SIZE, "%s", jobq_info_text(job, JOBQ_INFO_ID, NULL));
    assert_ok(jobq_scan_finish(scan, NULL));
    return count;
}

static void filters_dead_jobs(void **state)
{
    jobq_queue *queue = *state;
    char first[JOBQ_ID_SIZE], last[JOBQ_ID_SIZE], id[JOBQ_ID_SIZE];
    jobq_scan *scan;

    create_dead_job(queue, "a", first);
    create_dead_job(queue, "b", last);
    assert_int_equal(count_matches(queue, (jobq_filter){.state = "dead"}, id), 2);
    assert_string_equal(id, last); /* newest first */
    assert_int_equal(count_matches(queue, (jobq_filter){.queue = "q", .name = "a"}, id), 1);
    assert_string_equal(id, first);
    assert_int_equal(count_matches(queue, (jobq_filter){.reason = "expired"}, id), 0);
    assert_code(count_matches(queue, (jobq_filter){.reason = "no_such_reason"}, id), JOBQ_EINVAL);
    assert_error_contains("attempts_exhausted");
    assert_code(count_matches(queue, (jobq_filter){.older_than_ms = -1}, id), JOBQ_EINVAL);
    assert_code(jobq_scan_start(queue, &(jobq_filter){.size = 0}, &(jobq_scan_options){0}, &scan),
                JOBQ_EINVAL);
}

static void resolves_dead_jobs_by_id(void **state)
{
    jobq_queue *queue = *state;
    char id[JOBQ_ID_SIZE];
    const char *const ids[] = {id, "unknown", ""};
    jobq_job *job;

    create_dead_job(queue, "a", id);
    for (int dry_run = 1; dry_run >= 0; dry_run--) {
        jobq_action retry = {
            .kind = JOBQ_ACTION_RETRY, .ids = ids, .id_count = 3, .dry_run = dry_run};

        assert_code(jobq_queue_apply(queue, NULL, &retry), JOBQ_EINCOMPLETE);
        assert_int_equal(retry.affected, 1);
        assert_int_equal(retry.skipped, 2);
        assert_int_equal(stat(queue, JOBQ_STAT_DEAD), dry_run);
    }
    assert_int_equal(jobq_test_retry_dead(queue, id), 0);
    assert_error_contains("it is ready");
    job = reserve(queue);
    assert_string_equal(jobq_job_id(job), id);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_FAILURES), 0); /* counters were reset */
    assert_int_equal(jobq_test_delete_dead(queue, id), 0);
    assert_error_contains("it is running");
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_int_equal(jobq_test_delete_dead(queue, id), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_DEAD), 0);
}

/* Rule F7: a repeated id is processed once, even if it appears in different batches. */
static void resolves_repeated_id_once(void **state)
{
    enum { JOBS = 1203, UNKNOWN = 600 };
    static const char *ids[JOBS];
    static char unknown[JOBS][16];
    jobq_queue *queue = *state;
    char id[JOBQ_ID_SIZE];

    create_dead_job(queue, "a", id);
    for (int i = 0; i < JOBS; i++) {
        snprintf(unknown[i], sizeof(unknown[i]), "u%d", i % UNKNOWN);
        ids[i] = i % 401 == 0 ? id : unknown[i]; /* indexes 0, 401, 802 */
    }
    for (int dry_run = 1; dry_run >= 0; dry_run--) {
        jobq_action deletion = {
            .kind = JOBQ_ACTION_DELETE, .ids = ids, .id_count = JOBS, .dry_run = dry_run};

        assert_code(jobq_queue_apply(queue, NULL, &deletion), JOBQ_EINCOMPLETE);
        assert_int_equal(deletion.affected, 1);
        assert_int_equal(deletion.skipped, UNKNOWN);
    }
}

static int abort_after_first_page(void *user_data, int64_t done)
{
    (void)user_data;
    return done > 0;
}

/* Covers several pages, a job whose unique key is in use again, and resuming an aborted run. */
static void resolves_dead_jobs_by_filter(void **state)
{
    enum { JOBS = 620 };
    jobq_queue *queue = *state;
    jobq_filter filter = {.size = sizeof(filter), .queue = "q"};
    jobq_action action = {.kind = JOBQ_ACTION_RETRY, .dry_run = true};
    jobq_job *job;

    for (int i = 0; i < JOBS; i++)
        push(queue, "n", NULL, NULL, NULL);
    push(queue, "n", "unique", "k", NULL);
    while ((job = reserve(queue)) != NULL) {
        assert_ok(jobq_job_fail(job));
        jobq_job_free(job);
    }
    push(queue, "n", "unique", "k", NULL);
    assert_code(jobq_queue_apply(queue, &filter, &action), JOBQ_EINCOMPLETE);
    assert_int_equal(action.affected, JOBS);
    assert_int_equal(action.skipped, 1);
    action = (jobq_action){.kind = JOBQ_ACTION_RETRY, .progress = abort_after_first_page};
    assert_code(jobq_queue_apply(queue, &filter, &action), JOBQ_ECALLBACK);
    /* One batch of the 400 oldest jobs. */
    assert_int_equal(stat(queue, JOBQ_STAT_DEAD), JOBS + 1 - 400);
    action.progress = NULL;
    assert_code(jobq_queue_apply(queue, &filter, &action), JOBQ_EINCOMPLETE);
    assert_int_equal(action.affected, JOBS - 400);
    assert_int_equal(action.skipped, 1);
    assert_int_equal(stat(queue, JOBQ_STAT_READY), JOBS + 1);
    action = (jobq_action){.kind = JOBQ_ACTION_DELETE, .all = true};
    assert_ok(jobq_queue_apply(queue, NULL, &action));
    assert_int_equal(action.affected, 1);
    assert_int_equal(stat(queue, JOBQ_STAT_DEAD), 0);
}

static void counts_jobs_by_state(void **state)
{
    jobq_queue *queue = *state;
    char **names;
    size_t n;
    jobq_job *job;

    assert_int_equal(stat(queue, JOBQ_STAT_OLDEST_READY_AGE_MS), -1);
    push(queue, "n", NULL, NULL, NULL);
    push(queue, "n", NULL, NULL, NULL);
    push(queue, "n", "delay", "60", NULL);
    push(queue, "n", "queue", "another \xc3\xa9", NULL);
    job = reserve(queue);
    assert_int_equal(stat(queue, JOBQ_STAT_READY), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_DELAYED), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_RESERVED), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 3);
    assert_true(stat(queue, JOBQ_STAT_OLDEST_READY_AGE_MS) >= 0);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    assert_ok(jobq_queue_names(queue, &names, &n));
    assert_int_equal(n, 2);
    assert_string_equal(names[0], "another \xc3\xa9");
    assert_string_equal(names[1], "q");
    jobq_names_free(names, n);
    jobq_names_free(NULL, 0);
}

static void parses_state_names(void **state)
{
    jobq_state s;

    (void)state;
    for (int i = 0; i < JOBQ_STATES; i++) {
        assert_ok(jobq_state_parse(jobq_state_name((jobq_state)i), &s));
        assert_int_equal(s, i);
    }
    assert_code(jobq_state_parse("asleep", &s), JOBQ_EINVAL);
    assert_error_contains("ready, delayed, blocked, running, done or dead");
    assert_string_equal(jobq_state_name((jobq_state)9), "unknown");
}

static void operation_never_returns_a_partial_document(void **state)
{
    const jobq_argument omitted[JOBQ_MAX_ARGUMENTS] = {{0}};
    jobq_document *document;
    const jobq_field *field;
    char id[JOBQ_ID_SIZE];
    int rc = JOBQ_ENOMEM;

    create_dead_job(*state, "n", id);
    for (int64_t n = 1; rc == JOBQ_ENOMEM; n++) {
        jobq__alloc_fail_at(n, /* sticky */ 1);
        rc = jobq_operation_run(jobq_operation_find("jobs"), *state, omitted, &document);
        jobq__alloc_fail_at(0, 0);
        assert_int_equal(document != NULL, rc == 0);
    }
    assert_ok(rc);
    field = jobq_document_fields(document);
    assert_int_equal(field[0].type, JOBQ_FIELD_LIST);
    assert_int_equal(field[1].integer, JOBQ_RECORD_JOB);
    assert_string_equal(field[2].string, id);
    while (!field->name || strcmp(field->name, "context") != 0)
        field++;
    assert_int_equal(field[3].type, JOBQ_FIELD_LIST_END);
    jobq_document_free(document);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_both(lists_in_pages),
        on_both(detached_info_outlives_list),
        on_both(filters_dead_jobs),
        on_both(resolves_dead_jobs_by_id),
        on_both(resolves_dead_jobs_by_filter),
        on_both(resolves_repeated_id_once),
        on_both(counts_jobs_by_state),
        on_both(operation_never_returns_a_partial_document),
        cmocka_unit_test(parses_state_names),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
