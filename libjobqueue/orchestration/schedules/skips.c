/* SPDX-License-Identifier: MIT
 *
 * Suppose that a schedule's jobs have a unique key, and the job of 1:00 is still running at 2:00.
 * The new push then "conflicts", and the store drops it. The round learns this only from the result
 * of its commit, which has already stored last_ms = 2:00. jobq__schedules_report therefore leaves a
 * message in the journal. The next round reads the message, sets last_ms back to 1:00 and counts
 * the tick as skipped.
 */
#include "orchestration/schedules/skips.h"

#include <inttypes.h>
#include <stdio.h>

#include "orchestration/schedules/schedule.h"
#include "util/error.h"
#include "util/str.h"

/* Writes the message that `conflicts` jobs of one schedule were dropped. */
static void append_conflicts(jobq__txn *txn, const jobq__tick_result *result, int64_t conflicts)
{
    /* All jobs of a schedule have the same unique key, so at most the first was stored. */
    const bool first_was_stored = conflicts < (int64_t)result->push_count;
    const int64_t actual_last_ms = first_was_stored ? result->first_ms : result->previous_ms;
    const int64_t assumed_last_ms = result->last_ms;
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__buf_addc(out, JOBQ__OWNER_SCHEDULES);
    jobq__encode_bytes(out, result->name);
    jobq__encode_int(out, conflicts);
    jobq__encode_int(out, assumed_last_ms);
    jobq__encode_int(out, actual_last_ms);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

void jobq__schedules_apply_conflicts(jobq__txn *txn, const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);
    jobq__schedule schedule;
    jobq_slice name;
    int64_t conflicts, assumed_last_ms, actual_last_ms;
    bool is_in_range;

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_SCHEDULES)
        return;
    name = jobq__decode_bytes(&in);
    conflicts = jobq__decode_int(&in);
    assumed_last_ms = jobq__decode_int(&in);
    actual_last_ms = jobq__decode_int(&in);
    is_in_range = name.n <= JOBQ__SCHEDULE_NAME_MAX && conflicts >= 1 &&
                  conflicts <= JOBQ__MAX_MISSED_JOBS && actual_last_ms >= 0 &&
                  actual_last_ms <= JOBQ__NEVER_MS;

    if (in.failed || !is_in_range) {
        jobq__txn_fail_input(txn);
    } else if (!jobq__txn_has_room(txn)) {
        /* The commit is full, so the message goes back into the journal for the next round. */
        jobq__buf_add(jobq__txn_encoder(txn), entry->data.p, entry->data.n);
        jobq__txn_append(txn, jobq__txn_sealed(txn));
    } else if (jobq__schedule_decode(jobq__schedule_record(txn, name), &schedule)) {
        schedule.skipped += conflicts;
        if (schedule.last_ms == assumed_last_ms) /* no later tick was pushed meanwhile */
            schedule.last_ms = actual_last_ms;
        jobq__schedule_put(txn, &schedule);
    }
}

static void report_skips(const jobq__tick_result *result, int64_t conflicts,
                         jobq__skip_listener listener, void *user_data)
{
    const int64_t count = result->missed + conflicts;
    char text[512];

    snprintf(text, sizeof(text),
             "Schedule \"%.*s\" skipped %" PRId64 " run%s (%" PRId64 " in total): %s%s%s",
             (int)result->name.n, (const char *)result->name.p, count, jobq__plural(count),
             result->skipped + conflicts,
             conflicts > 0 ? "an earlier job with its unique key has not finished" : "",
             conflicts > 0 && result->missed > 0 ? ", and " : "",
             result->missed > 0 ? "no worker could push the job in time" : "");
    listener(user_data, result->name, text);
}

bool jobq__schedules_report(const jobq__txn *txn, const jobq__tick_result *results,
                            jobq__skip_listener listener, void *user_data)
{
    jobq__txn messages;
    bool has_appended;

    if (!results)
        return false;
    jobq__txn_init(&messages, txn->store, txn->queue);
    for (const jobq__tick_result *result = results; result; result = result->next) {
        int64_t conflicts = 0;

        /* A push has a positive result if it was dropped as a duplicate. */
        for (size_t i = 0; i < result->push_count; i++)
            conflicts += txn->commit.pushes[result->first_push + i].result > 0;
        if (conflicts > 0)
            append_conflicts(&messages, result, conflicts);
        if (listener && conflicts + result->missed > 0)
            report_skips(result, conflicts, listener, user_data);
    }

    /* The messages only correct statistics, so losing them to a failover or error is acceptable. */
    messages.commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    has_appended = messages.commit.message_count > 0 && jobq__txn_commit(&messages) == 0;
    if (messages.error)
        jobq__error_clear();
    jobq__txn_free(&messages);
    return has_appended;
}
