/* SPDX-License-Identifier: MIT
 *
 * Records why a flow (a chain, batch or graph) has failed. At the first failure, advance.c has
 * the job's id, name and error copied into the flow, because the dead job may be deleted. tasks.c
 * later adds them to the context of the `catch` callback, as failed_job_id, failed_error and so on.
 */
#include "orchestration/flows/failure.h"

#include <string.h>

#include "core/job/description.h"
#include "core/job/job_error.h"
#include "core/job/retry.h"
#include "payload/header.h"
#include "util/error.h"

enum { ERROR_SIZE = sizeof(((jobq_flow_status *)NULL)->failed_error) };

jobq_slice jobq__failure_text(jobq__txn *txn, const jobq_record *job)
{
    jobq__buf *whole = jobq__txn_encoder(txn);
    jobq__job_error error = {0};
    char text[ERROR_SIZE];
    size_t n;

    if (job->error.p)
        jobq__job_error_read(job->error, &txn->batch.arena, &error);
    if (error.class_name.n > 0)
        jobq__buf_addf(whole, "%s%s", (const char *)error.class_name.p,
                       error.message.n > 0 ? ": " : "");
    if (error.message.n > 0)
        jobq__buf_add(whole, error.message.p, error.message.n);
    if (whole->n == 0)
        return jobq__slice_text(job->state == JOBQ_DEAD ? jobq__reason_name(job->reason) : NULL);
    n = jobq__job_error_sanitize(text, sizeof(text) - 1, jobq__txn_encoded(txn));
    return jobq__txn_copy(txn, jobq__slice(text, n));
}

/* Stores the failed job's name, tags and arguments. The copied error outlasts the job, and a
 * request to erase data (api/admin/erase.c) needs them to find it. */
static void store_job_description(jobq__txn *txn, jobq_slice flow, const jobq_record *job,
                                  jobq_slice error)
{
    const jobq_slice key = jobq__flow_failure_key(txn, flow);

    jobq__record_describe(jobq__txn_encoder(txn), job, (jobq__stored_result){.error = error});
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

jobq__flow_failure jobq__failure_capture(jobq__txn *txn, const jobq__flow_event *event)
{
    jobq__flow_failure failure = {.job_id = event->job_id,
                                  .key = event->key.p ? event->key
                                                      : jobq__member_default_key(txn, event->index),
                                  .error = jobq__slice_text("the job was deleted")};
    const jobq_slice job_queue = event->data;
    jobq_batch found = {0};
    int rc;

    if (event->type != JOBQ_JOB_EVENT_DEAD || txn->error)
        return failure;
    rc = jobq__store_find(txn->store, job_queue, event->job_id, &found);
    if (rc >= 0 && found.first) {
        failure.name = jobq__txn_copy(txn, found.first->name);
        failure.error = jobq__failure_text(txn, found.first);
        store_job_description(txn, event->flow, found.first, failure.error);
    } else if (rc < 0 && rc != JOBQ_ENOTFOUND) { /* one bad row must not block all flows */
        failure.error = jobq__slice_text("the dead job could not be read");
    }

    if (!txn->error)
        jobq__error_clear();
    jobq__batch_free(&found);
    return failure;
}

/* Adds a pair to the header's context, unless the key exists or the value is absent. `pairs` is a
 * writable pointer to that context, and has room for another pair. */
static void add_context(jobq__header *header, jobq__pair *pairs, const char *key, jobq_slice value)
{
    for (size_t i = 0; i < header->context_count; i++)
        if (jobq__slice_equal(pairs[i].key, jobq__slice_text(key)))
            return;
    if (value.p)
        pairs[header->context_count++] = (jobq__pair){jobq__slice_text(key), value};
}

jobq_slice jobq__failure_attach(jobq__txn *txn, const jobq__flow_failure *failure, jobq_push push)
{
    enum { ADDED_PAIRS = 4 };
    jobq__header header = {0};
    const int rc = jobq__header_read(push.header, &txn->batch.arena, &header);
    jobq__pair *pairs = jobq__txn_alloc(txn, (header.context_count + ADDED_PAIRS) * sizeof(*pairs));

    if (rc == JOBQ_ENOMEM)
        jobq__txn_fail(txn, rc);
    if (rc == 0 && pairs) {
        if (header.context_count > 0)
            memcpy(pairs, header.context, header.context_count * sizeof(*pairs));
        header.context = pairs;
        add_context(&header, pairs, "failed_job_id", failure->job_id);
        add_context(&header, pairs, "failed_key", failure->key);
        add_context(&header, pairs, "failed_name", failure->name);
        add_context(&header, pairs, "failed_error", failure->error);
        jobq__txn_fail(txn, jobq__header_write(jobq__txn_encoder(txn), &header));
        push.header = jobq__txn_encoded(txn);
    }
    jobq__encode_push(jobq__txn_encoder(txn), &push);
    return jobq__txn_encoded(txn);
}
