/* SPDX-License-Identifier: MIT
 *
 * A schedule moves when a new definition gives its job another queue. No commit spans two queues,
 * so that takes five steps:
 *
 * 1. Set the location to the old queue, the new queue and the new definition.
 * 2. Stop the ticks in the old queue.
 * 3. Store the schedule in the new queue, with the next tick of the old one.
 * 4. Delete the schedule from the old queue.
 * 5. Set the location to the new queue alone.
 *
 * A removal omits steps 2 and 3. If the process dies after step 1, the location has all that the
 * next writer needs to complete the move.
 */
#include "orchestration/schedules/move.h"

#include "orchestration/schedules/update.h"
#include "util/rng.h"

/* Step 2: keeps the schedule from pushing jobs in its old queue, so that no tick runs in both. */
static void stop_ticks(jobq__txn *txn, const jobq__schedule_ref *ref, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    if (!jobq__schedule_get(txn, ref->name, &schedule))
        return;
    schedule.held = JOBQ__HELD_MOVING;
    jobq__schedule_put(txn, &schedule);
}

/* Step 3: stores the definition that the location carries. jobq__schedule_put_definition reads the
 * next tick from the old queue. */
static void put_moved(jobq__txn *txn, const jobq__schedule_ref *ref, const void *argument)
{
    const jobq_slice *encoded_definition = argument;
    jobq__schedule schedule;

    if (jobq__schedule_decode(*encoded_definition, &schedule))
        jobq__schedule_put_definition(txn, ref, &schedule);
    else
        jobq__txn_fail(txn, jobq__schedule_fail_unreadable(ref->name));
}

static bool is_only_schedule(jobq__txn *txn, jobq_slice name)
{
    jobq_kv_range all = jobq__schedule_range(txn, /* limit */ 2);

    return jobq__txn_next_page(txn, &all) && all.count == 1 && !all.more &&
           jobq__schedule_record(txn, name).p;
}

/* Step 4: deletes the schedule and the timer for its next tick. */
static void delete_schedule(jobq__txn *txn, const jobq__schedule_ref *ref, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    /* A queue's schedules share one record that detects a clock that was set back. */
    if (is_only_schedule(txn, ref->name))
        jobq__txn_delete(txn, jobq__schedule_clock_key(txn));
    if (jobq__schedule_decode(jobq__schedule_record(txn, ref->name), &schedule))
        jobq__timer_cancel(txn, jobq__schedule_timer(ref->name, schedule.next_ms));
    jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, ref->name));
}

/* Any process may run steps 2 to 5, because each can be repeated. Returns JOBQ__LOCATION_CHANGED if
 * another process was faster. */
int jobq__schedule_finish_move(jobq__schedule_ref *ref)
{
    const jobq__schedule_location move = ref->location;
    const bool is_removal = !move.queue.p;
    int rc = 0;

    if (!is_removal) {
        rc = jobq__schedule_commit(ref, move.old_queue, stop_ticks, NULL);
        if (rc == 0)
            rc = jobq__schedule_commit(ref, move.queue, put_moved, &move.definition);
    }
    if (rc == 0)
        rc = jobq__schedule_commit(ref, move.old_queue, delete_schedule, NULL);
    return rc ? rc : jobq__location_replace(ref, (jobq__schedule_location){.queue = move.queue});
}

int jobq__schedule_move_or_remove(jobq__schedule_ref *ref, const jobq__schedule *wanted,
                                  bool *existed_out)
{
    jobq__schedule_location move = {.old_queue = ref->location.queue,
                                    .nonce = (int64_t)jobq__rng_u64()};
    jobq__buf encoded = {0};
    jobq_slice record;
    int rc = jobq__schedule_read_record(ref, move.old_queue, &record);

    *existed_out = record.p != NULL;
    if (rc == 0 && wanted) {
        jobq__schedule stored = {0};

        /* An unreadable schedule can be removed, but not moved. */
        if (record.p && !jobq__schedule_decode(record, &stored))
            return jobq__schedule_fail_unreadable(ref->name);
        move.queue = wanted->job.queue;
        jobq__schedule_encode(&encoded, wanted);
        rc = jobq__schedule_keep_encoded(ref, &encoded, &move.definition);
    }

    if (rc == 0)
        rc = jobq__location_replace(ref, move); /* step 1 */
    if (rc != 0)
        return rc;
    rc = jobq__schedule_finish_move(ref);
    return rc == JOBQ__LOCATION_CHANGED ? 0 : rc; /* another process has finished the move */
}
