/* SPDX-License-Identifier: MIT
 *
 * Cancels or deletes the jobs that match a filter, for action.c, while workers keep running. The
 * work has up to four phases, which continue_removal, near the end, runs in order:
 *
 * 1. PHASE_MAIN. A "pass" scans the selected states once, and changes the matching jobs in
 *    batches. It misses a job that moves to a place that it has already read, so passes repeat
 *    until they find nothing. Jobs that were pushed later do not match, so the set only shrinks.
 * 2. PHASE_RECHECK. In the chain A, B, the job B is in no queue until A has ended, so passes
 *    cannot reach it. Such "future members" are looked up after phase 1, and reported as skipped.
 *    If nothing was skipped, the passes run again, in case B was enqueued just before that lookup.
 * 3. PHASE_DONE_JOBS. Done jobs do not move, so one scan deletes them.
 * 4. PHASE_SUMMARIES deletes the matching "summaries", the entries in the history of done jobs.
 *
 * In a pass, visit_job decides what happens to each job, remove_job adds the job to a batch, and
 * flush_batch sends that to the store. pass_counts explains why some jobs cannot be changed at
 * once.
 *
 * When a call has used up its time budget, it saves its progress in a cursor for the next call.
 */
#include "api/admin/remove.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/external_records.h"
#include "api/admin/future_members.h"
#include "api/admin/history.h"
#include "core/job/info.h"
#include "core/queue.h"
#include "core/workers.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/withdraw.h"
#include "orchestration/steps/request_undo.h"
#include "orchestration/steps/undos.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

enum {
    MAX_WAIT_MS = 5000, /* for jobs that are out of reach, since a pass last changed a job */
    POLL_MS = 100,
    MAX_PASSES = 1000, /* reached only if someone keeps retrying the cancelled jobs */
    /* A job that keeps moving can escape several passes. While there are workers, passes that find
     * nothing are therefore repeated, up to this number in a row or this total duration. */
    MAX_EMPTY_PASSES = 8,
    MAX_EMPTY_PASSES_MS = 1000,
    BATCH_BYTES = 4 << 20, /* of payloads, which a store may have to copy */
    MAX_DONE_IDS = 100000  /* bounds the memory for the ids whose summaries must be deleted */
};
enum { UNFINISHED = JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED };
enum { PHASE_MAIN, PHASE_RECHECK, PHASE_DONE_JOBS, PHASE_SUMMARIES };
/* Scans and phases return 0 when they are complete, this value, or a negative error code. */
enum { OUT_OF_TIME = 1 };

/* The matching jobs of the current pass. */
typedef struct {
    int64_t changed; /* cancelled or deleted */
    /* Briefly out of reach, because a worker has prefetched the job or a transaction has locked it.
     * The passes continue until it is available again, has ended, or is reported as running, which
     * takes a worker up to two seconds. If the wait times out, the job is reported as skipped. */
    int64_t held;
    /* Reserved, and probably needing nothing more, for example because the job has a cancel request
     * already. The passes wait in case it returns to its queue, but it is not reported as
     * skipped. */
    int64_t may_return;
    /* Not deleted, because the job is running. */
    int64_t running;
    /* Not deleted, because the job has "pending undos": it has run steps, such as charging a card,
     * that may need to be compensated, as in a saga. Cancelling it makes a worker run the undos. */
    int64_t with_undos;
} pass_counts;

/* The jobs that the next store call will cancel or delete. */
typedef struct {
    const char *ids[JOBQ__ACTION_BATCH];
    jobq_cancel_params cancellations[JOBQ__ACTION_BATCH];
    bool was_requested[JOBQ__ACTION_BATCH]; /* the job has this cancel request already */
    size_t count, bytes;
    jobq__buf flow_queues; /* queue names for catch_up_flows, one per line */
    jobq__arena arena;
} job_batch;

typedef struct {
    jobq__action_run *run; /* the request, its filter and its results */
    bool is_cancel;        /* false: it deletes */
    bool selects_reserved; /* the filter includes the state "reserved" */
    job_batch batch;
    jobq_workers *workers; /* read once per pass, when first needed */
    /* For the messages about skipped jobs: one example of each kind from this pass, or "". */
    char running_id[JOBQ_ID_SIZE], held_id[JOBQ_ID_SIZE];
    char with_undos_id[JOBQ_ID_SIZE];
    int64_t measured_at_ms; /* when waited_ms and empty_ms were last updated (monotonic) */

    /* The deleted done jobs whose summaries remain, as an array of strings. */
    jobq__buf done_ids;
    jobq__arena done_arena;
    int64_t summaries_before_ms; /* where delete_summaries continues; 0 at the start and the end */

    /* These and summaries_before_ms are saved between calls: */
    int64_t phase, passes;
    int64_t empty_passes, empty_ms; /* the latest passes that found nothing, and their duration */
    int64_t waited_ms;              /* for held jobs */
    pass_counts found;
    char scan_cursor[JOBQ_SCAN_CURSOR_SIZE]; /* within the current scan, or "" */
} removal_state;

static bool is_dry_run(const removal_state *removal)
{
    return removal->run->action->dry_run;
}

/* ---- sending a batch to the store ------------------------------------------------------------ */

/* Makes the flows (chains, batches and graphs) of these queues react to the cancellations, for
 * example by cancelling child jobs, and empties the list. Workers normally do this, but the queues
 * may have no worker. */
static void catch_up_flows(jobq__store *store, jobq__buf *queues)
{
    for (const char *line = jobq__buf_text(queues); *line; line = strchr(line, '\n') + 1)
        jobq__coordinator_catch_up(store, jobq__slice(line, strcspn(line, "\n")),
                                   JOBQ__CATCH_UP_MS);
    jobq__buf_reset(queues);
}

/* This and the next two functions return the number of affected jobs or an error code. */
static int64_t cancel_batch(removal_state *removal)
{
    job_batch *batch = &removal->batch;
    const int rc =
        jobq__cancel_execute(removal->run->queue->store, batch->cancellations, batch->count);
    int64_t affected = 0;

    if (rc < 0)
        return jobq__count_if_failed(removal->run->queue, rc);
    for (size_t i = 0; i < batch->count; i++) {
        const int result = batch->cancellations[i].result;
        const bool is_locked_or_changed = result == JOBQ_ENOTFOUND;
        const bool is_reserved = result == JOBQ_EEXISTS;

        if (is_locked_or_changed || (is_reserved && !removal->selects_reserved))
            removal->found.held++;
        else if (!batch->was_requested[i]) /* a repeated request does not count again */
            affected++;
    }
    catch_up_flows(removal->run->queue->store, &batch->flow_queues);
    return affected;
}

static int64_t delete_jobs(removal_state *removal, const char *const *ids, size_t n,
                           unsigned states)
{
    int results[JOBQ__ACTION_BATCH];
    const jobq_action deletion = {.ids = ids,
                                  .id_count = n,
                                  .results = results,
                                  .without_undo = removal->run->action->without_undo};
    const int64_t affected = jobq__delete_stored(removal->run->queue, &deletion, states);
    int64_t deletable = (int64_t)n;

    if (affected < 0)
        return affected;
    for (size_t i = 0; i < n; i++)
        if (results[i] == JOBQ_EINCOMPLETE) { /* the job has pending undos */
            deletable--;
            removal->found.with_undos++;
            jobq__format(removal->with_undos_id, JOBQ_ID_SIZE, "%s", ids[i]);
        }
    removal->found.held += deletable - affected; /* reserved or locked since the scan */
    return affected;
}

static int64_t delete_batch(removal_state *removal)
{
    const unsigned states =
        removal->phase == PHASE_DONE_JOBS ? JOBQ__ONLY_DONE : JOBQ__ANY_WAITING | JOBQ__ONLY_DEAD;

    return delete_jobs(removal, removal->batch.ids, removal->batch.count,
                       states & removal->run->selection.states);
}

/* Cancels or deletes the jobs in the batch, counts them and empties it. A dry run only counts. */
static int flush_batch(removal_state *removal)
{
    int64_t affected = (int64_t)removal->batch.count;

    if (affected == 0)
        return 0;
    if (!is_dry_run(removal))
        affected = removal->is_cancel ? cancel_batch(removal) : delete_batch(removal);
    removal->batch.count = removal->batch.bytes = 0;
    jobq__arena_reset(&removal->batch.arena);
    if (affected < 0)
        return (int)affected;
    removal->found.changed += affected;
    return jobq__action_add_affected(removal->run, affected);
}

/* ---- adding a job to the batch --------------------------------------------------------------- */

/* A reserved job is cancelled by storing a request for its worker. The request is soft (the handler
 * is asked to stop) or hard (it is forced to). Returns whether this action would make such a
 * request, but the job already has one that is at least as strong. */
static bool has_cancel_request(const removal_state *removal, const jobq_record *job)
{
    return removal->is_cancel && removal->selects_reserved &&
           job->cancel >= (removal->run->action->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
}

/* Cancels the jobs that this job has started and waits for. Returns whether there were any. A job's
 * steps are stored as its "attachments", so a job without those has neither children nor undos. */
static bool cancel_children(const removal_state *removal, const jobq_record *job)
{
    const jobq__cancelled_job parent = jobq__cancelled_job_of(job);

    return job->has_attachments && jobq__withdraw_all_calls(removal->run->queue->store, &parent,
                                                            job->id, removal->run->action->hard);
}

static void add_flow_queue(jobq__buf *queues, jobq_slice queue)
{
    if (!jobq__lines_contain(jobq__slice(queues->p, queues->n), queue.p, queue.n))
        jobq__buf_addf(queues, "%.*s\n", (int)queue.n, (const char *)queue.p);
}

/* Fills in the batch's next cancellation. It takes effect only if append_id follows. */
static int prepare_cancellation(removal_state *removal, const jobq_record *job)
{
    job_batch *batch = &removal->batch;

    batch->was_requested[batch->count] = has_cancel_request(removal, job);
    batch->cancellations[batch->count] =
        (jobq_cancel_params){.hard = removal->run->action->hard,
                             .skip_locked = true,
                             .only_waiting = !removal->selects_reserved};
    return jobq__cancel_prepare(job, removal->run->queue->conf->s.keep_dead_ms, &batch->arena,
                                &batch->cancellations[batch->count]);
}

/* If the job has pending undos, asks a worker to run them. Otherwise it sets *needs_batch_out,
 * because the job must be cancelled in the ordinary way. */
static int cancel_by_undoing(removal_state *removal, const jobq_record *job, bool *needs_batch_out)
{
    const int rc = jobq__cancel_by_undoing(removal->run->queue->store, job,
                                           removal->run->action->hard, /* no_wait */ true);

    *needs_batch_out = rc == JOBQ__UNDO_NOT_NEEDED;
    if (rc == JOBQ_EBUSY) { /* a transaction has locked the job; the next pass tries again */
        jobq__error_clear();
        removal->found.held++;
        return 0;
    }
    if (rc < 0)
        return jobq__count_if_failed(removal->run->queue, rc);
    if (rc != JOBQ__UNDO_REQUESTED)
        return 0;

    catch_up_flows(removal->run->queue->store, &removal->batch.flow_queues);
    removal->found.changed++;
    return jobq__action_add_affected(removal->run, 1);
}

/* Completes the batch's next entry, and flushes the batch if it is full. */
static int append_id(removal_state *removal, const jobq_record *job)
{
    job_batch *batch = &removal->batch;

    batch->ids[batch->count] = jobq__arena_copy(&batch->arena, job->id.p, job->id.n);
    if (!batch->ids[batch->count])
        return jobq__error_nomem();
    batch->bytes += job->body.n + job->omitted_bytes;
    batch->count++;
    if (batch->count == JOBQ__ACTION_BATCH || batch->bytes >= BATCH_BYTES)
        return flush_batch(removal);
    return 0;
}

/* A job that had no attachments at the scan may since have run a step that needs an undo. It is
 * therefore cancelled with `skip_with_attachments`, which would leave it to the next pass. That
 * flag must be the same throughout a store call, so a batch cannot mix jobs with and without
 * attachments. */
static bool can_join_batch(const job_batch *batch, const jobq_record *job)
{
    const bool needs_flag = !job->has_attachments;

    return batch->count == 0 || batch->cancellations[0].skip_with_attachments == needs_flag;
}

/* Cancels the job's children, and then the job itself, either through its undos or with the
 * batch. */
static int cancel_job(removal_state *removal, const jobq_record *job)
{
    const bool is_in_flow = job->journaled;
    /* A job with steps that may run at any moment could gain an undo while the batch fills. */
    const bool must_flush_now = job->has_attachments && job->state != JOBQ_DELAYED;
    bool has_children, needs_batch;
    int rc = can_join_batch(&removal->batch, job) ? 0 : flush_batch(removal);

    if (rc < 0)
        return rc;

    /* The children go first, so that a child in the same batch counts as cancelled with its parent.
     * If a worker starts the parent in between, the parent restarts its children. */
    has_children = cancel_children(removal, job);
    if (has_children || is_in_flow)
        add_flow_queue(&removal->batch.flow_queues, job->queue);

    rc = prepare_cancellation(removal, job);
    if (rc < 0)
        return rc;
    rc = cancel_by_undoing(removal, job, &needs_batch);
    if (rc < 0 || !needs_batch)
        return rc;
    rc = append_id(removal, job);
    return rc == 0 && must_flush_now ? flush_batch(removal) : rc;
}

/* Cancels or deletes the job, at the latest when the batch is flushed. A dry run only counts it. */
static int remove_job(removal_state *removal, const jobq_record *job)
{
    for (size_t i = 0; i < removal->batch.count; i++) /* a job that moves can be listed twice */
        if (strcmp(removal->batch.ids[i], job->id.p) == 0)
            return 0;
    if (removal->is_cancel && !is_dry_run(removal))
        return cancel_job(removal, job);
    return append_id(removal, job);
}

/* ---- scanning -------------------------------------------------------------------------------- */

/* Calls `visit` for the matching jobs in `states`, from the saved cursor on, and flushes the
 * batch. */
static int scan_states(removal_state *removal, unsigned states,
                       int (*visit)(void *, const jobq_info *))
{
    const bool will_cancel = removal->is_cancel && !is_dry_run(removal);
    jobq__selection selection = removal->run->selection;
    int rc;

    selection.states = states;
    /* Whole jobs are needed only to find a job's flow, to apply a custom test, or to cancel. */
    selection.needs_only_ids =
        !(selection.includes_late_members || selection.custom_test || will_cancel);
    /* A dry run counts the summaries here, because it has no PHASE_SUMMARIES. */
    selection.omits_summaries = !is_dry_run(removal);
    rc = jobq__action_scan(removal->run, &selection, /* has_budget */ true, removal->scan_cursor,
                           visit, removal);
    rc = rc < 0 ? rc : flush_batch(removal);
    if (rc < 0)
        return rc;
    return *removal->scan_cursor ? OUT_OF_TIME : 0;
}

/* ---- reserved jobs --------------------------------------------------------------------------- */

static int load_workers(removal_state *removal)
{
    return removal->workers ? 0 : jobq_queue_workers(removal->run->queue, &removal->workers);
}

static void copy_id(char out[JOBQ_ID_SIZE], const jobq_record *job)
{
    jobq__format(out, JOBQ_ID_SIZE, "%s", (const char *)job->id.p);
}

/* A worker reports only a limited number of its running jobs. `worker` may be NULL. */
static bool may_run_unlisted_jobs(const jobq_worker_info *worker)
{
    return worker && worker->job_count == JOBQ_MAX_RUNNING_JOBS;
}

/* Handles a matching job that is reserved. If the action cancels reserved jobs, the job gets a
 * cancel request, once. In all other cases the job is only counted, which decides whether the
 * passes wait for it. */
static int visit_reserved(removal_state *removal, const jobq_record *job)
{
    const bool must_delete = !removal->is_cancel && removal->selects_reserved;
    const jobq_worker_info *worker;
    int rc;

    if (removal->is_cancel && removal->selects_reserved && !has_cancel_request(removal, job))
        return remove_job(removal, job);
    /* A dry run does not wait. Neither does an action that selects only reserved jobs, because a
     * job that returned to its queue would no longer match. */
    if (is_dry_run(removal) || removal->run->selection.states == JOBQ__ONLY_RESERVED) {
        removal->found.running += must_delete;
        copy_id(removal->running_id, job);
        return 0;
    }

    rc = load_workers(removal);
    if (rc < 0)
        return rc;
    worker = jobq__workers_find(removal->workers, job->reserved_by);
    if (worker && jobq__worker_has_started_job(worker, job->id.p)) {
        removal->found.running += must_delete;
        copy_id(removal->running_id, job);
    } else if (has_cancel_request(removal, job) ||
               (!must_delete && may_run_unlisted_jobs(worker))) {
        /* Probably nothing is left to do for this job. It is still waited for, because its worker
         * could return it to the queue unstarted, without having seen a cancel request. */
        removal->found.may_return++;
    } else {
        removal->found.held++;
        copy_id(removal->held_id, job);
    }
    return 0;
}

/* ---- deciding what happens to a job ---------------------------------------------------------- */

/* Deletes a job during an erasure (the removal of a person's data), and tells its framework, which
 * has its own records of it. The job is not batched, because the framework must not be told if a
 * worker took the job first. */
static int delete_and_notify(removal_state *removal, const jobq_info *job)
{
    const char *id = job->record->id.p;
    const unsigned states = job->record->state == JOBQ_DEAD ? JOBQ__ONLY_DEAD : JOBQ__ANY_WAITING;
    const int64_t deleted = delete_jobs(removal, &id, 1, states);

    if (deleted <= 0)
        return (int)deleted;
    removal->found.changed++;
    jobq__eraser_clean_up(removal->run, job);
    return jobq__action_add_affected(removal->run, deleted);
}

/* For a dry run: counts the job as deletable or as having pending undos. */
static int preview_deletion(removal_state *removal, const jobq_record *job)
{
    jobq_batch attachments = {0};
    jobq__undos undos = {0};
    int rc = 0;

    if (job->state != JOBQ_DONE && !removal->run->action->without_undo)
        rc = jobq__undos_read(removal->run->queue->store, job, &attachments, &undos);
    jobq__batch_free(&attachments);
    if (rc < 0)
        return jobq__count_if_failed(removal->run->queue, rc);
    if (undos.pending == 0)
        return remove_job(removal, job);
    removal->found.with_undos++;
    copy_id(removal->with_undos_id, job);
    return 0;
}

/* Wakes a delayed job that has already been asked to run its undos. An earlier cancellation may
 * have failed between storing that request and waking the job. */
static int repeat_wake_up(removal_state *removal, const jobq_record *job)
{
    bool ignored;

    if (job->state != JOBQ_DELAYED || is_dry_run(removal))
        return 0;
    return cancel_by_undoing(removal, job, &ignored);
}

/* Called for each matching job of a pass or dry run. */
static int visit_job(void *context, const jobq_info *job)
{
    removal_state *removal = context;
    const bool escalates_to_hard =
        removal->run->action->hard && job->record->cancel == JOBQ_CANCEL_SOFT;

    /* A job that is running its undos ends after them, so it is not cancelled again. */
    if (removal->is_cancel && !escalates_to_hard) {
        const int rc = jobq__job_is_being_undone(removal->run->queue->store, job->record);

        if (rc < 0)
            return jobq__count_if_failed(removal->run->queue, rc);
        if (rc > 0)
            return repeat_wake_up(removal, job->record);
    }
    if (job->record->state == JOBQ_RESERVED)
        return visit_reserved(removal, job->record);
    if (!removal->is_cancel && is_dry_run(removal))
        return preview_deletion(removal, job->record);
    if (removal->run->is_erasure && jobq__eraser_must_clean_up(removal->run, job))
        return delete_and_notify(removal, job);
    return remove_job(removal, job->record);
}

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

static void report_jobs_with_undos(removal_state *removal)
{
    report_with_example(removal, removal->found.with_undos, removal->with_undos_id,
                        JOBQ__PENDING_UNDOS_TEXT);
    removal->found.with_undos = 0;
}

static void report_undeletable(removal_state *removal)
{
    report_jobs_with_undos(removal);
    report_with_example(
        removal, removal->found.running, removal->running_id,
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
    const int rc = load_workers(removal);

    *repeat_out = false;
    if (rc < 0)
        return rc;
    if (jobq_workers_count(removal->workers) > 0) {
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

/* Counts the pass that has ended, and decides whether another must follow. The first pass is always
 * repeated at once. */
static int finish_pass(removal_state *removal, bool *repeat_out)
{
    const pass_counts *found = &removal->found;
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

static void reset_pass(removal_state *removal)
{
    removal->found = (pass_counts){0};
    removal->running_id[0] = removal->held_id[0] = removal->with_undos_id[0] = '\0';
    jobq_workers_free(removal->workers);
    removal->workers = NULL;
}

static int run_pass(removal_state *removal, unsigned states)
{
    const int rc = scan_states(removal, states, visit_job);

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
    if (!(states & UNFINISHED)) { /* dead jobs do not move, so one pass is enough */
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
        reset_pass(removal);
        if (jobq__action_is_out_of_time(removal->run))
            return OUT_OF_TIME;
    }

    report_undeletable(removal);
    report_with_example(
        removal, removal->found.held, removal->held_id,
        "jobs are reserved by a worker that has not reported their start, or locked by a "
        "transaction; if the worker has died, repeat this when another one has rescued them");
    report_skipped(removal, removal->found.changed,
                   "jobs keep returning; stop whatever retries them, and repeat this");
    return rc;
}

/* ---- done jobs (phases 3 and 4) -------------------------------------------------------------- */

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int compare_with_string(const void *id, const void *string)
{
    return jobq__slice_compare(*(const jobq_slice *)id,
                               jobq__slice_text(*(const char *const *)string));
}

static size_t count_done_ids(const removal_state *removal)
{
    return removal->done_ids.n / sizeof(char *);
}

/* Selects the summaries of the jobs in `done_ids`, which must be sorted. */
static int select_if_job_deleted(void *context, const jobq__ended_attempt *summary)
{
    const removal_state *removal = context;

    return removal->done_ids.n > 0 &&
           bsearch(&summary->id, removal->done_ids.p, count_done_ids(removal), sizeof(char *),
                   compare_with_string) != NULL;
}

/* Also selects the summaries that match the filter, and counts each as a deleted job. */
static int select_and_count_matches(void *context, const jobq__ended_attempt *summary)
{
    removal_state *removal = context;
    int rc;

    if (select_if_job_deleted(removal, summary))
        return 1; /* the job itself has been counted */
    rc = jobq__summary_matches(&removal->run->selection, summary);
    removal->run->action->affected += rc > 0;
    return rc;
}

/* Deletes the summaries for which `selects` returns 1, newest first, and empties `done_ids`. A
 * cursor has no room for `done_ids`, so the time budget is ignored unless that list is empty. */
static int delete_summaries(removal_state *removal,
                            int (*selects)(void *, const jobq__ended_attempt *))
{
    jobq_queue *queue = removal->run->queue;
    jobq__history_reader reader = {.store = queue->store,
                                   .queue = jobq__slice_text(removal->run->selection.filter.queue),
                                   .before_ms = removal->summaries_before_ms};
    int rc;

    if (removal->done_ids.n > 0)
        qsort(removal->done_ids.p, count_done_ids(removal), sizeof(char *), compare_strings);
    do {
        rc = jobq__summaries_delete_page(&reader, selects, removal);
    } while (rc == 0 && !reader.is_at_end &&
             (removal->done_ids.n > 0 || !jobq__action_is_out_of_time(removal->run)));
    removal->summaries_before_ms = reader.is_at_end ? 0 : reader.before_ms;
    jobq__batch_free(&reader.memory);
    jobq__buf_reset(&removal->done_ids);
    jobq__arena_reset(&removal->done_arena);
    return jobq__count_if_failed(queue, rc);
}

static int flush_done_ids(removal_state *removal)
{
    return removal->done_ids.n > 0 ? delete_summaries(removal, select_if_job_deleted) : 0;
}

static int visit_done_job(void *context, const jobq_info *job)
{
    removal_state *removal = context;
    const char *id = jobq__arena_copy(&removal->done_arena, job->record->id.p, job->record->id.n);
    int rc;

    jobq__buf_add(&removal->done_ids, &id, sizeof(id));
    rc = id && !removal->done_ids.failed ? remove_job(removal, job->record) : jobq__error_nomem();
    return rc == 0 && count_done_ids(removal) == MAX_DONE_IDS ? flush_done_ids(removal) : rc;
}

/* Runs PHASE_DONE_JOBS and PHASE_SUMMARIES. */
static int delete_done_jobs(removal_state *removal)
{
    int rc;

    if (removal->phase != PHASE_SUMMARIES) {
        removal->phase = PHASE_DONE_JOBS;
        rc = scan_states(removal, JOBQ__ONLY_DONE, visit_done_job);
        if (rc < 0)
            return rc;
        if (rc == OUT_OF_TIME) {
            rc = flush_done_ids(removal);
            return rc < 0 ? rc : OUT_OF_TIME;
        }
        removal->phase = PHASE_SUMMARIES;
    }

    rc = delete_summaries(removal, select_and_count_matches);
    if (rc < 0)
        return rc;
    return removal->summaries_before_ms != 0 ? OUT_OF_TIME : 0;
}

/* ---- the action ------------------------------------------------------------------------------ */

/* Whether the action also applies to members of chains and graphs that are not enqueued yet. The
 * action must select all waiting states. A deletion must also test the jobs, for example by name,
 * because `clear` without a filter only empties queues. */
static bool concerns_future_members(const removal_state *removal)
{
    const jobq__selection *selection = &removal->run->selection;

    return (selection->states & JOBQ__ANY_WAITING) == JOBQ__ANY_WAITING &&
           (removal->is_cancel || jobq__filter_tests_jobs(&selection->filter));
}

/* Reports the matching members that are not enqueued yet as skipped. If nothing was skipped but a
 * chain or graph is running, this begins PHASE_RECHECK. */
static int end_first_phase(removal_state *removal)
{
    bool has_flows;
    const int rc = jobq__skip_future_members(removal->run, &has_flows);

    if (has_flows && removal->run->action->skipped == 0) {
        removal->phase = PHASE_RECHECK;
        removal->empty_passes = removal->empty_ms = removal->waited_ms = 0;
        reset_pass(removal);
    }
    return rc;
}

/* Runs the remaining phases, or a single scan for a dry run. */
static int continue_removal(removal_state *removal)
{
    const unsigned states = removal->run->selection.states;
    int rc = 0;

    if (is_dry_run(removal)) {
        rc = scan_states(removal, states, visit_job);
        if (rc == 0)
            report_undeletable(removal);
        else
            report_jobs_with_undos(removal);
        return rc;
    }

    /* Let a member match even if its flow enqueues it after the action has begun. */
    removal->run->selection.includes_late_members = concerns_future_members(removal);
    if (removal->phase == PHASE_MAIN) {
        rc = run_passes(removal);
        if (rc == 0 && concerns_future_members(removal))
            rc = end_first_phase(removal);
    }
    if (rc == 0 && removal->phase == PHASE_RECHECK)
        rc = run_passes(removal);
    return rc == 0 && states & JOBQ__ONLY_DONE ? delete_done_jobs(removal) : rc;
}

/* Restores the previous call's progress, continues, and saves the progress if work remains. */
static int continue_at_cursor(removal_state *removal)
{
    int64_t *const position[] = {&removal->phase,
                                 &removal->passes,
                                 &removal->empty_passes,
                                 &removal->empty_ms,
                                 &removal->waited_ms,
                                 &removal->found.changed,
                                 &removal->found.held,
                                 &removal->found.may_return,
                                 &removal->found.running,
                                 &removal->found.with_undos,
                                 &removal->summaries_before_ms};
    int rc = jobq__action_restore_cursor(removal->run, position, JOBQ_ARRAY_LENGTH(position),
                                         removal->scan_cursor);

    rc = rc < 0 ? rc : continue_removal(removal);
    if (rc == OUT_OF_TIME)
        jobq__action_save_cursor(removal->run, position, JOBQ_ARRAY_LENGTH(position),
                                 removal->scan_cursor);
    return rc < 0 ? rc : 0;
}

int jobq__remove_matches(jobq__action_run *run)
{
    removal_state *removal = jobq__zalloc(sizeof(*removal));
    int rc;

    if (!removal)
        return jobq__error_nomem();
    removal->run = run;
    removal->is_cancel = run->action->kind == JOBQ_ACTION_CANCEL;
    removal->selects_reserved = run->selection.states & JOBQ__ONLY_RESERVED;
    removal->measured_at_ms = jobq__clock_mono_ms();
    rc = continue_at_cursor(removal);
    jobq_workers_free(removal->workers);
    jobq__buf_free(&removal->batch.flow_queues);
    jobq__arena_free(&removal->batch.arena);
    jobq__buf_free(&removal->done_ids);
    jobq__arena_free(&removal->done_arena);
    jobq__free(removal);
    return rc;
}
