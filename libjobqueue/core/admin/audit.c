/* SPDX-License-Identifier: MIT
 *
 * Checks that every job is in exactly one state. Each page is a consistent snapshot, so concurrent
 * traffic does not cause false reports.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/admin/list.h"
#include "core/job/failure_hook.h"
#include "util/error.h"

enum { PAGE_LIMIT = 500, STATES_SIZE = 80 };

typedef struct {
    jobq_queue *queue;
    void (*found)(void *user_data, const jobq_finding *finding);
    int (*progress)(void *user_data, int64_t scanned);
    void *user_data;
    int64_t scanned, problems;
    int64_t seen[JOBQ_STATES]; /* counts for the current queue */
} audit;

static void report_finding(audit *a, jobq_finding_severity severity, const char *text,
                           const char *advice)
{
    const jobq_finding finding = {severity, "audit", text, advice};

    a->problems += severity == JOBQ_FINDING_PROBLEM;
    a->found(a->user_data, &finding);
}

/* ---- inconsistent jobs ----------------------------------------------------------------------- */

/* Formats a bit mask of states, for example as "ready and dead". */
static const char *format_states(unsigned states, char out[STATES_SIZE])
{
    size_t n = 0;

    out[0] = '\0';
    for (int i = 0; i < JOBQ_STATES; i++)
        if (states & 1U << i)
            n += (size_t)snprintf(out + n, STATES_SIZE - n, "%s%s", n ? " and " : "",
                                  jobq_state_name((jobq_state)i));
    return out;
}

static bool is_single_state(unsigned states)
{
    return states && !(states & (states - 1));
}

static void report_inconsistency(audit *a, const jobq_orphan_record *entry)
{
    const jobq_slice queue = jobq__failure_hook_source_queue(entry->queue);
    const char *kind = jobq__queue_is_internal(entry->queue) ? "failure hook" : "job";
    char states[STATES_SIZE], problem[STATES_SIZE + 64], text[600];
    const char *advice = "leave the store unchanged and report a bug, with the library "
                         "version and recent operations";

    if (entry->ownerless) {
        snprintf(problem, sizeof(problem), "is reserved by an unknown worker");
        advice = "start a worker, which rescues the job within a minute, then run the audit again";
    } else if (!entry->states) {
        snprintf(problem, sizeof(problem), "is not in any state");
    } else if (is_single_state(entry->states)) {
        snprintf(problem, sizeof(problem), "has a stale %s index entry",
                 format_states(entry->states, states));
    } else {
        snprintf(problem, sizeof(problem), "is in more than one state: %s",
                 format_states(entry->states, states));
    }
    snprintf(text, sizeof(text), "%s \"%.*s\" of queue \"%.*s\" %s", kind, (int)entry->id.n,
             entry->id.p ? (const char *)entry->id.p : "", (int)queue.n, (const char *)queue.p,
             problem);
    report_finding(a, JOBQ_FINDING_PROBLEM, text, advice);
}

/* ---- pages ----------------------------------------------------------------------------------- */

static int audit_queue(audit *a, jobq_slice queue)
{
    jobq_batch previous = {0}; /* owns the cursor */
    jobq_slice after = {0};
    int rc;

    do {
        jobq_batch batch = {0};
        jobq_audit page = {.queue = queue, .limit = PAGE_LIMIT, .after = after, .out = &batch};

        rc = jobq__count_if_failed(a->queue, jobq__store_audit(a->queue->store, &page));
        for (int i = 0; rc == 0 && i < JOBQ_STATES; i++) {
            a->seen[i] += page.seen[i];
            a->scanned += page.seen[i];
        }
        for (const jobq_orphan_record *o = page.orphans; rc == 0 && o; o = o->next) {
            a->scanned++;
            report_inconsistency(a, o);
        }
        rc = rc < 0 ? rc : jobq__report_progress(a->progress, a->user_data, a->scanned);
        jobq__batch_free(&previous);
        previous = batch;
        after = page.next;
    } while (rc == 0 && after.p);
    jobq__batch_free(&previous);
    return rc;
}

/* Audits a queue and the internal queue that holds the `failed` callbacks of its dead jobs. The
 * internal queue's counts are not reported. */
static int audit_with_internal_queue(audit *a, const char *name)
{
    const int64_t before = a->problems;
    char hook_queue[JOBQ__QUEUE_SIZE + 1], text[400];
    int rc = strlen(name) < JOBQ__QUEUE_SIZE
                 ? audit_queue(a, jobq__failure_hook_queue(hook_queue, jobq__slice_text(name)))
                 : 0;

    memset(a->seen, 0, sizeof(a->seen));
    rc = rc < 0 ? rc : audit_queue(a, jobq__slice_text(name));
    if (rc < 0)
        return rc;
    snprintf(text, sizeof(text),
             "queue \"%s\": %" PRId64 " ready, %" PRId64 " delayed, %" PRId64 " blocked, %" PRId64
             " reserved, %" PRId64 " done, %" PRId64 " dead%s",
             name, a->seen[JOBQ_READY], a->seen[JOBQ_DELAYED], a->seen[JOBQ_BLOCKED],
             a->seen[JOBQ_RESERVED], a->seen[JOBQ_DONE], a->seen[JOBQ_DEAD],
             a->problems == before ? "; all consistent" : "");
    report_finding(a, JOBQ_FINDING_OK, text, NULL);
    return 0;
}

int64_t jobq_queue_audit(jobq_queue *queue,
                         void (*found)(void *user_data, const jobq_finding *finding),
                         int (*progress)(void *user_data, int64_t scanned), void *user_data)
{
    audit a = {.queue = queue, .found = found, .progress = progress, .user_data = user_data};
    char **names;
    size_t count;
    int rc;

    jobq__error_clear();
    if (!queue || !found)
        return jobq__error_set(JOBQ_EINVAL, "queue and found must not be NULL");
    rc = jobq_queue_names(queue, &names, &count);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = audit_with_internal_queue(&a, names[i]);
    jobq_names_free(names, count);
    if (rc < 0)
        return rc;
    jobq__error_clear();
    return a.problems;
}
