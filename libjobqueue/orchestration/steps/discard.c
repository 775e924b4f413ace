/* SPDX-License-Identifier: MIT
 *
 * There are two kinds of retry (rules S16 and S20).
 *
 * 1. The job was undone. "ship" failed, and so run 4 refunded "charge". The retry must charge
 *    again, with a new idempotency key, or the payment provider would ignore it as a duplicate.
 *
 *        key type     step     before          write
 *        STEP         charge   done            delete
 *        STEP         ship     failed          delete
 *        UNDO         charge   done in run 4   delete
 *        GENERATION   charge                   4, which is hashed into the idempotency key
 *
 * 2. An operator retries from the beginning or from a step, here "charge". Nothing was refunded, so
 *    the idempotency key stays the same, and the undo may still be needed.
 *
 *        STEP         reserve  done            none, because it ran before "charge"
 *        STEP         charge   done            move to the key type DISCARDED (see back_up_record)
 *        STEP         ship     failed          likewise
 *        UNDO         charge   pending         none
 */
#include "orchestration/steps/discard.h"

#include "util/error.h"

/* ---- reading and writing attachments --------------------------------------------------------- */

typedef struct {
    /* Input: */
    const jobq_kv *attachments; /* all that the job has now */
    size_t attachment_count;
    const jobq__undos *undos; /* how many undos are pending and done */

    /* Output: */
    jobq__attachment_writes *out;
    jobq__arena *arena; /* owns the writes */
    bool is_out_of_memory;
} discard_plan;

static discard_plan new_plan(const jobq__undos *undos, jobq__arena *arena,
                             jobq__attachment_writes *out)
{
    return (discard_plan){.attachments = undos->items,
                          .attachment_count = undos->item_count,
                          .undos = undos,
                          .arena = arena,
                          .out = out};
}

/* Makes room for all writes: at most two per attachment, and the deletion of the undo request.
 * Returns false if out of memory. */
static bool allocate_writes(discard_plan *plan)
{
    const size_t size = (2 * plan->attachment_count + 1) * sizeof(jobq_kv);

    *plan->out = (jobq__attachment_writes){jobq__arena_alloc(plan->arena, size), 0};
    return plan->out->items != NULL;
}

static void add_deletion(const discard_plan *plan, jobq_slice key)
{
    plan->out->items[plan->out->count++] = (jobq_kv){.key = key};
}

/* Adds a write of the step's attachment with this key type, and frees `value`. */
static void add_write(discard_plan *plan, char key_type, const char *step_name, int64_t occurrence,
                      jobq__buf *value)
{
    jobq_kv *write = &plan->out->items[plan->out->count++];
    jobq__step_key key;

    jobq__step_key_make(&key, key_type, step_name, occurrence);
    write->key = jobq__arena_slice(plan->arena, key.bytes, key.n);
    write->value = jobq__arena_slice(plan->arena, value->p, value->n);
    plan->is_out_of_memory |= value->failed || !write->key.p || !write->value.p;
    jobq__buf_free(value);
}

static void add_record_write(discard_plan *plan, char key_type, const jobq__stored_step *step)
{
    jobq__buf encoded = {0};

    jobq__step_record_encode(&encoded, &step->record);
    add_write(plan, key_type, step->name, step->occurrence, &encoded);
}

/* Gives an undone step a new idempotency key, and lets it be undone again. */
static void start_new_generation(discard_plan *plan, const char *step_name, int64_t occurrence,
                                 int64_t undone_in_fence)
{
    jobq__buf generation = {0};
    jobq__step_key key;
    jobq_slice undo_key;

    jobq__encode_int(&generation, undone_in_fence);
    add_write(plan, JOBQ__KEY_GENERATION, step_name, occurrence, &generation);

    jobq__step_key_make(&key, JOBQ__KEY_UNDO, step_name, occurrence);
    undo_key = jobq__arena_slice(plan->arena, key.bytes, key.n);
    plan->is_out_of_memory |= !undo_key.p;
    add_deletion(plan, undo_key);
}

/* Reads the step's undo or its discarded copy, depending on `key_type`. Returns false if that is
 * missing or unreadable. */
static bool read_related_record(const discard_plan *plan, char key_type,
                                const jobq__stored_step *step, jobq__step_record *out)
{
    const jobq_slice stored = jobq__step_attachment_find(plan->attachments, plan->attachment_count,
                                                         key_type, step->name, step->occurrence);

    return stored.p && jobq__step_record_decode(stored, out);
}

static char key_type_of(jobq_kv item)
{
    return *(const char *)item.key.p;
}

static bool has_child_jobs(const jobq__stored_step *step)
{
    return step->record.flow_id != NULL;
}

/* The failed_in_fence of a failure that the handler has caught. */
enum { NO_FENCE = 0 };

static bool has_uncaught_failure(const jobq__step_record *record)
{
    return record->state != JOBQ_STEP_DONE && record->failed_in_fence != NO_FENCE;
}

/* Makes a failed step run again, even if its failure was caught. */
static void mark_failure_for_retry(jobq__step_record *record, int64_t fence)
{
    record->failed_in_fence = fence;
}

/* ---- 1. after the job was undone ------------------------------------------------------------- */

/* Deletes the record of a step of an undone job, except in two cases in which its work remains. */
static void discard_unless_in_effect(discard_plan *plan, jobq__stored_step step)
{
    const jobq__undos *undos = plan->undos;
    jobq__step_record undo;

    /* The steps before the handler's last call of commit() are final, and were not undone. */
    if (step.record.position <= undos->commit_position)
        return;

    /* If the step has pushed child jobs and has no undo, their work is still in effect. Without its
     * record, it would push them a second time. */
    if (has_child_jobs(&step) && !read_related_record(plan, JOBQ__KEY_UNDO, &step, &undo)) {
        if (jobq__step_has_failed(&step.record)) {
            mark_failure_for_retry(&step.record, undos->last_fence);
            add_record_write(plan, JOBQ__KEY_STEP, &step);
        }
        return;
    }
    add_deletion(plan, step.key);
}

static void discard_steps_not_in_effect(discard_plan *plan)
{
    for (size_t i = 0; i < plan->attachment_count; i++) {
        const jobq_kv item = plan->attachments[i];
        jobq__stored_step step;

        if (jobq__stored_step_read(item, JOBQ__KEY_STEP, &step))
            discard_unless_in_effect(plan, step);
        else if (key_type_of(item) == JOBQ__KEY_STEP || key_type_of(item) == JOBQ__KEY_DISCARDED)
            add_deletion(plan, item.key); /* an unreadable record, or an obsolete copy */
    }
}

static void start_new_generations(discard_plan *plan)
{
    jobq__stored_step undo; /* has the name and occurrence of the step that it reverses */

    for (size_t i = 0; i < plan->attachment_count; i++)
        if (jobq__stored_step_read(plan->attachments[i], JOBQ__KEY_UNDO, &undo) &&
            undo.record.state == JOBQ_STEP_DONE)
            start_new_generation(plan, undo.name, undo.occurrence, undo.record.done_in_fence);
}

int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out)
{
    discard_plan plan = new_plan(undos, arena, out);

    if (!allocate_writes(&plan))
        return jobq__error_nomem();
    /* If no undo has run, all steps still have their effects, and are kept. */
    if (undos->done > 0)
        discard_steps_not_in_effect(&plan);
    start_new_generations(&plan);
    add_deletion(&plan, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY));
    return plan.is_out_of_memory ? jobq__error_nomem() : 0;
}

/* ---- 2. retries from a step or from the beginning -------------------------------------------- */

/* Whether a retry from the step `from` must also repeat `step`. It repeats the steps that started
 * after `from` had ended, because they may depend on its result. */
static bool must_repeat(const jobq__step_record *step, const jobq__step_record *from)
{
    if (step->kind == JOBQ_STEP_KIND_WAIT && step->state == JOBQ_STEP_DONE)
        return false; /* it has received a signal, which nobody would send again */
    if (step->started_at_ms < from->ended_at_ms)
        return false; /* it ran before `from`, or concurrently with it */
    if (step->started_at_ms == from->started_at_ms) /* both started in the same millisecond */
        return step->position > from->position;
    return step->started_at_ms > from->started_at_ms;
}

/* If the handler catches a step's failure, only that step is undone, and the job continues. Such a
 * step needs a new idempotency key, as in case 1. */
static bool was_caught_and_undone(const discard_plan *plan, const jobq__stored_step *step,
                                  jobq__step_record *undo_out)
{
    return read_related_record(plan, JOBQ__KEY_UNDO, step, undo_out) &&
           undo_out->is_for_caught_failure && undo_out->state == JOBQ_STEP_DONE;
}

/* Keeps a copy of a record that pending undos may need (see jobq__step_prefers_copy). */
static void back_up_record(discard_plan *plan, const jobq__stored_step *step)
{
    jobq__step_record earlier_copy;

    /* A second retry must not overwrite that success with the failure. */
    if (read_related_record(plan, JOBQ__KEY_DISCARDED, step, &earlier_copy) &&
        jobq__step_prefers_copy(&earlier_copy, &step->record))
        return;
    add_record_write(plan, JOBQ__KEY_DISCARDED, step);
}

static bool has_children_to_undo(const discard_plan *plan, const jobq__stored_step *step)
{
    jobq__step_record undo;

    return has_child_jobs(step) && read_related_record(plan, JOBQ__KEY_UNDO, step, &undo) &&
           undo.state != JOBQ_STEP_DONE;
}

/* Adds the writes that make a step start afresh. */
static void reset_step(discard_plan *plan, const jobq__stored_step *step)
{
    jobq__step_record undo;

    if (was_caught_and_undone(plan, step, &undo))
        start_new_generation(plan, step->name, step->occurrence, undo.done_in_fence);
    if (plan->undos->pending > 0)
        back_up_record(plan, step);
    add_deletion(plan, step->key);
}

/* Resets a step if that is allowed. Returns 0 or JOBQ_EINVAL. */
static int discard_step(discard_plan *plan, const jobq__stored_step *step)
{
    if (step->record.kind == JOBQ_STEP_KIND_COMMIT)
        return 0; /* the handler's commit is final */
    if (has_children_to_undo(plan, step))
        return jobq__error_set(JOBQ_EINVAL,
                               "step \"%s\" has not been undone, and would push new child jobs",
                               step->name);
    reset_step(plan, step);
    return 0;
}

/* Makes the step at which the retry starts run again. A sleep, or a step that has succeeded or was
 * undone, starts afresh. Any other step keeps its record, so that it continues with its saved
 * progress or its existing child jobs. */
static int prepare_starting_step(discard_plan *plan, jobq__stored_step step, int64_t fence)
{
    jobq__step_record undo;

    if (step.record.state == JOBQ_STEP_DONE || step.record.kind == JOBQ_STEP_KIND_SLEEP ||
        was_caught_and_undone(plan, &step, &undo))
        return discard_step(plan, &step);
    if (jobq__step_has_failed(&step.record))
        mark_failure_for_retry(&step.record, fence);
    add_record_write(plan, JOBQ__KEY_STEP, &step);
    return 0;
}

static bool belongs_to_undos(jobq_kv item)
{
    const char key_type = key_type_of(item);

    return key_type == JOBQ__KEY_UNDO || key_type == JOBQ__KEY_GENERATION ||
           key_type == JOBQ__KEY_DISCARDED || key_type == JOBQ__UNDO_REQUEST_KEY[0];
}

/* Discards all steps, and other attachments such as signals. The data of undos is kept, because the
 * earlier runs' effects may still have to be undone. */
static int retry_from_beginning(discard_plan *plan)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < plan->attachment_count; i++) {
        const jobq_kv item = plan->attachments[i];
        jobq__stored_step step;

        if (jobq__stored_step_read(item, JOBQ__KEY_STEP, &step))
            rc = discard_step(plan, &step);
        else if (!belongs_to_undos(item))
            add_deletion(plan, item.key);
    }
    return rc;
}

static int retry_from_step(discard_plan *plan, const jobq__stored_step *from, int64_t fence)
{
    jobq__stored_step step;
    int rc = 0;

    /* Nothing needs to change, because even a plain retry repeats such a step. The handler never
     * got past it, so any steps that started later ran concurrently and do not depend on it. */
    if (has_uncaught_failure(&from->record))
        return 0;

    for (size_t i = 0; rc == 0 && i < plan->attachment_count; i++)
        if (jobq__stored_step_read(plan->attachments[i], JOBQ__KEY_STEP, &step) &&
            must_repeat(&step.record, &from->record))
            rc = discard_step(plan, &step);
    /* `from` is changed last. If the writes are interrupted, a repeated retry can still find it. */
    return rc ? rc : prepare_starting_step(plan, *from, fence);
}

int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out)
{
    discard_plan plan = new_plan(undos, arena, out);
    int rc;

    if (!allocate_writes(&plan))
        return jobq__error_nomem();
    rc = from ? retry_from_step(&plan, from, fence) : retry_from_beginning(&plan);
    return plan.is_out_of_memory ? jobq__error_nomem() : rc;
}
