/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/failure.h"

#include <string.h>

#include "core/record/job_error.h"
#include "core/retry/retry.h"
#include "payload/header.h"
#include "util/error.h"

/* The error must fit into the field in which the API returns it. */
enum { ERROR_SIZE = sizeof(((jobq_flow_status *)NULL)->failed_error) };

jobq_slice jobq__failure_text(jobq__txn *txn, const jobq_record *job)
{
    jobq__buf *full_text = jobq__txn_encoder(txn);
    jobq__job_error error = {0};
    char text[ERROR_SIZE];
    size_t n;

    if (job->error.p)
        jobq__job_error_read(job->error, &txn->batch.arena, &error);
    if (error.class_name.n > 0)
        jobq__buf_addf(full_text, "%s%s", (const char *)error.class_name.p,
                       error.message.n > 0 ? ": " : "");
    if (error.message.n > 0)
        jobq__buf_add(full_text, error.message.p, error.message.n);
    if (full_text->n == 0)
        return jobq__slice_text(job->state == JOBQ_DEAD ? jobq__reason_name(job->reason) : NULL);
    n = jobq__job_error_sanitize(text, sizeof(text) - 1, jobq__txn_encoded(txn));
    return jobq__txn_copy(txn, jobq__slice(text, n));
}

jobq__flow_failure jobq__failure_capture(jobq__txn *txn, const jobq__flow_event *event)
{
    const jobq_slice key =
        event->key.p ? event->key : jobq__member_default_label(txn, event->index);
    jobq__flow_failure failure = {
        .job_id = event->job_id, .key = key, .error = jobq__slice_text("the job was deleted")};
    const jobq_slice job_queue = event->data;
    jobq_batch found = {0};
    int rc;

    if (event->type != JOBQ_JOB_EVENT_DEAD || txn->error)
        return failure;
    rc = jobq__store_find(txn->store, job_queue, event->job_id, &found);
    if (rc >= 0 && found.first) {
        failure.name = jobq__txn_copy(txn, found.first->name);
        failure.error = jobq__failure_text(txn, found.first);
    } else if (rc < 0 && rc != JOBQ_ENOTFOUND) { /* one bad row must not block all flows */
        failure.error = jobq__slice_text("the dead job could not be read");
    }

    /* A failed read was handled above, but an error of the transaction must keep its message. */
    if (!txn->error)
        jobq__error_clear();
    jobq__batch_free(&found);
    return failure;
}

/* Appends a pair, unless the key exists or the value is NULL. `pairs` must have room for it. */
static void add_pair(jobq__pair *pairs, size_t *count, const char *key, jobq_slice value)
{
    for (size_t i = 0; i < *count; i++)
        if (jobq__slice_equal(pairs[i].key, jobq__slice_text(key)))
            return;
    if (value.p)
        pairs[(*count)++] = (jobq__pair){jobq__slice_text(key), value};
}

/* A header that cannot be decoded is returned unchanged. */
static jobq_slice header_with_failure(jobq__txn *txn, jobq_slice encoded_header,
                                      const jobq__flow_failure *failure)
{
    enum { ADDED_PAIRS = 4 };
    jobq__header header = {0};
    int rc = jobq__header_read(encoded_header, &txn->batch.arena, &header);
    size_t count = header.context_count;
    jobq__pair *pairs = jobq__txn_alloc(txn, (count + ADDED_PAIRS) * sizeof(*pairs));

    if (rc == JOBQ_ENOMEM)
        jobq__txn_fail(txn, rc);
    if (rc != 0 || !pairs)
        return encoded_header;

    if (count > 0)
        memcpy(pairs, header.context, count * sizeof(*pairs));
    add_pair(pairs, &count, "failed_job_id", failure->job_id);
    add_pair(pairs, &count, "failed_key", failure->key);
    add_pair(pairs, &count, "failed_name", failure->name);
    add_pair(pairs, &count, "failed_error", failure->error);
    header.context = pairs;
    header.context_count = count;

    rc = jobq__header_write(jobq__txn_encoder(txn), &header);
    if (rc < 0)
        jobq__txn_fail(txn, rc);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__failure_attach(jobq__txn *txn, const jobq__flow_failure *failure, jobq_push push)
{
    push.header = header_with_failure(txn, push.header, failure);
    jobq__encode_push(jobq__txn_encoder(txn), &push);
    return jobq__txn_encoded(txn);
}
