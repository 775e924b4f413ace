/* SPDX-License-Identifier: MIT
 *
 * Tests allocation failure. Each public queue call is repeated with each of its allocations failing
 * in turn. It must succeed or return JOBQ_ENOMEM, leak nothing (checked under ASan) and leave the
 * handle usable.
 *
 * jobq__alloc_fail_at(n, sticky) makes the n-th allocation from now fail and, if `sticky` is set,
 * all later ones. n = 0 turns this off.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/derive.h>

#include "store.h"
#include "util/alloc.h"

typedef struct {
    jobq_queue *queue;
    char dead_id[JOBQ_ID_SIZE], waiting_id[JOBQ_ID_SIZE];
} fixture;

static int64_t make_conf(fixture *f)
{
    jobq_conf *a = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE),
              *b = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    int rc = a && b ? 0 : JOBQ_ENOMEM;

    (void)f;
    rc = rc ? rc : jobq_conf_set(a, "dont_retry", "A,B", 3);
    rc = rc ? rc : jobq_conf_set(a, "name", "worker", 6);
    rc = rc ? rc : jobq_conf_merge(b, a);
    jobq_conf_free(a);
    jobq_conf_free(b);
    return rc;
}

static int64_t make_queue(fixture *f)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    jobq_queue *queue = NULL;
    int rc = conf ? jobq_conf_set(conf, "queue", "mail", 4) : JOBQ_ENOMEM;

    (void)f;
    rc = rc ? rc : jobq_queue_new("memory:", conf, &queue);
    jobq_queue_free(queue);
    jobq_conf_free(conf);
    return rc;
}

static int64_t push_one(fixture *f)
{
    jobq_message *m = jobq_message_new();
    jobq_writer *w = m ? jobq_message_payload(m) : NULL;
    int rc = w ? jobq_message_set_name(m, "n", 1) : JOBQ_ENOMEM;

    rc = rc ? rc : jobq_conf_set(jobq_message_options(m), "queue", "q", 1);
    rc = rc ? rc : jobq_message_add_context(m, "k", 1, "v", 1);
    rc = rc ? rc : jobq_writer_str(w, "text", 4);
    rc = rc ? rc : jobq_queue_push(f->queue, m);
    jobq_message_free(m);
    return rc;
}

/* A key that was derived from only a part of the arguments would drop other jobs. */
static int64_t derive_options(fixture *f)
{
    static const char json[] = "{\"token\": \"t\", \"map\": {\"b\": 1, \"a\": 2}}";
    static const char *const tags[] = {"{token}"};
    const jobq_declaration declaration = {
        .is_unique_by_all = true, .group = "token", .tags = tags, .tag_count = 1};
    jobq_message *m = jobq_message_new();
    jobq_writer *w = m ? jobq_message_payload(m) : NULL;
    jobq_derived derived;
    int rc = w ? jobq_message_set_name(m, "n", 1) : JOBQ_ENOMEM;

    (void)f;
    rc = rc ? rc : jobq_payload_from_json(w, json, sizeof(json) - 1);
    rc = rc ? rc : jobq_message_derive(m, &declaration, &derived);
    if (rc == 0)
        assert_string_equal(derived.unique, "n:eed77a98a44532a396e0e8a269f8d09b");
    jobq_message_free(m);
    return rc;
}

static int64_t push_two(fixture *f)
{
    jobq_message *m[2] = {jobq_message_new(), jobq_message_new()};
    int64_t rc = m[0] && m[1] ? 0 : JOBQ_ENOMEM;

    for (int i = 0; i < 2 && rc == 0; i++) {
        rc = jobq_message_set_name(m[i], "n", 1);
        rc = rc ? rc : jobq_conf_set(jobq_message_options(m[i]), "queue", "q", 1);
    }
    rc = rc ? rc : jobq_queue_push_many(f->queue, m, 2);
    for (int i = 0; i < 2; i++)
        if (rc > 0 && jobq_message_result(m[i]) < 0)
            rc = jobq_message_result(m[i]);
    jobq_message_free(m[0]);
    jobq_message_free(m[1]);
    return rc;
}

static int64_t reserve_and_fail(fixture *f)
{
    static const char *const names[] = {"q"};
    jobq_job *job = NULL;
    int rc = jobq_queue_reserve(f->queue, names, 1, 30000, &job);

    if (rc == 1) {
        jobq_job_set_error(job, "C", 1, "m", 1, NULL, 0, NULL, 0);
        rc = jobq_job_retry(job, /* delay_ms */ 0);
        if (rc < 0) {
            jobq__alloc_fail_at(0, 0);
            jobq_job_settle(job, JOBQ_OUTCOME_UNSTARTED, /* delay_ms */ -1);
        }
    }
    jobq_job_free(job);
    return rc;
}

/* A guard is a condition that the store checks atomically with a push. */
static int64_t set_guard(fixture *f)
{
    const char *guard = "[\"return 1\", [\"x\"]]";
    jobq_message *m = jobq_message_new();
    const int rc =
        m ? jobq_message_set_guard(m, JOBQ_FORMAT_JSON, guard, strlen(guard)) : JOBQ_ENOMEM;

    (void)f;
    jobq_message_free(m);
    return rc;
}

static int64_t push_with_capacity(fixture *f)
{
    fixture limited = {0};
    int64_t rc = jobq_queue_new("memory:", NULL, &limited.queue);

    (void)f;
    rc = rc ? rc : jobq_queue_set_capacity(limited.queue, "q", 1, 5);
    rc = rc ? rc : push_two(&limited);
    jobq_queue_free(limited.queue);
    return rc;
}

/* Pushes a tracked job, completes it and reads its result. */
static int64_t run_tracked_job(fixture *f)
{
    static const char *const names[] = {"t"};
    jobq_message *m = jobq_message_new();
    jobq_info *info = NULL;
    jobq_job *job = NULL;
    int rc = m ? jobq_message_set_name(m, "n", 1) : JOBQ_ENOMEM;

    rc = rc ? rc : jobq_conf_set(jobq_message_options(m), "queue", "t", 1);
    rc = rc ? rc : jobq_conf_set_bool(jobq_message_options(m), "track", true);
    rc = rc ? rc : jobq_queue_push(f->queue, m);
    rc = rc ? rc : jobq_queue_reserve(f->queue, names, 1, 30000, &job);
    rc = rc < 0 || !job ? rc : jobq_job_progress(job, 5, "note", 4);
    rc = rc < 0 || !job ? rc : jobq_job_set_result(job, JOBQ_FORMAT_JSON, "7", 1);
    rc = rc < 0 || !job ? rc : jobq_job_done(job);
    if (rc == 0 && job)
        rc = jobq_queue_wait(f->queue, jobq_job_id(job), strlen(jobq_job_id(job)), 0, &info);
    if (rc == 0 && info) {
        jobq_info_result(info, NULL, NULL, NULL);
        jobq_info_progress(info, NULL, NULL);
    }
    jobq_info_free(info);
    if (rc < 0 && job) {
        jobq__alloc_fail_at(0, 0);
        jobq_job_settle(job, JOBQ_OUTCOME_UNSTARTED, /* delay_ms */ -1);
    }
    jobq_job_free(job);
    jobq_message_free(m);
    return rc;
}

static int64_t read_metrics(fixture *f)
{
    jobq_metrics *list = NULL;
    size_t n;
    int64_t rc = jobq_queue_metrics(f->queue, "q", 1, 60, &list, &n);

    jobq_metrics_free(list);
    return rc;
}

static int64_t inspect_jobs(fixture *f)
{
    const char *name, *value;
    jobq_info *info = NULL;
    jobq_scan *scan = NULL;
    char **names = NULL;
    size_t n = 0;
    int rc = jobq_queue_find(f->queue, f->dead_id, strlen(f->dead_id), &info);

    rc = rc ? rc : jobq_info_check(info);
    if (rc == 0) {
        jobq_info_error(info, NULL, NULL, NULL, NULL);
        jobq_info_attempt(info, 0, &(jobq_attempt){0});
        jobq_info_option(info, 0, &name, &value);
    }
    rc = rc ? rc : jobq_scan_start(f->queue, NULL, &(jobq_scan_options){0}, &scan);
    while (rc == 0 && jobq_scan_next(scan))
        continue;
    rc = rc ? rc : jobq_scan_finish(scan, NULL);
    rc = rc ? rc : jobq_queue_names(f->queue, &names, &n);
    jobq_info_free(info);
    jobq_names_free(names, n);
    return rc;
}

static int64_t retry_dead_jobs(fixture *f)
{
    return jobq_queue_apply(
        f->queue, NULL, &(jobq_action){.kind = JOBQ_ACTION_RETRY, .all = true, .dry_run = true});
}

/* The job is postponed again each time, so that there is always something to write. */
static int64_t postpone_job(fixture *f)
{
    const char *const ids[] = {f->waiting_id};

    return jobq_queue_apply(f->queue, NULL,
                            &(jobq_action){.kind = JOBQ_ACTION_RESCHEDULE,
                                           .ids = ids,
                                           .id_count = 1,
                                           .has_delay = true,
                                           .delay_ms = 3600000});
}

/* The rate changes with every call, so that there is always something to write. */
static int64_t change_and_list_limits(fixture *f)
{
    static int64_t rate;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_LIMIT, JOBQ_STYLE_SNAKE);
    jobq_limits *limits = NULL;
    int rc = conf ? jobq_conf_set_int(conf, "rate", ++rate) : JOBQ_ENOMEM;

    rc = rc ? rc : jobq_queue_limit(f->queue, "limited", 7, (jobq_selector){.group = "a*"}, conf);
    rc = rc ? rc : jobq_queue_limit(f->queue, "limited", 7, (jobq_selector){.group = "a"}, conf);
    rc = rc ? rc : jobq_queue_limits(f->queue, NULL, 0, &limits);
    jobq_limits_free(limits);
    jobq_conf_free(conf);
    return rc;
}

static const struct {
    const char *name;
    int64_t (*call)(fixture *f);
} calls[] = {
    {"conf", make_conf},
    {"queue", make_queue},
    {"push", push_one},
    {"push_many", push_two},
    {"derive", derive_options},
    {"reserve", reserve_and_fail},
    {"inspect", inspect_jobs},
    {"retry_dead", retry_dead_jobs},
    {"reschedule", postpone_job},
    {"guard", set_guard},
    {"capacity", push_with_capacity},
    {"limits", change_and_list_limits},
    {"track", run_tracked_job},
    {"metrics", read_metrics},
};

static void fail_each_allocation(fixture *f, size_t which, int sticky)
{
    for (int n = 1; n < 400; n++) {
        int64_t before = jobq__alloc_count(), rc;
        bool reached;

        jobq__alloc_fail_at(n, sticky);
        rc = calls[which].call(f);
        reached = jobq__alloc_count() - before >= n;
        jobq__alloc_fail_at(0, 0);
        if (!reached) {
            assert_true(rc >= 0);
            return;
        }
        if (rc >= 0 || rc == JOBQ_ENOMEM)
            continue; /* some calls have a fallback and still succeed */
        fail_msg("%s, allocation %d: %s (%s)", calls[which].name, n, jobq_error_name((int)rc),
                 jobq_error_message(jobq_error_last()));
    }
    fail_msg("%s makes more than 400 allocations", calls[which].name);
}

static void every_call_survives_allocation_failure(void **state)
{
    fixture f = {.queue = *state};

    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        for (int sticky = 0; sticky < 2; sticky++) {
            jobq_job *job;

            push(f.queue, "n", "tries", "1", f.dead_id);
            while ((job = reserve(f.queue)) != NULL) {
                assert_ok(jobq_job_fail(job));
                jobq_job_free(job);
            }
            push(f.queue, "n", "tries", "1", f.waiting_id);
            fail_each_allocation(&f, i, sticky);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {on_both(every_call_survives_allocation_failure)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
