/* SPDX-License-Identifier: MIT
 *
 * Deletes the selected jobs, many per store call, and passes each batch to the deletion listener.
 *
 * A done job may be stored, may have a summary in the history, or both. The history has no index,
 * so the summaries of all batches are deleted together at the end.
 */
#include <signal.h>
#include <string.h>

#include "api/actions/passes.h"
#include "api/inspect/list.h"
#include "core/metrics/history.h"
#include "core/string_set.h"
#include "orchestration/steps/undos.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

enum {
    BATCH_BYTES = 4 << 20,     /* of payloads, which are read for the listener */
    MAX_SUMMARY_KEYS = 100000, /* bounds the memory */
    SUMMARY_KEY_SIZE = JOBQ_ID_SIZE + 24
};

typedef struct {
    jobq_action_job job;
    unsigned states; /* in which it may be deleted: the selected waiting ones, dead or done */
    bool is_plain;   /* it has no attachments, and is in no flow */
    int64_t fence, enqueued_at_ms;
    int64_t summary_at_ms;   /* 0 unless the scan has found it as a summary */
    const jobq_info *stored; /* the whole job, if load_stored has found it */
    bool has_result;
    int result;
} deletion_item;

typedef struct {
    jobq__action_run *run;
    jobq__passes passes;

    /* The current batch: */
    deletion_item items[JOBQ__ACTION_BATCH];
    size_t count, bytes;
    bool has_summaries;
    jobq__arena arena;

    /* The summaries to delete, and the part of the history that contains them: */
    jobq__string_set summary_keys;
    int64_t from_ms, before_ms;

    char problem[JOBQ_SKIP_REASON_SIZE]; /* from the listener */
} deletion;

/* ---- summaries ------------------------------------------------------------------------------- */

/* An application may use one id again and again. A filter then selects only some of these jobs,
 * which the times of their pushes tell apart, whereas the id selects all of them. */
static jobq_slice summary_key(const deletion *d, jobq_slice id, int64_t enqueued_at_ms,
                              char out[SUMMARY_KEY_SIZE])
{
    jobq__format(out, SUMMARY_KEY_SIZE, "%.*s %lld", (int)id.n, (const char *)id.p,
                 d->run->targets ? 0 : (long long)enqueued_at_ms);
    return jobq__slice_text(out);
}

static int note_summary(deletion *d, const deletion_item *item)
{
    const bool knows_time = item->summary_at_ms && !d->run->targets;
    const int64_t from_ms = knows_time ? item->summary_at_ms : 0;
    const int64_t before_ms = knows_time ? item->summary_at_ms + 1 : INT64_MAX;
    char key[SUMMARY_KEY_SIZE];

    if (d->summary_keys.count == 0 || from_ms < d->from_ms)
        d->from_ms = from_ms;
    if (d->summary_keys.count == 0 || before_ms > d->before_ms)
        d->before_ms = before_ms;
    return jobq__string_set_add(&d->summary_keys, summary_key(d, jobq__slice_text(item->job.id),
                                                              item->enqueued_at_ms, key));
}

static int is_noted_summary(void *context, const jobq__ended_attempt *summary)
{
    deletion *d = context;
    char key[SUMMARY_KEY_SIZE];

    return jobq__string_set_has(&d->summary_keys,
                                summary_key(d, summary->id, summary->enqueued_at_ms, key));
}

static int delete_noted_summaries(deletion *d)
{
    jobq__history_reader reader = {.store = d->run->queue->store,
                                   .queue = jobq__slice_text(d->run->selection.filter.queue),
                                   .from_ms = d->from_ms,
                                   .before_ms = d->before_ms};
    int rc = 0;

    while (rc == 0 && d->summary_keys.count > 0 && !reader.is_at_end)
        rc = jobq__summaries_delete_page(&reader, is_noted_summary, d);
    jobq__batch_free(&reader.memory);
    jobq__string_set_free(&d->summary_keys);
    return jobq__count_if_failed(d->run->queue, rc);
}

/* ---- one batch ------------------------------------------------------------------------------- */

static deletion_item *find_item(deletion *d, const char *id)
{
    for (size_t i = 0; i < d->count; i++)
        if (strcmp(d->items[i].job.id, id) == 0)
            return &d->items[i];
    return NULL;
}

/* Reads the batch's jobs into *jobs_out. The listener needs their payloads, and a summary does not
 * tell whether its job is stored too. */
static int load_stored(deletion *d, jobq_list **jobs_out)
{
    jobq_queue *queue = d->run->queue;
    jobq_slice ids[JOBQ__ACTION_BATCH];
    int rc;

    for (size_t i = 0; i < d->count; i++)
        ids[i] = jobq__slice_text(d->items[i].job.id);
    rc = jobq__list_by_ids(queue, ids, d->count, /* omits_large */ !queue->deletion_listener,
                           jobs_out);
    for (size_t i = 0; i < jobq_list_count(*jobs_out); i++) {
        const jobq_info *job = jobq_list_get(*jobs_out, i);
        deletion_item *item = find_item(d, job->record->id.p);

        if (item && (!item->summary_at_ms || job->record->enqueued_at_ms == item->enqueued_at_ms))
            item->stored = job;
    }
    for (deletion_item *item = d->items; item < d->items + d->count; item++) {
        item->has_result = !item->stored;
        item->result = JOBQ_ENOTFOUND;
    }
    return rc;
}

/* Deletes `first`, and the later items that can share its store call.
 *
 * A job that has run since it was checked may have new undos. The store therefore keeps a plain job
 * that has gained attachments, and any other job whose fence has changed. */
static int delete_similar(deletion *d, deletion_item *first)
{
    deletion_item *sent[JOBQ__ACTION_BATCH];
    jobq_slice ids[JOBQ__ACTION_BATCH];
    int64_t fences[JOBQ__ACTION_BATCH];
    int results[JOBQ__ACTION_BATCH], rc;
    size_t count = 0;
    const bool can_gain_undos = first->states != JOBQ__ONLY_DONE && !d->run->action->without_undo;
    const bool checks_fences =
        d->run->action->expected.has_fence || (can_gain_undos && !first->is_plain);
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = first->states,
                                 .only_plain = can_gain_undos && first->is_plain,
                                 .fences = checks_fences ? fences : NULL,
                                 .ids = ids,
                                 .results = results};

    for (deletion_item *item = first; item < d->items + d->count; item++) {
        if (item->has_result || item->states != first->states || item->is_plain != first->is_plain)
            continue;
        ids[count] = jobq__slice_text(item->job.id);
        fences[count] = item->fence;
        sent[count++] = item;
    }
    update.count = count;
    rc = jobq__store_update_jobs(d->run->queue->store, &update);
    for (size_t i = 0; i < count && rc == 0; i++) {
        sent[i]->has_result = true;
        sent[i]->result = results[i];
    }
    return jobq__count_if_failed(d->run->queue, rc);
}

static bool is_deleted(const deletion_item *item)
{
    return item->result == 0 || item->summary_at_ms;
}

static int report_result(deletion *d, const deletion_item *item)
{
    /* Someone else has deleted or retried it, so the filter no longer lists it. */
    const bool is_gone =
        item->result == JOBQ_ENOTFOUND && !(item->states & JOBQ__ANY_WAITING) && !d->run->targets;

    if (!is_deleted(item)) {
        if (!is_gone)
            jobq__pass_postpone(&d->passes, item->job);
        return 0;
    }
    jobq__action_report(d->run, item->job, JOBQ_JOB_CHANGED, NULL);
    return item->states == JOBQ__ONLY_DONE && !d->run->action->dry_run ? note_summary(d, item) : 0;
}

static jobq_info *describe_summary(const jobq_action_job *job)
{
    const jobq_push names = {.id = jobq__slice_text(job->id),
                             .queue = jobq__slice_text(job->queue),
                             .name = jobq__slice_text(job->name)};

    return jobq__info_from_push(&names, JOBQ_DONE);
}

static int call_listener(deletion *d)
{
    const jobq_queue *queue = d->run->queue;
    const jobq_info *jobs[JOBQ__ACTION_BATCH];
    jobq_info *summaries[JOBQ__ACTION_BATCH];
    size_t count = 0;
    int rc = 0;

    for (const deletion_item *item = d->items; item < d->items + d->count; item++) {
        if (!is_deleted(item))
            continue;
        summaries[count] = item->stored ? NULL : describe_summary(&item->job);
        jobs[count] = item->stored ? item->stored : summaries[count];
        if (!jobs[count++])
            rc = JOBQ_ENOMEM;
    }
    if (rc == 0 && count > 0)
        queue->deletion_listener(queue->deletion_listener_data, jobs, count, d->problem);
    for (size_t i = 0; i < count; i++)
        jobq_info_free(summaries[i]);
    return *d->problem ? JOBQ_ECALLBACK : rc;
}

static int delete_batch(deletion *d, jobq_list **stored_out)
{
    int rc = 0;

    if (d->has_summaries || d->run->queue->deletion_listener)
        rc = load_stored(d, stored_out);
    for (size_t i = 0; i < d->count && rc == 0; i++)
        if (!d->items[i].has_result)
            rc = delete_similar(d, &d->items[i]);
    return rc;
}

/* A repeated deletion would not find the jobs that the listener has missed, so Ctrl-C has to wait
 * for the end of the batch. */
static void defer_termination(const deletion *d, sigset_t *previous_out)
{
    sigset_t signals;

    sigemptyset(&signals);
    if (d->run->queue->deletion_listener) {
        sigaddset(&signals, SIGINT);
        sigaddset(&signals, SIGTERM);
        sigaddset(&signals, SIGHUP);
    }
    pthread_sigmask(SIG_BLOCK, &signals, previous_out);
}

static int flush_batch(void *context)
{
    deletion *d = context;
    const bool is_dry_run = d->run->action->dry_run;
    jobq_list *stored = NULL;
    sigset_t signal_mask;
    int rc;

    if (d->count == 0)
        return 0;
    defer_termination(d, &signal_mask);
    rc = is_dry_run ? 0 : delete_batch(d, &stored);
    for (size_t i = 0; i < d->count && rc == 0; i++)
        rc = report_result(d, &d->items[i]);
    if (rc == 0 && !is_dry_run && d->run->queue->deletion_listener)
        rc = call_listener(d);
    pthread_sigmask(SIG_SETMASK, &signal_mask, NULL);
    if (rc == 0 && d->summary_keys.count >= MAX_SUMMARY_KEYS)
        rc = delete_noted_summaries(d);

    jobq_list_free(stored);
    d->count = d->bytes = 0;
    d->has_summaries = false;
    jobq__arena_reset(&d->arena);
    return rc < 0 ? rc : jobq__action_progress(d->run);
}

/* ---- choosing jobs --------------------------------------------------------------------------- */

static int add_to_batch(deletion *d, const jobq_record *job)
{
    const unsigned state = JOBQ_STATE_BIT(job->state);
    deletion_item *item = &d->items[d->count++];
    int rc;

    *item = (deletion_item){
        .states = state & JOBQ__ANY_WAITING ? d->run->selection.states & JOBQ__ANY_WAITING : state,
        .is_plain = !job->has_attachments && !job->journaled,
        .fence = job->fence,
        .enqueued_at_ms = job->enqueued_at_ms,
        .summary_at_ms = job->summary_at_ms};
    d->has_summaries |= job->summary_at_ms != 0;
    d->bytes += job->body.n + job->omitted_bytes;
    rc = jobq__action_job_copy(job, &d->arena, &item->job);
    if (rc == 0 && (d->count == JOBQ__ACTION_BATCH || d->bytes >= BATCH_BYTES))
        rc = flush_batch(d);
    return rc;
}

/* Deletes a job with child jobs at once, and then cancels those. */
static int delete_parent(deletion *d, const jobq_record *job, jobq__open_calls *calls)
{
    const deletion_item *item = &d->items[d->count];
    int rc = add_to_batch(d, job);

    rc = rc < 0 ? rc : flush_batch(d);
    jobq__pass_end_calls(&d->passes, calls, !item->has_result || !is_deleted(item));
    return rc;
}

static int visit_reserved(deletion *d, const jobq_record *job)
{
    if (d->run->selection.states & JOBQ__ONLY_RESERVED)
        jobq__pass_skip(&d->passes, jobq__action_job_of(job), JOBQ_SKIP_WRONG_STATE,
                        "it is running; cancel it, or repeat this when it has ended");
    return d->run->targets ? 0 : jobq__pass_await_unless_started(&d->passes, job);
}

static int visit_waiting_or_dead(deletion *d, const jobq_record *job)
{
    jobq_batch attachments = {0};
    jobq__undos undos = {0};
    jobq__open_calls calls;
    int rc = 0;

    if (!d->run->action->without_undo)
        rc = jobq__undos_read(d->run->queue->store, job, &attachments, &undos);
    jobq__batch_free(&attachments);
    if (rc < 0)
        return jobq__count_if_failed(d->run->queue, rc);
    if (undos.pending > 0) {
        jobq__pass_skip(&d->passes, jobq__action_job_of(job), JOBQ_SKIP_PENDING_UNDOS,
                        "it has pending undos; undo it with \"jobqueue cancel ID\", or keep its "
                        "effects with \"jobqueue delete ID --without-undo\"");
        return 0;
    }
    if (!d->run->action->dry_run && jobq__pass_detach(&d->passes, job, &calls))
        return delete_parent(d, job, &calls);
    return add_to_batch(d, job);
}

static int visit_job(void *context, const jobq_info *info)
{
    deletion *d = context;
    const jobq_record *job = info->record;
    const bool has_same_id = find_item(d, job->id.p) != NULL;

    if (job->state == JOBQ_DONE) { /* its id may have been reused, but a batch has distinct ids */
        const int rc = has_same_id ? flush_batch(d) : 0;

        return rc < 0 ? rc : add_to_batch(d, job);
    }
    if (has_same_id) /* a job that moves can be listed twice */
        return 0;
    return job->state == JOBQ_RESERVED ? visit_reserved(d, job) : visit_waiting_or_dead(d, job);
}

int jobq__delete_selected(jobq__action_run *run)
{
    deletion *d = jobq__zalloc(sizeof(*d));
    int rc;

    if (!d)
        return jobq__error_nomem();
    d->run = d->passes.run = run;
    /* The sizes of the payloads bound a batch for the listener. */
    run->selection.needs_only_ids = run->action->dry_run || !run->queue->deletion_listener;
    rc = jobq__passes_run(&d->passes, visit_job, flush_batch, d);
    if (rc == 0 || *d->problem)
        rc = delete_noted_summaries(d);
    if (*d->problem)
        rc = jobq__error_set(
            JOBQ_ECALLBACK, "stopped after deleting %lld job%s: %s; repeat this for any others",
            (long long)run->action->affected, jobq__plural(run->action->affected), d->problem);
    jobq__string_set_free(&d->summary_keys);
    jobq__arena_free(&d->arena);
    jobq__free(d);
    return rc;
}
