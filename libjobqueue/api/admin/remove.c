/* SPDX-License-Identifier: MIT
 *
 * Cancels or deletes the jobs that match a filter, for action.c, while workers keep running. This
 * file only decides what runs next. removal_pass.c and remove_done.c handle the jobs.
 *
 * A "pass" scans the selected states one after another, and cancels or deletes the matches. It can
 * miss a job that changes state meanwhile, and cannot remove one that a worker has prefetched, so
 * passes repeat. For example, to delete 100 jobs:
 *
 *     pass 1     deletes 98, misses job X, and finds job Y prefetched
 *     pass 2     deletes X
 *     pass 3     finds only Y, so a short sleep follows
 *     pass 4     deletes Y, which its worker has returned to the queue
 *     pass 5...  find nothing
 *
 * Jobs that are pushed after the action began do not match, so new work cannot prolong it.
 * continue_removal, near the end, runs up to four phases:
 *
 * 1. PHASE_MAIN repeats passes, and then reports matching "future members" as skipped. In the chain
 *    A, B, the job B is a future member until A has ended: it is in no queue, so no pass sees it.
 * 2. PHASE_RECHECK repeats the passes. If B was enqueued between the last pass and the search for
 *    future members, both have missed it.
 * 3. PHASE_DONE_JOBS deletes done jobs. They do not change state, so one scan is enough.
 * 4. PHASE_SUMMARIES deletes the matching entries in the history of done jobs.
 *
 * When a call has used up its time budget, it saves its progress in a cursor for the next call.
 */
#include "api/admin/remove.h"

#include <jobqueue/sys/array.h>

#include "api/admin/delete.h"
#include "api/admin/future_members.h"
#include "api/admin/removal_pass.h"
#include "api/admin/remove_done.h"
#include "util/clock.h"
#include "util/fd.h"
#include "util/str.h"

enum {
    MAX_WAIT_MS = 5000, /* for prefetched or locked jobs, since a pass last changed a job */
    POLL_MS = 100,
    MAX_PASSES = 1000, /* reached only if someone keeps retrying the cancelled jobs */
    /* A job that keeps moving can escape several passes. While there are workers, passes that find
     * nothing are therefore repeated, up to this number in a row or this total duration. */
    MAX_EMPTY_PASSES = 8,
    MAX_EMPTY_PASSES_MS = 1000
};
enum { UNFINISHED_STATES = JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED };
enum { PHASE_MAIN, PHASE_RECHECK, PHASE_DONE_JOBS, PHASE_SUMMARIES };

typedef struct {
    jobq__action_run *run;  /* the request, its filter and its results */
    int64_t measured_at_ms; /* when waited_ms and empty_ms were last updated (monotonic) */

    /* The progress, which is saved between calls: */
    int64_t phase;                           /* PHASE_* */
    char scan_cursor[JOBQ_SCAN_CURSOR_SIZE]; /* within the current scan, or "" */
    int64_t summaries_before_ms;             /* where PHASE_SUMMARIES continues */

    /* The passes of the first two phases, also saved: */
    jobq__removal_pass pass; /* the current one; only its counts are saved */
    int64_t passes;          /* the number of completed ones */
    int64_t empty_passes;    /* how many in a row have found nothing */
    int64_t empty_ms;        /* the time since a pass last found a job */
    int64_t waited_ms;       /* the time since a pass last changed a job */
} removal_state;

/* ---- reporting skipped jobs ------------------------------------------------------------------ */

static void report_skipped(removal_state *removal, int64_t count, const char *reason)
{
    removal->run->action->skipped += count;
    if (count > 0)
        jobq__action_explain_skip(removal->run, reason);
}

/* Like report_skipped, but names the job `id` as an example. `id` is empty if only an earlier call
 * has seen the jobs, because the cursor saves no such ids. */
static void report_with_example(removal_state *removal, int64_t count, const char *id,
                                const char *reason)
{
    char named[JOBQ_SKIP_REASON_SIZE];

    jobq__format(named, sizeof(named), "%s (job \"%s\"%s)", reason, id,
                 count > 1 ? " and others" : "");
    report_skipped(removal, count, *id ? named : reason);
}

/* These jobs were not deleted because their work may still have to be undone, as in a saga. */
static void report_jobs_with_undos(removal_state *removal)
{
    report_with_example(removal, removal->pass.found.with_undos, removal->pass.found.with_undos_id,
                        JOBQ__PENDING_UNDOS_TEXT);
    removal->pass.found.with_undos = 0; /* or a call that continues would report them again */
}

static void report_running_jobs(removal_state *removal)
{
    report_with_example(
        removal, removal->pass.found.running, removal->pass.found.running_id,
        "running jobs cannot be deleted; cancel them, or repeat this when they have ended");
}

/* ---- repeating passes (phases 1 and 2) ------------------------------------------------------- */

static void add_elapsed_time(removal_state *removal)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    removal->waited_ms += now_ms - removal->measured_at_ms;
    removal->empty_ms += now_ms - removal->measured_at_ms;
    removal->measured_at_ms = now_ms;
}

/* Counts a pass that found nothing. Another is needed only if workers could have moved a job past
 * the scan. */
static int finish_empty_pass(removal_state *removal, bool *repeat_out)
{
    const int has_workers = jobq__removal_pass_has_workers(&removal->pass);

    *repeat_out = false;
    if (has_workers < 0)
        return has_workers;
    if (has_workers) {
        removal->empty_passes++;
        *repeat_out =
            removal->empty_passes < MAX_EMPTY_PASSES && removal->empty_ms < MAX_EMPTY_PASSES_MS;
    }
    return 0;
}

/* Sleeps briefly and returns true, or returns false if the wait has timed out. */
static bool wait_for_held_jobs(removal_state *removal)
{
    if (removal->waited_ms >= MAX_WAIT_MS)
        return false;
    jobq__fd_wait(/* only sleep */ -1, POLL_MS);
    removal->waited_ms += POLL_MS;
    removal->measured_at_ms = jobq__clock_mono_ms();
    return true;
}

/* Decides from the counts of the pass that has ended whether another must follow:
 *
 *     count        the jobs were                      next pass
 *     changed      cancelled or deleted               at once
 *     held         prefetched or locked               after a sleep, for up to MAX_WAIT_MS
 *     may_return   reserved, but perhaps unstarted    likewise
 *     all are 0                                       a few more, if there are workers
 *
 * The first pass is always followed by a second at once. */
static int finish_pass(removal_state *removal, bool *repeat_out)
{
    const jobq__removal_counts *found = &removal->pass.found;
    const bool is_first = removal->passes == 0;

    removal->passes++;
    if (found->changed + found->held + found->may_return == 0) {
        *repeat_out = true;
        return is_first ? 0 : finish_empty_pass(removal, repeat_out);
    }

    removal->empty_passes = removal->empty_ms = 0;
    if (found->changed || is_first) {
        removal->waited_ms = 0;
        *repeat_out = removal->passes < MAX_PASSES;
    } else {
        *repeat_out = wait_for_held_jobs(removal);
    }
    return 0;
}

static int run_pass(removal_state *removal, unsigned states)
{
    const int rc = jobq__removal_pass_run(&removal->pass, states, removal->scan_cursor);

    add_elapsed_time(removal);
    return rc;
}

/* Repeats passes, and then reports the jobs that the last pass still found as skipped. */
static int run_passes(removal_state *removal)
{
    unsigned states = removal->run->selection.states & ~(unsigned)JOBQ__ONLY_DONE;
    int rc;

    /* A prefetched job is still waiting to run, but the store lists it as reserved. */
    if (states & (JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_BLOCKED)))
        states |= JOBQ__ONLY_RESERVED;
    if (!(states & UNFINISHED_STATES)) { /* dead jobs do not move, so one pass is enough */
        rc = run_pass(removal, states);
        report_jobs_with_undos(removal);
        return rc;
    }

    for (;;) {
        bool repeat;

        rc = run_pass(removal, states);
        if (rc != 0)
            return rc;
        rc = finish_pass(removal, &repeat);
        if (rc < 0 || !repeat)
            break;
        jobq__removal_pass_reset(&removal->pass);
        if (jobq__action_is_out_of_time(removal->run))
            return JOBQ__REMOVAL_OUT_OF_TIME;
    }

    report_jobs_with_undos(removal);
    report_running_jobs(removal);
    report_with_example(
        removal, removal->pass.found.held, removal->pass.found.held_id,
        "jobs are reserved by a worker that has not reported their start, or locked by a "
        "transaction; if the worker has died, repeat this when another one has rescued them");
    /* If even the last pass has changed jobs, MAX_PASSES has ended the loop. */
    report_skipped(removal, removal->pass.found.changed,
                   "jobs keep returning; stop whatever retries them, and repeat this");
    return rc;
}

/* ---- the action ------------------------------------------------------------------------------ */

/* Whether the action also applies to members of chains and graphs that are not enqueued yet. The
 * action must select all waiting states. A deletion must also have a condition such as --name or
 * --tag, because a plain `jobqueue clear` promises only to empty queues. */
static bool concerns_future_members(const removal_state *removal)
{
    const jobq__selection *selection = &removal->run->selection;

    return (selection->states & JOBQ__ANY_WAITING) == JOBQ__ANY_WAITING &&
           (removal->run->action->kind == JOBQ_ACTION_CANCEL ||
            jobq__filter_tests_jobs(&selection->filter));
}

/* Reports the matching members that are not enqueued yet as skipped. If nothing was skipped but a
 * chain or graph is running, this begins PHASE_RECHECK. */
static int check_future_members(removal_state *removal)
{
    bool has_flows;
    const int rc = jobq__skip_future_members(removal->run, &has_flows);

    if (has_flows && removal->run->action->skipped == 0) {
        removal->phase = PHASE_RECHECK;
        removal->empty_passes = removal->empty_ms = removal->waited_ms = 0;
        jobq__removal_pass_reset(&removal->pass);
    }
    return rc;
}

/* Runs phases 3 and 4, or only phase 4 if an earlier call has reached it. */
static int delete_done_jobs(removal_state *removal)
{
    jobq__id_set deleted = {0};
    int rc = 0;

    if (removal->phase != PHASE_SUMMARIES) {
        removal->phase = PHASE_DONE_JOBS;
        rc = jobq__remove_done_jobs(removal->run, &deleted, removal->scan_cursor);
    }
    if (rc == 0) {
        removal->phase = PHASE_SUMMARIES;
        rc = jobq__remove_summaries(removal->run, &deleted, &removal->summaries_before_ms);
    }
    jobq__id_set_free(&deleted);
    return rc;
}

/* A dry run changes nothing, so a single pass counts all jobs. If that is interrupted, the number
 * of running jobs is saved in the cursor, and is reported by the call that completes the pass. */
static int continue_dry_run(removal_state *removal)
{
    const int rc = jobq__removal_pass_run(&removal->pass, removal->run->selection.states,
                                          removal->scan_cursor);

    report_jobs_with_undos(removal);
    if (rc == 0)
        report_running_jobs(removal);
    return rc;
}

/* Runs the remaining phases, or a single pass for a dry run. Like each phase, it returns 0 when it
 * is complete, JOBQ__REMOVAL_OUT_OF_TIME or an error code. */
static int continue_removal(removal_state *removal)
{
    const unsigned states = removal->run->selection.states;
    int rc = 0;

    if (removal->run->action->dry_run)
        return continue_dry_run(removal);

    /* A job that an older chain or graph enqueues during the action does not count as new work. */
    removal->run->selection.includes_late_members = concerns_future_members(removal);
    if (removal->phase == PHASE_MAIN) {
        rc = run_passes(removal);
        if (rc == 0 && concerns_future_members(removal))
            rc = check_future_members(removal);
    }
    if (rc == 0 && removal->phase == PHASE_RECHECK)
        rc = run_passes(removal);
    return rc == 0 && (states & JOBQ__ONLY_DONE) ? delete_done_jobs(removal) : rc;
}

/* Restores the previous call's progress, continues, and saves the progress if work remains. */
static int continue_at_cursor(removal_state *removal)
{
    int64_t *const position[] = {&removal->phase,
                                 &removal->passes,
                                 &removal->empty_passes,
                                 &removal->empty_ms,
                                 &removal->waited_ms,
                                 &removal->pass.found.changed,
                                 &removal->pass.found.held,
                                 &removal->pass.found.may_return,
                                 &removal->pass.found.running,
                                 &removal->pass.found.with_undos,
                                 &removal->summaries_before_ms};
    int rc = jobq__action_restore_cursor(removal->run, position, JOBQ_ARRAY_LENGTH(position),
                                         removal->scan_cursor);

    rc = rc < 0 ? rc : continue_removal(removal);
    if (rc == JOBQ__REMOVAL_OUT_OF_TIME)
        jobq__action_save_cursor(removal->run, position, JOBQ_ARRAY_LENGTH(position),
                                 removal->scan_cursor);
    return rc < 0 ? rc : 0;
}

int jobq__remove_matches(jobq__action_run *run)
{
    removal_state removal = {.run = run, .measured_at_ms = jobq__clock_mono_ms()};
    int rc = jobq__removal_pass_init(&removal.pass, run);

    if (rc < 0)
        return rc;
    rc = continue_at_cursor(&removal);
    jobq__removal_pass_free(&removal.pass);
    return rc;
}
