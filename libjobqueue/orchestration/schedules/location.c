/* SPDX-License-Identifier: MIT
 *
 * Callers know only a schedule's name, so they find its queue through its location. A move or
 * removal takes several commits, so the location also has what another process would need to finish
 * it:
 *
 *     "daily-report" is    queue   old_queue   definition         nonce
 *     in the queue mail    mail    -           -                  0
 *     moving to bulk       bulk    mail        the new schedule   random, to identify this move
 *     being removed        -       bulk        -                  random
 *
 * Another process may move the schedule to another queue at any time, so writes use optimistic
 * concurrency. The caller reads the location into a jobq__schedule_ref. If that is out of date by
 * the time of a write, the write returns JOBQ__LOCATION_CHANGED, and the caller starts again.
 */
#include "orchestration/schedules/location.h"

#include "config/validate.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

int jobq__schedule_fail_not_found(jobq_slice name)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, name.p, name.n, "there is no schedule \"%.*s\"",
                                   (int)name.n, (const char *)name.p);
}

/* Reads the schedule or its location, depending on `kind`, without a claim. The value is NULL if
 * the key does not exist or `queue` is NULL. */
static int read_key(const jobq__schedule_ref *ref, jobq_slice queue, jobq__key_kind kind,
                    jobq_slice *value_out)
{
    jobq__txn txn;
    jobq_slice value;
    int rc;

    *value_out = jobq__slice(NULL, 0);
    if (!queue.p)
        return 0;
    jobq__txn_init(&txn, ref->store, queue);
    value = jobq__txn_get(&txn, jobq__txn_key(&txn, kind, ref->name));
    if (!jobq__batch_copy_slice(ref->memory, value_out, value))
        jobq__txn_fail(&txn, jobq__error_nomem());
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

int jobq__schedule_read_record(const jobq__schedule_ref *ref, jobq_slice queue,
                               jobq_slice *record_out)
{
    return read_key(ref, queue, JOBQ__KEY_SCHEDULE, record_out);
}

int jobq__schedule_read(const jobq__schedule_ref *ref, jobq_slice queue,
                        jobq__schedule *schedule_out, bool *exists_out)
{
    jobq_slice value;
    const int rc = read_key(ref, queue, JOBQ__KEY_SCHEDULE, &value);

    *exists_out = value.p != NULL;
    if (rc < 0 || !value.p)
        return rc;
    return jobq__schedule_decode(value, schedule_out) ? 0
                                                      : jobq__schedule_fail_unreadable(ref->name);
}

/* Returns false if the record is unreadable. A missing one gives a location without queues. */
static bool decode_location(jobq_slice value, jobq__schedule_location *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->queue = jobq__decode_bytes(&in);
    out->old_queue = jobq__decode_bytes(&in);
    out->definition = jobq__decode_bytes(&in);
    out->nonce = jobq__decode_int(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE &&
           (!out->queue.p || jobq__is_queue_name(out->queue)) &&
           (!out->old_queue.p || jobq__is_queue_name(out->old_queue));
}

static void encode_location(jobq__buf *out, jobq__schedule_location location)
{
    jobq__encode_bytes(out, location.queue);
    jobq__encode_bytes(out, location.old_queue);
    jobq__encode_bytes(out, location.definition);
    jobq__encode_int(out, location.nonce);
    jobq__record_seal(out, /* start */ 0);
}

int jobq__location_read(jobq__schedule_ref *ref)
{
    const int rc =
        read_key(ref, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &ref->encoded_location);

    if (rc < 0 || decode_location(ref->encoded_location, &ref->location))
        return rc;
    return jobq__error_set(JOBQ_EPROTO,
                           "cannot find schedule \"%.*s\": its index entry " JOBQ__IS_UNREADABLE
                           "; upgrade, or remove the schedule",
                           (int)ref->name.n, (const char *)ref->name.p);
}

int jobq__location_check(const jobq__schedule_ref *ref)
{
    jobq_slice entry;
    const int rc = read_key(ref, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &entry);

    if (rc < 0)
        return rc;
    return jobq__slice_equal(entry, ref->encoded_location) ? 0 : JOBQ__LOCATION_CHANGED;
}

typedef struct {
    const jobq__schedule_ref *ref;
    jobq__schedule_writer *write;
    const void *argument;
    bool location_changed; /* output */
} pending_write;

static void write_if_location_unchanged(jobq__txn *txn, void *user_data)
{
    pending_write *call = user_data;
    const int rc = jobq__location_check(call->ref);

    jobq__txn_fail(txn, rc);
    call->location_changed = rc == JOBQ__LOCATION_CHANGED;
    if (rc == 0)
        call->write(txn, call->ref, call->argument);
}

/* Another process may begin a move after the check. That is safe, because it needs the same claim
 * to touch the schedule. Either it waits and sees this write, or it takes the claim over, in which
 * case this commit fails and the check runs again. */
int jobq__schedule_commit(const jobq__schedule_ref *ref, jobq_slice queue,
                          jobq__schedule_writer *write, const void *argument)
{
    pending_write call = {.ref = ref, .write = write, .argument = argument};
    const int rc = jobq__txn_run(ref->store, queue, write_if_location_unchanged, &call);

    return rc == 0 && call.location_changed ? JOBQ__LOCATION_CHANGED : rc;
}

static void put_location(jobq__txn *txn, const jobq__schedule_ref *ref, const void *argument)
{
    const jobq_slice *entry = argument;

    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, ref->name), *entry);
}

int jobq__schedule_keep_encoded(jobq__schedule_ref *ref, jobq__buf *encoded, jobq_slice *copy_out)
{
    *copy_out = encoded->failed ? jobq__slice(NULL, 0)
                                : jobq_batch_copy(ref->memory, encoded->p, encoded->n);
    jobq__buf_free(encoded);
    return copy_out->p ? 0 : jobq__error_nomem();
}

int jobq__location_replace(jobq__schedule_ref *ref, jobq__schedule_location location)
{
    jobq__buf encoded = {0};
    jobq_slice new_entry = {0};
    int rc = 0;

    if (location.queue.p || location.old_queue.p) {
        encode_location(&encoded, location);
        rc = jobq__schedule_keep_encoded(ref, &encoded, &new_entry);
    }

    if (rc == 0)
        rc = jobq__schedule_commit(ref, JOBQ__INDEX_QUEUE, put_location, &new_entry);
    if (rc == 0) {
        ref->encoded_location = new_entry;
        ref->location = location;
    }
    return rc;
}

/* `txn` has the claim of the index. */
static void repair_location(jobq__txn *txn, void *name)
{
    const jobq__schedule_ref ref = {
        .store = txn->store, .name = *(const jobq_slice *)name, .memory = &txn->batch};
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, ref.name);
    jobq_batch queues = {0};
    jobq__schedule_location location;

    if (decode_location(jobq__txn_get(txn, key), &location))
        return;
    jobq__txn_delete(txn, key);
    jobq__txn_fail(txn, jobq__index_queues(txn->store, JOBQ__KEY_SCHEDULE, &queues));
    for (const jobq_record *listed = queues.first; listed && !txn->error; listed = listed->next) {
        jobq_slice schedule;

        jobq__txn_fail(txn, read_key(&ref, listed->queue, JOBQ__KEY_SCHEDULE, &schedule));
        if (schedule.p) {
            encode_location(jobq__txn_encoder(txn),
                            (jobq__schedule_location){.queue = listed->queue});
            jobq__txn_put(txn, key, jobq__txn_encoded(txn));
            break;
        }
    }
    jobq__batch_free(&queues);
}

int jobq__location_repair(jobq__store *store, jobq_slice name)
{
    return jobq__txn_run(store, JOBQ__INDEX_QUEUE, repair_location, &name);
}
