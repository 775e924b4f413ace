/* SPDX-License-Identifier: MIT
 *
 * Erases or reports the failed jobs that frameworks keep (see external_records.h).
 */
#include "api/admin/external_records.h"

#include <string.h>

#include "api/admin/cancelled_batches.h"
#include "core/job/info.h"
#include "core/queue.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

void jobq_queue_set_eraser(jobq_queue *queue, const jobq_eraser *eraser)
{
    queue->eraser = eraser ? *eraser : (jobq_eraser){0};
}

static void write_notice(jobq__txn *txn, void *user_data)
{
    const jobq_kv *notice = user_data;

    jobq__txn_put(txn, notice->key, notice->value);
}

/* Workers call this for each failed job, so it takes the claim only for a change. */
int jobq__external_records_note(jobq__store *store, const char *framework, const char *notice)
{
    jobq_kv item = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    item.key = jobq__txn_key(&txn, JOBQ__KEY_EXTERNAL_RECORDS, jobq__slice_text(framework));
    if (notice) {
        jobq__encode_text(jobq__txn_encoder(&txn), notice);
        item.value = jobq__txn_sealed(&txn);
    }
    if (!jobq__slice_equal(jobq__txn_get(&txn, item.key), item.value) && !txn.error)
        jobq__txn_fail(&txn, jobq__txn_run(store, JOBQ__INDEX_QUEUE, write_notice, &item));
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* The store cannot tell the age of a record. */
static bool can_erase(const jobq__action_run *run)
{
    const jobq_filter *f = &run->selection.filter;

    return run->queue->eraser.erase && !f->older_than_ms && !f->newer_than_ms;
}

static int report_notice(void *context, jobq_slice queue, jobq_kv item)
{
    jobq__action_run *run = context;
    const jobq_slice framework = jobq__slice((const char *)item.key.p + 1, item.key.n - 1);
    jobq__decoder in = jobq__record_open(item.value);
    const char *notice = jobq__decode_text(&in);

    (void)queue;
    if (!notice)
        return 0;
    if (!jobq__slice_equal(framework, jobq__slice_text(run->queue->eraser.framework)))
        jobq__action_skip(run, "%s", notice);
    else if (!can_erase(run))
        jobq__action_skip(run, "the framework's failed jobs cannot be selected by age");
    return 0;
}

int jobq__external_records_erase(jobq__action_run *run, const jobq__id_set *erased_jobs)
{
    static const char kind = JOBQ__KEY_EXTERNAL_RECORDS;
    const jobq_eraser *eraser = &run->queue->eraser;
    char problem[JOBQ_SKIP_REASON_SIZE] = "";

    if (can_erase(run))
        run->action->affected +=
            eraser->erase(eraser->user_data, &run->selection.filter, erased_jobs->ids,
                          erased_jobs->count, run->action->dry_run, problem);
    if (*problem)
        jobq__action_skip(run, "%s", problem);
    return jobq__each_key(run->queue->store, JOBQ__INDEX_QUEUE, jobq__slice(&kind, 1),
                          report_notice, run);
}

/* ---- the locks and batches of waiting jobs --------------------------------------------------- */

static bool is_of_framework(const jobq_info *job, const char *framework)
{
    const char *name = job->record->name.p;
    const size_t n = strlen(framework);

    return job->record->name.n > n && memcmp(name, framework, n) == 0 && name[n] == ':';
}

bool jobq__eraser_handles_job(const jobq__action_run *run, const jobq_info *job)
{
    const jobq_eraser *eraser = &run->queue->eraser;

    return eraser->job_deleted && is_of_framework(job, eraser->framework);
}

void jobq__eraser_notify(jobq__action_run *run, const jobq_info *deleted_job)
{
    const jobq_eraser *eraser = &run->queue->eraser;
    char problem[JOBQ_SKIP_REASON_SIZE] = "";

    eraser->job_deleted(eraser->user_data, deleted_job, problem);
    if (*problem)
        jobq__action_skip(run, "%s", problem);
}

static bool body_contains(const jobq_info *job, const char *text)
{
    const jobq_slice body = job->record->body;

    return body.n > 0 && memmem(body.p, body.n, text, strlen(text));
}

/* The first text is in the context of a unique job, and the second in a unique listener. */
bool jobq__job_needs_laravel_eraser(const jobq_info *job)
{
    return is_of_framework(job, "laravel") &&
           (jobq__batch_id_of(job).p || body_contains(job, "\"laravel_unique_job_key\"") ||
            body_contains(job, "\"shouldBeUnique\\\";b:1;"));
}
