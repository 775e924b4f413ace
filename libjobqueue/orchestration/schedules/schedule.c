/* SPDX-License-Identifier: MIT */
#include "orchestration/schedules/schedule.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "config/values.h"
#include "core/record/id.h"
#include "payload/header.h"
#include "payload/json_text.h"
#include "util/error.h"
#include "util/sha256.h"

/* ---- encoding -------------------------------------------------------------------------------- */

void jobq__schedule_encode(jobq__buf *out, const jobq__schedule *schedule)
{
    const uint8_t one_byte_fields[] = {schedule->missed, schedule->overlap, schedule->is_declared,
                                       schedule->is_paused, schedule->held};
    const size_t start = out->n;

    jobq__encode_bytes(out, schedule->name);
    jobq__encode_push(out, &schedule->job);
    jobq__encode_bytes(out, schedule->timing.cron);
    jobq__encode_bytes(out, schedule->timing.timezone);
    jobq__encode_int(out, schedule->timing.every_ms);
    jobq__buf_add(out, one_byte_fields, sizeof(one_byte_fields));
    jobq__encode_int(out, schedule->next_ms);
    jobq__encode_int(out, schedule->last_ms);
    jobq__encode_int(out, schedule->skipped);
    jobq__record_seal(out, start);
}

static bool is_valid_time(int64_t ms)
{
    return ms >= 0 && ms <= JOBQ__NEVER_MS;
}

static bool is_valid(const jobq__schedule *schedule)
{
    const int64_t every_ms = schedule->timing.every_ms;
    const bool has_valid_interval =
        schedule->timing.cron.p ? every_ms == 0 : every_ms > 0 && every_ms <= JOBQ__TEN_YEARS_MS;
    const bool has_valid_enums = schedule->missed <= JOBQ__MISSED_ALL &&
                                 schedule->overlap <= JOBQ__OVERLAP_SKIP &&
                                 schedule->held < JOBQ__HELD_UNREADABLE;

    return schedule->name.p && schedule->job.name.p && has_valid_interval && has_valid_enums &&
           is_valid_time(schedule->last_ms) && is_valid_time(schedule->next_ms);
}

bool jobq__schedule_decode(jobq_slice value, jobq__schedule *schedule_out)
{
    jobq__decoder in = jobq__record_open(value);
    jobq__schedule schedule = {0};

    schedule.name = jobq__decode_bytes(&in);
    jobq__decode_push(&in, &schedule.job);
    schedule.timing.cron = jobq__decode_bytes(&in);
    schedule.timing.timezone = jobq__decode_bytes(&in);
    schedule.timing.every_ms = jobq__decode_int(&in);
    schedule.missed = jobq__decode_byte(&in);
    schedule.overlap = jobq__decode_byte(&in);
    schedule.is_declared = jobq__decode_byte(&in);
    schedule.is_paused = jobq__decode_byte(&in);
    schedule.held = jobq__decode_byte(&in);
    schedule.next_ms = jobq__decode_int(&in);
    schedule.last_ms = jobq__decode_int(&in);
    schedule.skipped = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE || !is_valid(&schedule))
        return false;
    *schedule_out = schedule;
    return true;
}

/* ---- schedules that are declared in code ----------------------------------------------------- */

/* Returns 64 bits of the SHA-256 digest. */
static int64_t hash_bytes(const void *p, size_t n)
{
    unsigned char digest[JOBQ__SHA256_SIZE] = {0};
    jobq__decoder in = jobq__decoder_of(jobq__slice(digest, sizeof(digest)));

    jobq__sha256(&(jobq_slice){p, n}, 1, digest);
    return jobq__decode_int(&in);
}

/* The hash covers only the definition, so it stays the same as the schedule runs. */
void jobq__schedule_add_declaration(jobq__buf *out, const jobq__schedule *schedule)
{
    const jobq__schedule definition = {.name = schedule->name,
                                       .job = schedule->job,
                                       .timing = schedule->timing,
                                       .missed = schedule->missed,
                                       .overlap = schedule->overlap,
                                       .is_declared = schedule->is_declared};
    jobq__buf encoded = {0};
    char suffix[32];

    jobq__schedule_encode(&encoded, &definition);
    out->failed |= encoded.failed;
    if (!encoded.failed) {
        snprintf(suffix, sizeof(suffix), "@%016" PRIx64,
                 (uint64_t)hash_bytes(encoded.p, encoded.n));
        jobq__buf_add(out, schedule->name.p, schedule->name.n);
        jobq__buf_adds(out, suffix);
    }
    jobq__buf_free(&encoded);
}

bool jobq__declaration_is_listed(jobq_slice declaration, const jobq_worker_record *workers)
{
    for (const jobq_worker_record *worker = workers; worker; worker = worker->next)
        if (jobq__lines_contain(worker->schedules, declaration.p, declaration.n))
            return true;
    return false;
}

/* ---- storage --------------------------------------------------------------------------------- */

int jobq__schedule_fail_unreadable(jobq_slice name)
{
    return jobq__error_set(JOBQ_EPROTO,
                           "cannot read schedule \"%.*s\": its record is damaged or was written by "
                           "a later version; upgrade, or remove the schedule and create it again",
                           (int)name.n, (const char *)name.p);
}

jobq_slice jobq__schedule_record(jobq__txn *txn, jobq_slice name)
{
    return jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, name));
}

bool jobq__schedule_get(jobq__txn *txn, jobq_slice name, jobq__schedule *schedule_out)
{
    const jobq_slice record = jobq__schedule_record(txn, name);

    if (jobq__schedule_decode(record, schedule_out))
        return true;
    if (record.p)
        jobq__txn_fail(txn, jobq__schedule_fail_unreadable(name));
    return false;
}

jobq_slice jobq__schedule_clock_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_CLOCK, jobq__slice(NULL, 0));
}

jobq__schedule_clock jobq__schedule_clock_get(jobq__txn *txn)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, jobq__schedule_clock_key(txn)));
    jobq__schedule_clock clock = {.latest_ms = jobq__decode_int(&in)};

    clock.cursor = jobq__decode_cursor(&in, JOBQ__KEY_SCHEDULE);
    /* An unreadable record is given a time in the far future. All schedules are then checked,
     * which is harmless, and writes a new record. */
    if (jobq__record_close(&in) == JOBQ__RECORD_UNREADABLE)
        return (jobq__schedule_clock){.latest_ms = JOBQ__NEVER_MS};
    return clock;
}

void jobq__schedule_clock_put(jobq__txn *txn, jobq__schedule_clock clock)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, clock.latest_ms);
    jobq__encode_bytes(out, clock.cursor);
    jobq__txn_put(txn, jobq__schedule_clock_key(txn), jobq__txn_sealed(txn));
}

void jobq__schedule_put(jobq__txn *txn, const jobq__schedule *schedule)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, schedule->name);
    const jobq__schedule_clock clock = jobq__schedule_clock_get(txn);

    if (clock.latest_ms < txn->now_ms)
        jobq__schedule_clock_put(txn, (jobq__schedule_clock){txn->now_ms, clock.cursor});
    jobq__schedule_encode(jobq__txn_encoder(txn), schedule);
    jobq__txn_update(txn, key, jobq__txn_encoded(txn));
}

void jobq__schedule_limit_next(jobq__txn *txn, jobq__schedule *schedule)
{
    jobq__timing timing;
    const int rc = txn->error ? txn->error : jobq__timing_load(&schedule->timing, &timing);

    if (rc == 0) {
        schedule->next_ms = jobq__timing_limit_next(&timing, schedule->next_ms, txn->now_ms);
        jobq__timing_free(&timing);
    } else if (rc == JOBQ_EINVAL && !txn->error) {
        jobq__error_clear(); /* this host lacks the time zone, so the tick stays as it is */
    } else {
        jobq__txn_fail(txn, rc);
    }
}

jobq_kv_range jobq__schedule_range(jobq__txn *txn, size_t limit)
{
    const jobq_slice prefix = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, jobq__slice(NULL, 0));

    return jobq__txn_prefix_range(txn, prefix, limit);
}

jobq__timer jobq__schedule_timer(jobq_slice name, int64_t at_ms)
{
    return (jobq__timer){.at_ms = at_ms, .owner = JOBQ__OWNER_SCHEDULES, .subject = name};
}

/* ---- the job for a tick ---------------------------------------------------------------------- */

static jobq_slice format_time(jobq__txn *txn, int64_t ms)
{
    jobq__rfc3339_add(
        jobq__txn_encoder(txn),
        &(jobq_timestamp){.seconds = ms / 1000, .nanoseconds = (uint32_t)(ms % 1000) * 1000000});
    return jobq__txn_encoded(txn);
}

static jobq_slice build_header(jobq__txn *txn, const jobq__schedule *schedule, int64_t tick_ms)
{
    jobq__header header = {0};
    jobq__pair *context;

    jobq__txn_fail(txn, jobq__header_read(schedule->job.header, &txn->batch.arena, &header));
    context = jobq__txn_alloc(txn, (header.context_count + 2) * sizeof(*context));
    if (!context)
        return jobq__slice(NULL, 0);

    if (header.context_count > 0)
        memcpy(context, header.context, header.context_count * sizeof(*context));
    context[header.context_count++] =
        (jobq__pair){jobq__slice_text(JOBQ__CONTEXT_SCHEDULE), schedule->name};
    context[header.context_count++] =
        (jobq__pair){jobq__slice_text(JOBQ__CONTEXT_SCHEDULED_AT), format_time(txn, tick_ms)};
    header.context = context;
    if (schedule->job.dedup_ms > 0) /* its header outlives its payload (large_body.h) */
        header.arguments = (jobq_slice){0};

    if (!txn->error)
        jobq__txn_fail(txn, jobq__header_write(jobq__txn_encoder(txn), &header));
    return jobq__txn_encoded(txn);
}

jobq_push jobq__schedule_job(jobq__txn *txn, const jobq__schedule *schedule, int64_t tick_ms)
{
    jobq_push job = schedule->job;
    char id[JOBQ__UUID_SIZE];

    jobq__id_new_in_queue(job.queue, id);
    job.id = jobq__txn_copy(txn, jobq__slice_text(id));
    job.header = build_header(txn, schedule, tick_ms);
    return job;
}
