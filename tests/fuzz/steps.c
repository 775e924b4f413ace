/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the keys and records of steps. The input is read as a key, as a stored record, and as the
 * fields of a record with a valid seal. An accepted record must survive a round trip.
 *
 * It is also read as the attachments of a job, whose undos are summarized and whose steps are
 * discarded. No retry may change which undos are pending (rule S20).
 */
#include <string.h>

#include "fuzz.h"
#include "orchestration/steps/discard.h"

/* A job has one slot for each of these letters with each name, in key order, and one for the
 * request. */
static const char letters[] = "dgmnsu";
static const char *const names[] = {"a", "b", "c", JOBQ__COMMIT_NAME};
enum { NAMES = 4, REQUEST_SLOT = (sizeof(letters) - 1) * NAMES, SLOTS };
/* The bytes of the input that describe an attachment. */
enum { SLOT, FLAGS, KIND, STATE, POSITION, STARTED, ENDED, FENCE, FIELDS };
enum { IS_RAW = 1, IS_SEALED = 2, HAS_FLOW = 4 };

typedef struct {
    jobq_kv slots[SLOTS], items[SLOTS];
} attachments;

static void check_key(jobq_slice bytes)
{
    const char *name = NULL;
    int64_t number;

    if (jobq__step_key_parse(bytes, &name, &number) != 0) {
        require(strlen(name) < bytes.n);
        jobq__step_check_name("step", name);
    }
}

static void check_record(jobq_slice bytes)
{
    jobq__step_record first, second;
    jobq__buf once = {0}, twice = {0};

    if (!jobq__step_record_decode(bytes, &first))
        return;
    require(first.crashes >= 0 && first.crashes <= first.failures);
    jobq__step_check_value("step", "name", jobq__step_of_record(&first).value,
                           JOBQ__STEPS_MAX_BYTES);
    jobq__step_record_encode(&once, &first);
    require(jobq__step_record_decode(jobq__slice(once.p, once.n), &second));
    jobq__step_record_encode(&twice, &second);
    require(once.n == twice.n && memcmp(once.p, twice.p, once.n) == 0);
    jobq__buf_free(&once);
    jobq__buf_free(&twice);
}

/* ---- undos ----------------------------------------------------------------------------------- */

static jobq_slice key_of_slot(size_t slot, jobq__arena *arena)
{
    jobq__step_key key;

    if (slot == REQUEST_SLOT)
        return jobq__slice_text(JOBQ__UNDO_REQUEST_KEY);
    jobq__step_key_make(&key, letters[slot / NAMES], names[slot % NAMES], 0);
    return jobq__arena_slice(arena, key.bytes, key.n);
}

/* A raw value is the rest of the input. */
static jobq_slice make_value(const uint8_t *fields, size_t size, jobq__arena *arena)
{
    const jobq__step_record record = {.kind = (jobq_step_kind)(fields[KIND] % 8),
                                      .state = (jobq_step_state)(fields[STATE] % 8),
                                      .position = fields[POSITION],
                                      .started_at_ms = fields[STARTED],
                                      .ended_at_ms = fields[ENDED],
                                      .failed_in_fence = fields[FENCE] % 16,
                                      .done_in_fence = fields[FENCE] / 16,
                                      .error_class = "class",
                                      .error_message = "message",
                                      .flow_id = fields[FLAGS] & HAS_FLOW ? "flow" : NULL};
    jobq__buf encoded = {0};
    jobq_slice value;

    if (fields[FLAGS] & IS_RAW)
        jobq__buf_add(&encoded, fields + KIND, size - KIND);
    else
        jobq__step_record_encode(&encoded, &record);
    if (fields[FLAGS] & IS_SEALED)
        jobq__record_seal(&encoded, 0);
    value = jobq__arena_slice(arena, encoded.p, encoded.n);
    jobq__buf_free(&encoded);
    return value;
}

static jobq__undos summarize(attachments *job)
{
    size_t count = 0;

    for (size_t i = 0; i < SLOTS; i++)
        if (job->slots[i].value.p)
            job->items[count++] = job->slots[i];
    return jobq__undos_of(job->items, count);
}

/* The writer may die after any write. Returns the number of finished undos at the end. */
static size_t check_writes(attachments job, jobq__attachment_writes writes)
{
    const jobq__undos before = summarize(&job);
    jobq__undos after = before;

    for (size_t i = 0; i < writes.count; i++) {
        for (size_t slot = 0; slot < SLOTS; slot++)
            if (jobq__slice_equal(job.slots[slot].key, writes.items[i].key))
                job.slots[slot].value = writes.items[i].value;
        after = summarize(&job);
        require(after.pending == before.pending && after.has_used_undos == before.has_used_undos);
        require(after.commit_position == before.commit_position);
        require(after.is_requested == before.is_requested || after.done == 0);
    }
    return after.done;
}

static void check_undos(const uint8_t *data, size_t size, jobq__arena *arena)
{
    attachments job = {0};
    jobq__attachment_writes writes;
    jobq__stored_step from;
    jobq__undos undos;

    for (size_t slot = 0; slot < SLOTS; slot++)
        job.slots[slot].key = key_of_slot(slot, arena);
    for (size_t i = 0; i < SLOTS && size >= FIELDS; i++, data += FIELDS, size -= FIELDS)
        job.slots[data[SLOT] % SLOTS].value = make_value(data, size, arena);
    undos = summarize(&job);
    require(undos.pending == 0 || strlen(undos.next.name) > 0);
    require(jobq__discard_undone_steps(&undos, arena, &writes) == 0);
    require(check_writes(job, writes) == 0);
    if (jobq__discard_for_retry(&undos, NULL, /* fence */ 1, arena, &writes) == 0)
        require(check_writes(job, writes) == undos.done);
    for (size_t i = 0; i < undos.item_count; i++)
        if (jobq__stored_step_read(undos.items[i], JOBQ__KEY_STEP, &from) &&
            jobq__discard_for_retry(&undos, &from, /* fence */ 1, arena, &writes) == 0)
            require(check_writes(job, writes) == undos.done);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq__arena arena = {0};
    jobq__buf sealed = {0};
    void *copy; /* unlike the buffer, it has no spare bytes that would hide an overrun */

    check_key(jobq__slice(data, size));
    check_record(jobq__slice(data, size));
    jobq__buf_add(&sealed, data, size);
    jobq__record_seal(&sealed, 0);
    copy = jobq__arena_alloc(&arena, sealed.n);
    require(copy != NULL);
    check_record(jobq__slice(memcpy(copy, sealed.p, sealed.n), sealed.n));
    check_undos(data, size, &arena);
    jobq__buf_free(&sealed);
    jobq__arena_free(&arena);
    return 0;
}
