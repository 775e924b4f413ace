/* SPDX-License-Identifier: MIT
 *
 * An erasure (`jobqueue forget`, erase.c) deletes one person's jobs. This file tells the operator
 * what had to stay, and what to do about it.
 *
 * The erasure has sorted the remaining jobs into sets. When user 42 is erased, for example:
 *
 *     HAS_UNDOS         Charge(42) may still have to run its "undo", a refund.
 *     NEEDED_BY_UNDOS   The job is a parent or child of that Charge.
 *     NEEDS_ERASER      Only the "eraser", code in the Laravel or Celery adapter, can examine the
 *                       job's payload. It is unavailable, or has failed with `eraser_problem`.
 *     EMBEDS_OTHERS     The payload of Mail(42) contains the next job of its chain, Mail(43).
 *     EMBEDS_MATCH      The reverse: Mail(43) contains Mail(42).
 *     SHARES_CHORD      Sum(42) is in a Celery chord that Sum(43) still needs.
 *     undecided         Report(users=[42, 43]) has pushed Render(file=7), which may be for either.
 *
 * jobq__action_skip adds a message to the command's result, and counts one item as skipped.
 */
#include "api/admin/erase_report.h"

#include "api/admin/delete.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/schedules/schedule.h"

enum { MAX_REPORTED_IDS = 3 }; /* for each reason, so that all reasons fit into the message */

/* Counts the jobs as skipped, with one message that gives the reason and the first few ids. */
static void report_skipped(jobq__action_run *run, jobq__id_set *jobs, const char *reason)
{
    jobq__buf ids = {0};

    jobq__id_set_sort(jobs);
    if (jobs->count == 0)
        return;
    for (size_t i = 0; i < jobs->count && i < MAX_REPORTED_IDS; i++)
        jobq__buf_addf(&ids, "%s%.*s", i > 0 ? ", " : "", (int)jobs->ids[i].n,
                       (const char *)jobs->ids[i].p);
    if (jobs->count > MAX_REPORTED_IDS)
        jobq__buf_addf(&ids, " and %zu more", jobs->count - MAX_REPORTED_IDS);
    jobq__action_skip(run, "%s (%s)", reason, jobq__buf_text(&ids));
    run->action->skipped += (int64_t)jobs->count - 1; /* the call above has counted one */
    jobq__buf_free(&ids);
}

/* The order matters: "until then" in the second message refers to the first. */
void jobq__erasure_report_kept(jobq__erasure *erasure)
{
    report_skipped(erasure->run, &erasure->kept[JOBQ__KEPT_HAS_UNDOS], JOBQ__PENDING_UNDOS_TEXT);
    report_skipped(erasure->run, &erasure->kept[JOBQ__KEPT_NEEDED_BY_UNDOS],
                   "their parents and child jobs stay until then");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_NEEDS_ERASER],
        *erasure->eraser_problem
            ? erasure->eraser_problem
            : "only the application can examine jobs that have a chain, a batch or a lock; "
              "repeat this without an age, with \"php artisan jobqueue forget\" in Laravel or "
              "\"python -m jobqueue forget --app=MODULE:ATTR\" in Celery");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_EMBEDS_OTHERS],
        "matching jobs contain later jobs that may be someone else's; let them finish and "
        "repeat this, or forget them by their ids, which deletes those too");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_EMBEDS_MATCH],
        "other jobs contain a later job that matches; let them finish and repeat this, or "
        "forget them by their ids");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_SHARES_CHORD],
        "matching jobs share a chord with others; repeat this when its body has completed or "
        "has been deleted");
    report_skipped(
        erasure->run, &erasure->undecided,
        "jobs do not match, but were pushed by a job that mentions the person; forget them by "
        "their ids if they belong to that person");
}

/* Reports a schedule that pushes matching jobs. It is not removed, because the application's code
 * may declare it, and it may serve other people too. */
static int report_schedule(void *context, jobq_slice queue, jobq_kv item)
{
    jobq__action_run *run = context;
    jobq__schedule schedule;
    int rc;

    if (!jobq__schedule_decode(item.value, &schedule))
        return 0;
    schedule.job.id = schedule.name; /* the template for its jobs has no id */
    schedule.job.queue = queue;
    rc = jobq__selection_matches_push(&run->selection, &schedule.job, /* pushed_at_ms */ 0);
    if (rc > 0)
        jobq__action_skip(run, "the schedule \"%.*s\" pushes such jobs; remove it, and repeat this",
                          (int)schedule.name.n, (const char *)schedule.name.p);
    return rc < 0 ? rc : 0;
}

int jobq__erasure_report_schedules(jobq__action_run *run)
{
    return jobq__index_each_key(run->queue->store, /* in the queues with */ JOBQ__KEY_SCHEDULE,
                                /* visit each */ JOBQ__KEY_SCHEDULE, report_schedule, run);
}
