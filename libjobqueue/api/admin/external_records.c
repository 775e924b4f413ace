/* SPDX-License-Identifier: MIT
 *
 * Extends an erasure (the deletion of one person's data, erase.c) to the records that a framework
 * keeps outside the store, such as Laravel's failed_jobs table.
 *
 * Only the framework's adapter can delete those records, through callbacks that it registers as the
 * "eraser". The standalone command has no eraser, so an erasure can take two runs:
 *
 * 1. `jobqueue forget` deletes the jobs and saves their ids as "pending". It prints the "notice"
 *    that the adapter has stored earlier, which tells the operator how to erase the rest.
 * 2. The operator repeats the erasure through the framework. The jobs can no longer be found, so
 *    the eraser is given the pending ids.
 *
 * The data is in the store-wide key-value map, which is addressed as JOBQ__INDEX_QUEUE. Each key
 * starts with the byte JOBQ__KEY_EXTERNAL_RECORDS, followed by:
 *
 *   FRAMEWORK      for the notice
 *   FRAMEWORK/ID   for a pending id; the value is empty
 *
 * `run` is the erasure in progress. jobq__action_skip(run, text) tells the operator that something
 * was not erased, and why.
 */
#include "api/admin/external_records.h"

#include <string.h>

#include "core/job/info.h"
#include "core/job/origin.h"
#include "core/queue.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

enum { IDS_PER_COMMIT = 500 };

void jobq_queue_set_eraser(jobq_queue *queue, const jobq_eraser *eraser)
{
    queue->eraser = eraser ? *eraser : (jobq_eraser){0};
}

/* Whether an eraser is registered and can apply the filter. Erasers cannot select their records by
 * age, worker or size. */
static bool has_usable_eraser(const jobq__action_run *run)
{
    const jobq_filter *filter = &run->selection.filter;
    const bool has_unsupported_condition =
        filter->older_than_ms || filter->newer_than_ms || filter->worker || filter->larger_than;

    return run->queue->eraser.erase && !has_unsupported_condition;
}

/* ---- the notice ------------------------------------------------------------------------------ */

static void write_notice(jobq__txn *txn, void *user_data)
{
    const jobq_kv *notice = user_data;

    jobq__txn_put(txn, notice->key, notice->value);
}

/* Stores a framework's notice, or deletes it if `notice` is NULL. Workers call this for each failed
 * job, so it reads first, and takes the lock for a write only if the notice has changed. */
int jobq__external_records_set_notice(jobq__store *store, const char *framework, const char *notice)
{
    jobq_kv item = {0}; /* writing it without a value deletes the key */
    jobq_slice stored;
    jobq__txn txn; /* only for encoding and reading; never committed */
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    item.key = jobq__txn_key(&txn, JOBQ__KEY_EXTERNAL_RECORDS, jobq__slice_text(framework));
    if (notice) {
        jobq__encode_text(jobq__txn_encoder(&txn), notice);
        item.value = jobq__txn_sealed(&txn); /* the encoded text, with a version and checksum */
    }
    stored = jobq__txn_get(&txn, item.key);
    rc = txn.error;
    if (rc == 0 && !jobq__slice_equal(stored, item.value))
        rc = jobq__txn_run(store, JOBQ__INDEX_QUEUE, write_notice, &item);
    jobq__txn_free(&txn);
    return rc < 0 ? rc : 0;
}

/* ---- pending ids ----------------------------------------------------------------------------- */

/* Ids to mark as pending, or to unmark if `are_pending` is false. */
typedef struct {
    jobq_slice framework;
    const jobq_slice *ids;
    size_t count;
    bool are_pending;
} pending_change;

static jobq_slice pending_key(jobq__txn *txn, jobq_slice framework, jobq_slice id)
{
    jobq__buf_addf(jobq__txn_encoder(txn), "%c%.*s/%.*s", JOBQ__KEY_EXTERNAL_RECORDS,
                   (int)framework.n, (const char *)framework.p, (int)id.n, (const char *)id.p);
    return jobq__txn_encoded(txn);
}

static void write_pending(jobq__txn *txn, void *user_data)
{
    const pending_change *change = user_data;

    for (size_t i = 0; i < change->count; i++) {
        const jobq_slice key = pending_key(txn, change->framework, change->ids[i]);

        if (change->are_pending)
            jobq__txn_put(txn, key, jobq__slice_text(""));
        else
            jobq__txn_delete(txn, key);
    }
}

static int set_pending(jobq__action_run *run, jobq_slice framework, const jobq__id_set *jobs,
                       bool are_pending)
{
    int rc = 0;

    if (run->action->dry_run)
        return 0;
    for (size_t i = 0; i < jobs->count && rc == 0; i += IDS_PER_COMMIT) {
        const size_t count = (size_t)jobq__min((int64_t)(jobs->count - i), IDS_PER_COMMIT);
        pending_change change = {framework, jobs->ids + i, count, are_pending};

        rc = jobq__txn_run(run->queue->store, JOBQ__INDEX_QUEUE, write_pending, &change);
    }
    return rc;
}

/* Adds the ID of a key FRAMEWORK/ID to the set. */
static int add_pending_id(void *set, jobq_slice queue, jobq_kv item)
{
    const char *key = item.key.p;
    const char *id = (const char *)memchr(key, '/', item.key.n) + 1;

    (void)queue;
    return jobq__id_set_add(set, jobq__slice(id, item.key.n - (size_t)(id - key)));
}

static int read_pending(jobq__store *store, jobq_slice framework, jobq__id_set *out)
{
    jobq_slice prefix;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    prefix = pending_key(&txn, framework, jobq__slice_text(""));
    rc = txn.error ? txn.error
                   : jobq__each_key(store, JOBQ__INDEX_QUEUE, prefix, add_pending_id, out);
    jobq__txn_free(&txn);
    return rc;
}

/* ---- erasing --------------------------------------------------------------------------------- */

typedef struct {
    jobq__action_run *run;
    const jobq__id_set *erased_jobs;
} erasure_context;

/* Visits one stored key. If a framework has a notice but its eraser was not called, this reports
 * the erasure as incomplete, and marks the erased jobs as pending for that framework. */
static int postpone_unless_handled(void *context, jobq_slice queue, jobq_kv item)
{
    const erasure_context *erasure = context;
    jobq__action_run *run = erasure->run;
    /* The name follows the byte JOBQ__KEY_EXTERNAL_RECORDS. */
    const jobq_slice framework = jobq__slice((const char *)item.key.p + 1, item.key.n - 1);
    const bool is_registered_framework =
        jobq__slice_equal(framework, jobq__slice_text(run->queue->eraser.framework));
    jobq__decoder in = jobq__record_open(item.value);
    const char *notice = jobq__decode_text(&in);

    (void)queue;
    if (!notice) /* the key is that of a pending id */
        return 0;
    if (is_registered_framework && has_usable_eraser(run))
        return 0; /* call_eraser has handled this framework */

    if (is_registered_framework)
        jobq__action_skip(run,
                          "the framework's failed jobs cannot be selected by age, worker or size");
    else
        jobq__action_skip(run, "%s", notice);
    return set_pending(run, framework, erasure->erased_jobs, /* are_pending */ true);
}

/* Passes the ids of the erased jobs, and those pending from earlier erasures, to the eraser. If
 * the eraser reports a problem, all these ids are saved for the next attempt. If it succeeds, the
 * pending ids are deleted. */
static int call_eraser(jobq__action_run *run, const jobq__id_set *erased_jobs)
{
    const jobq_eraser *eraser = &run->queue->eraser;
    const jobq_slice framework = jobq__slice_text(eraser->framework);
    char problem[JOBQ_SKIP_REASON_SIZE] = "";
    jobq__id_set jobs = {0};
    int rc = read_pending(run->queue->store, framework, &jobs);
    const bool had_pending = jobs.count > 0;

    for (size_t i = 0; i < erased_jobs->count && rc == 0; i++)
        rc = jobq__id_set_add(&jobs, erased_jobs->ids[i]);
    if (rc == 0)
        run->action->affected += eraser->erase(eraser->user_data, &run->selection.filter, jobs.ids,
                                               jobs.count, run->action->dry_run, problem);

    if (*problem) {
        jobq__action_skip(run, "%s", problem);
        rc = set_pending(run, framework, &jobs, /* are_pending */ true);
    } else if (rc == 0 && had_pending) {
        rc = set_pending(run, framework, &jobs, /* are_pending */ false);
    }
    jobq__id_set_free(&jobs);
    return rc;
}

/* Erases the records of the framework whose eraser is registered, and postpones those of every
 * other framework that has stored a notice. */
int jobq__external_records_erase(jobq__action_run *run, const jobq__id_set *erased_jobs)
{
    static const char key_prefix = JOBQ__KEY_EXTERNAL_RECORDS;
    const int rc = has_usable_eraser(run) ? call_eraser(run, erased_jobs) : 0;

    if (rc < 0)
        return rc;
    return jobq__each_key(run->queue->store, JOBQ__INDEX_QUEUE, jobq__slice(&key_prefix, 1),
                          postpone_unless_handled, &(erasure_context){run, erased_jobs});
}

/* ---- jobs marked for an eraser --------------------------------------------------------------- */

/* Some jobs cannot be erased without their framework. A Laravel job, for example, may hold a cache
 * lock, or contain the later jobs of its chain, which only the eraser's callback `list_embedded`
 * can decode. The adapter marks such a job when it pushes it, by putting the framework's name into
 * the job's context (its metadata) under JOBQ__CONTEXT_ERASER. */

/* Whether the job is marked for the registered eraser, and that eraser is usable. */
bool jobq__eraser_handles_job(const jobq__action_run *run, const jobq_info *job)
{
    const jobq_eraser *eraser = &run->queue->eraser;

    return has_usable_eraser(run) && eraser->list_embedded &&
           jobq__slice_equal(jobq__info_context(job, JOBQ__CONTEXT_ERASER),
                             jobq__slice_text(eraser->framework));
}

/* Whether jobq__eraser_clean_up must follow the job's deletion. */
bool jobq__eraser_must_clean_up(jobq__action_run *run, const jobq_info *job)
{
    const jobq_record *record = job->record;

    if (run->action->dry_run || !run->queue->eraser.job_deleted ||
        !jobq__eraser_handles_job(run, job))
        return false;
    /* A dead job's `failed` callback (its hook) has already cleaned up, unless this erasure deleted
     * the callback before it could run. */
    return record->state != JOBQ_DEAD || jobq__id_set_has(&run->jobs_with_erased_hook, record->id);
}

void jobq__eraser_clean_up(jobq__action_run *run, const jobq_info *deleted_job)
{
    const jobq_eraser *eraser = &run->queue->eraser;
    char problem[JOBQ_SKIP_REASON_SIZE] = "";

    eraser->job_deleted(eraser->user_data, deleted_job, problem);
    if (*problem)
        jobq__action_skip(run, "%s", problem);
}
