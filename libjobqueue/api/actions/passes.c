/* SPDX-License-Identifier: MIT
 *
 * Decides how often an action scans. For example, to delete 100 jobs while workers run:
 *
 *     pass 1     deletes 98, misses job X, and finds job Y prefetched
 *     pass 2     deletes X
 *     pass 3     finds only Y, so a short sleep follows
 *     pass 4     deletes Y, which its worker has returned to the queue
 *     pass 5...  find nothing
 *
 * A last pass reports the jobs that remain, if any. It is the only one that reads done jobs, and
 * the only one at all in a dry run or if no selected job can change its state.
 */
#include "api/actions/passes.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/control/workers.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/os/fd.h"
#include "util/str.h"

enum {
    MAX_WAIT_MS = 5000, /* for awaited jobs */
    POLL_MS = 100,
    MAX_PASSES = 1000, /* reached only if someone keeps retrying the cancelled jobs */
    /* A job that keeps moving can escape several passes. While there are workers, passes that find
     * nothing are therefore repeated, up to this number in a row or this duration. */
    MAX_EMPTY_PASSES = 8,
    MAX_EMPTY_PASSES_MS = 1000
};

/* ---- during a pass --------------------------------------------------------------------------- */

static int load_workers(jobq__passes *passes)
{
    return passes->workers ? 0 : jobq_queue_workers(passes->run->queue, &passes->workers);
}

int jobq__pass_await_unless_started(jobq__passes *passes, const jobq_record *job)
{
    const jobq_worker_info *worker;
    int rc;

    /* If only running jobs are selected, one that returned to its queue would no longer match. */
    if (passes->run->selection.states == JOBQ__ONLY_RESERVED)
        return 0;
    rc = load_workers(passes);
    if (rc < 0)
        return rc;
    worker = jobq__workers_find(passes->workers, job->reserved_by);
    if (!worker || !jobq__worker_has_started_job(worker, job->id.p))
        passes->awaited++;
    return 0;
}

void jobq__pass_skip(jobq__passes *passes, jobq_action_job job, jobq_action_outcome outcome,
                     const char *cause)
{
    /* A scan by id does not return a reported job again. */
    if (passes->last_states || passes->run->targets)
        jobq__action_skip(passes->run, job, outcome, cause);
    else
        passes->left++;
}

void jobq__pass_postpone(jobq__passes *passes, jobq_action_job job)
{
    passes->awaited++;
    passes->left++;
    if (passes->last_states)
        jobq__action_skip(passes->run, job, JOBQ_SKIP_REFUSED,
                          "a transaction has locked it, or it has just changed; repeat this");
}

bool jobq__pass_detach(jobq__passes *passes, const jobq_record *job, jobq__open_calls *calls_out)
{
    const jobq__cancelled_job parent = jobq__cancelled_job_of(job);
    const bool has_children =
        job->has_attachments &&
        jobq__open_calls_read(passes->run->queue->store, &parent, job->id, calls_out);
    jobq__buf *queues = &passes->flow_queues;

    if ((has_children || job->journaled) &&
        !jobq__lines_contain(jobq__slice(queues->p, queues->n), job->queue.p, job->queue.n))
        jobq__buf_addf(queues, "%s\n", parent.queue);
    return has_children;
}

void jobq__pass_end_calls(const jobq__passes *passes, jobq__open_calls *calls, bool has_escaped)
{
    if (!has_escaped)
        jobq__open_calls_withdraw(passes->run->queue->store, calls, passes->run->action->hard);
    jobq__open_calls_free(calls);
}

/* ---- between passes -------------------------------------------------------------------------- */

unsigned jobq__pass_states(const jobq__action_run *run)
{
    const unsigned states = run->selection.states;
    const bool may_be_prefetched =
        states & (JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_BLOCKED));

    if (run->targets)
        return states;
    return (states & ~(unsigned)JOBQ__ONLY_DONE) | (may_be_prefetched ? JOBQ__ONLY_RESERVED : 0);
}

static void add_elapsed_time(jobq__passes *passes)
{
    const int64_t elapsed_ms = jobq__clock_mono_ms() - passes->run->started_ms;

    passes->idle_ms += elapsed_ms - passes->measured_ms;
    passes->measured_ms = elapsed_ms;
}

/* Counts the nominal time, so that the wait also ends under a test's frozen clock. */
static void sleep_briefly(jobq__passes *passes)
{
    jobq__fd_wait(/* only sleep */ -1, POLL_MS);
    passes->idle_ms += POLL_MS;
    passes->measured_ms = jobq__clock_mono_ms() - passes->run->started_ms;
}

int jobq__pass_finish(jobq__passes *passes, bool *repeats_out)
{
    const bool can_miss_jobs = !passes->run->targets;
    int rc = 0;

    add_elapsed_time(passes);
    passes->count++;
    *repeats_out = false;
    if (passes->changed && can_miss_jobs) {
        passes->empty_count = passes->idle_ms = 0;
        *repeats_out = passes->count < MAX_PASSES;
    } else if (passes->awaited) {
        passes->empty_count = 0;
        *repeats_out = passes->idle_ms < MAX_WAIT_MS || passes->count == 1;
        if (*repeats_out)
            sleep_briefly(passes);
    } else if (can_miss_jobs) {
        rc = load_workers(passes);
        passes->empty_count++;
        *repeats_out = jobq_workers_count(passes->workers) > 0 &&
                       passes->empty_count < MAX_EMPTY_PASSES &&
                       (passes->idle_ms < MAX_EMPTY_PASSES_MS || passes->count == 1);
    }

    passes->changed = passes->awaited = passes->left = 0;
    jobq__passes_free(passes);
    return rc;
}

void jobq__passes_free(jobq__passes *passes)
{
    jobq_workers_free(passes->workers);
    passes->workers = NULL;
    jobq__buf_free(&passes->flow_queues);
}

/* ---- all passes ------------------------------------------------------------------------------ */

typedef struct {
    jobq__job_visitor *visit;
    int (*flush)(void *context);
    void *context;
    char cursor[JOBQ_SCAN_CURSOR_SIZE];
} pass_scan;

/* Lets the flows react, because their queues may have no worker. This comes after the scan, or a
 * flow could remove a selected member before the scan has reported it. */
static void catch_up_flows(jobq__passes *passes, int64_t changed)
{
    const int64_t limit_ms = JOBQ__CATCH_UP_MS * (1 + changed / JOBQ__ACTION_BATCH);

    for (const char *line = jobq__buf_text(&passes->flow_queues); *line;
         line = strchr(line, '\n') + 1)
        jobq__coordinator_catch_up(passes->run->queue->store,
                                   jobq__slice(line, strcspn(line, "\n")), limit_ms);
}

static int continue_pass(jobq__passes *passes, pass_scan *scan)
{
    jobq__action_run *run = passes->run;
    const int64_t affected_before = run->action->affected;
    jobq__selection selection = run->selection;
    int rc;

    selection.states = passes->last_states ? selection.states & (unsigned)passes->last_states
                                           : jobq__pass_states(run);
    rc = jobq__action_scan(run, &selection, /* has_budget */ true, scan->cursor, scan->visit,
                           scan->context);
    rc = rc < 0 ? rc : scan->flush(scan->context);
    if (rc < 0)
        return rc;
    passes->changed += run->action->affected - affected_before;
    catch_up_flows(passes, run->action->affected - affected_before);
    return 0;
}

/* Sets *is_complete_out unless the budget has run out. */
static int continue_passes(jobq__passes *passes, pass_scan *scan, bool *is_complete_out)
{
    const jobq__action_run *run = passes->run;
    const unsigned unread_states = run->selection.states & ~jobq__pass_states(run);

    do {
        int rc = continue_pass(passes, scan);
        const bool has_left_jobs = passes->left > 0;
        bool repeats;

        if (rc < 0 || *scan->cursor)
            return rc;
        if (passes->last_states) {
            *is_complete_out = true;
            return 0;
        }
        rc = jobq__pass_finish(passes, &repeats);
        if (rc < 0)
            return rc;
        if (!repeats) {
            passes->last_states = has_left_jobs ? run->selection.states : unread_states;
            *is_complete_out = passes->last_states == 0;
        }
    } while (!*is_complete_out && !jobq__action_is_out_of_time(run));
    return 0;
}

int jobq__passes_run(jobq__passes *passes, jobq__job_visitor *visit, int (*flush)(void *context),
                     void *context)
{
    jobq__action_run *run = passes->run;
    int64_t *const position[] = {&passes->changed,    &passes->awaited,     &passes->left,
                                 &passes->count,      &passes->empty_count, &passes->idle_ms,
                                 &passes->last_states};
    pass_scan scan = {.visit = visit, .flush = flush, .context = context};
    bool is_complete = false;
    int rc = jobq__action_restore_cursor(run, position, JOBQ_ARRAY_LENGTH(position), scan.cursor);

    if (run->action->dry_run ||
        !(run->selection.states & (JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED)))
        passes->last_states = run->selection.states;
    rc = rc < 0 ? rc : continue_passes(passes, &scan, &is_complete);
    if (rc == 0 && !is_complete) {
        add_elapsed_time(passes);
        jobq__action_save_cursor(run, position, JOBQ_ARRAY_LENGTH(position), scan.cursor);
    }
    jobq__passes_free(passes);
    return rc;
}
