/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/parent.h"

#include "util/error.h"
#include "util/str.h"

enum { REPORT_RETRY_MS = 1000 };

jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation)
{
    char name[JOBQ_FLOW_ID_SIZE];

    jobq__format(name, sizeof(name), "%.*s", (int)flow.n, (const char *)flow.p);
    return jobq__step_key_make(out, key_type, name, generation);
}

/* Reads all attachments of a job. Returns 1 if one has this key, 0 if not, or an error code. */
static int search_attachments(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_slice key)
{
    jobq_batch out = {0};
    jobq_attachments all = {.queue = queue, .id = id, .read = true, .out = &out};
    const int rc = jobq__store_attachments(store, &all);
    bool exists = false;

    for (size_t i = 0; rc == 0 && i < all.item_count; i++)
        exists |= jobq__slice_equal(all.items[i].key, key);
    jobq__batch_free(&out);
    return rc < 0 ? rc : exists;
}

/* Returns 1 if the parent has the marker, 0 if not, or an error code.
 *
 * The store can only read all of a job's attachments at once, and they may be large. This function
 * therefore probes with a write that never changes anything: "delete the key, provided that it does
 * not exist" (no value, and `only_new`). The store answers JOBQ_EEXISTS if the key exists. */
static int has_marker(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary)
{
    jobq__step_key key;
    const jobq_kv marker = {
        .key = jobq__call_key_make(&key, JOBQ__KEY_MARKER, summary->id, summary->generation)};
    jobq_batch out = {0};
    jobq_attachments probe = {.queue = home,
                              .id = summary->parent,
                              .writes = &marker,
                              .write_count = 1,
                              .only_new = true,
                              .no_wait = true,
                              .out = &out};
    const int rc = jobq__store_attachments(store, &probe);

    jobq__batch_free(&out);
    if (rc == JOBQ_EBUSY) { /* the parent's row is locked, but can still be read */
        jobq__error_clear();
        return search_attachments(store, home, summary->parent, marker.key);
    }
    return rc < 0 ? rc : probe.result == JOBQ_EEXISTS;
}

int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, home, summary->parent, &found);
    const bool is_alive =
        rc >= 0 && found.first && found.first->state != JOBQ_DEAD && !found.first->cancel;

    jobq__batch_free(&found);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    return is_alive ? has_marker(store, home, summary) : 0;
}

/* Replaces the parent's marker by the report. Returns 0, also if there is no marker, or an error
 * code. The write takes effect even if `txn` later fails. This function is then called again,
 * finds no marker and does nothing. */
static int write_report(jobq__txn *txn, const jobq__flow_summary *summary)
{
    enum { DELETE_MARKER, PUT_REPORT, WRITE_COUNT };
    jobq__step_key marker, report;
    jobq_kv writes[] = {
        [DELETE_MARKER] = {.key = jobq__call_key_make(&marker, JOBQ__KEY_MARKER, summary->id,
                                                      summary->generation)},
        [PUT_REPORT] = {.key = jobq__call_key_make(&report, JOBQ__KEY_REPORT, summary->id,
                                                   summary->generation)}};
    jobq_attachments change = {.queue = txn->queue,
                               .id = summary->parent,
                               .writes = writes,
                               .write_count = WRITE_COUNT,
                               .no_wait = true,
                               .out = &txn->batch};
    jobq__buf value = {0};
    const int found = has_marker(txn->store, txn->queue, summary);
    int rc;

    if (found < 0)
        return found;
    if (!found)
        return 0;

    jobq__call_report_encode(txn, summary, &value);
    writes[PUT_REPORT].value = jobq__slice(value.p, value.n);
    rc = txn->error ? txn->error : jobq__store_attachments(txn->store, &change);
    jobq__buf_free(&value);
    return rc;
}

static void retry_report_later(jobq__flow_updater *updater, const jobq__task *task, int error)
{
    const jobq_slice parent = task->flow->summary.parent;
    const bool is_parent_locked = error == JOBQ_EBUSY;
    const int64_t delay_ms = is_parent_locked ? JOBQ__LOCK_RETRY_MS : REPORT_RETRY_MS;

    if (!is_parent_locked)
        jobq__format(updater->warning, updater->warning_size,
                     "cannot report the end of its child jobs to job \"%.*s\", will try again: %s",
                     (int)parent.n, (const char *)parent.p, jobq_error_message(jobq_error_last()));
    jobq__error_clear();
    jobq__task_defer(updater, task, updater->txn->now_ms + delay_ms);
}

bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task)
{
    jobq__flow_summary *summary = &task->flow->summary;
    int rc;

    /* The batch is unfinished again if a child was retried after this task was scheduled. */
    if (summary->is_reported || summary->finished_at_ms == 0)
        return true;
    if (!jobq__updater_has_time(updater))
        return false;

    rc = write_report(updater->txn, summary);
    if (rc == 0) {
        summary->is_reported = true;
        summary->is_withdrawn = false; /* otherwise failed children would count as running */
        updater->woken_parents++;
    } else if (!updater->txn->error) {
        retry_report_later(updater, task, rc);
    }
    return true;
}
