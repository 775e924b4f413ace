/* SPDX-License-Identifier: MIT
 *
 * Decides which attachments are deleted when the steps of a job run again (rules S16 and S20).
 */
#include "orchestration/steps/discard.h"

#include "util/error.h"

typedef struct {
    const jobq__undos *undos;
    jobq__arena *arena;
    jobq__attachment_writes *out;
    bool is_out_of_memory;
} write_list;

/* No attachment needs more than two writes. */
static bool allocate(write_list *list)
{
    const size_t size = (2 * list->undos->item_count + 1) * sizeof(jobq_kv);

    *list->out = (jobq__attachment_writes){jobq__arena_alloc(list->arena, size), 0};
    return list->out->items != NULL;
}

static void add_deletion(const write_list *list, jobq_slice key)
{
    list->out->items[list->out->count++] = (jobq_kv){.key = key};
}

/* Adds a write of the step's attachment with this letter, and frees `value`. */
static void add_write(write_list *list, char letter, const jobq__stored_step *step,
                      jobq__buf *value)
{
    jobq_kv *write = &list->out->items[list->out->count++];
    jobq__step_key key;

    jobq__step_key_make(&key, letter, step->name, step->occurrence);
    write->key = jobq__arena_slice(list->arena, key.bytes, key.n);
    write->value = jobq__arena_slice(list->arena, value->p, value->n);
    list->is_out_of_memory |= value->failed || !write->key.p || !write->value.p;
    jobq__buf_free(value);
}

static void add_record(write_list *list, char letter, const jobq__stored_step *step)
{
    jobq__buf encoded = {0};

    jobq__step_record_encode(&encoded, &step->record);
    add_write(list, letter, step, &encoded);
}

/* Gives an undone step a new idempotency key, and lets it have a pending undo again. */
static void renew_key(write_list *list, const jobq__stored_step *step,
                      const jobq__step_record *undo)
{
    jobq__buf generation = {0};
    jobq__step_key key;
    jobq_slice copy;

    jobq__encode_int(&generation, undo->done_in_fence);
    add_write(list, JOBQ__KEY_GENERATION, step, &generation);
    jobq__step_key_make(&key, JOBQ__KEY_UNDO, step->name, step->occurrence);
    copy = jobq__arena_slice(list->arena, key.bytes, key.n);
    list->is_out_of_memory |= !copy.p;
    add_deletion(list, copy);
}

static bool read_other_record(const jobq__undos *undos, char letter, const jobq__stored_step *step,
                              jobq__step_record *out)
{
    const jobq_slice stored = jobq__step_attachment_find(undos->items, undos->item_count, letter,
                                                         step->name, step->occurrence);

    return stored.p && jobq__step_record_decode(stored, out);
}

static char letter_of(jobq_kv item)
{
    return *(const char *)item.key.p;
}

/* ---- beginning again ------------------------------------------------------------------------- */

/* New child jobs would have new keys, so a call that nothing has undone continues its old ones. */
static void prepare_to_run_again(write_list *list, jobq_kv item)
{
    const jobq__undos *undos = list->undos;
    jobq__stored_step step;
    jobq__step_record undo;
    const bool is_step = jobq__stored_step_read(item, JOBQ__KEY_STEP, &step);

    if (is_step && step.record.position <= undos->commit_position)
        return;
    if (is_step && step.record.flow_id && !read_other_record(undos, JOBQ__KEY_UNDO, &step, &undo)) {
        step.record.failed_in_fence = undos->last_fence; /* reopens even a caught failure */
        if (jobq__step_has_failed(&step.record))
            add_record(list, JOBQ__KEY_STEP, &step);
    } else if (letter_of(item) == JOBQ__KEY_STEP || letter_of(item) == JOBQ__KEY_DISCARDED) {
        add_deletion(list, item.key);
    }
}

int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out)
{
    write_list list = {undos, arena, out, false};
    jobq__stored_step undo;

    if (!allocate(&list))
        return jobq__error_nomem();
    for (size_t i = 0; undos->done > 0 && i < undos->item_count; i++)
        prepare_to_run_again(&list, undos->items[i]);
    for (size_t i = 0; i < undos->item_count; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_UNDO, &undo) &&
            undo.record.state == JOBQ_STEP_DONE)
            renew_key(&list, &undo, &undo.record);
    add_deletion(&list, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY));
    return list.is_out_of_memory ? jobq__error_nomem() : 0;
}

/* ---- retries --------------------------------------------------------------------------------- */

/* A step that was concurrent with `from` stays, and so does a signal, which nobody sends again. */
static bool follows(const jobq__step_record *step, const jobq__step_record *from)
{
    return step->started_at_ms >= from->ended_at_ms &&
           (step->started_at_ms == from->started_at_ms
                ? step->position > from->position
                : step->started_at_ms > from->started_at_ms) &&
           !(step->kind == JOBQ_STEP_KIND_WAIT && step->state == JOBQ_STEP_DONE);
}

static bool was_undone_alone(const jobq__undos *undos, const jobq__stored_step *step,
                             jobq__step_record *undo_out)
{
    return read_other_record(undos, JOBQ__KEY_UNDO, step, undo_out) &&
           undo_out->is_for_caught_failure && undo_out->state == JOBQ_STEP_DONE;
}

/* While undos are pending, a replay must be able to reach them even if the step does not succeed
 * again, so its record is kept under another key. */
static int discard_step(write_list *list, const jobq__stored_step *step)
{
    jobq__step_record other;

    if (step->record.kind == JOBQ_STEP_KIND_COMMIT)
        return 0;
    if (step->record.flow_id && read_other_record(list->undos, JOBQ__KEY_UNDO, step, &other) &&
        other.state != JOBQ_STEP_DONE)
        return jobq__error_set(JOBQ_EINVAL,
                               "step \"%s\" has not been undone, and would push new child jobs",
                               step->name);
    if (was_undone_alone(list->undos, step, &other))
        renew_key(list, step, &other);
    if (list->undos->pending > 0 &&
        !(read_other_record(list->undos, JOBQ__KEY_DISCARDED, step, &other) &&
          jobq__step_got_further(&other, &step->record)))
        add_record(list, JOBQ__KEY_DISCARDED, step);
    add_deletion(list, step->key);
    return 0;
}

/* A step that has neither succeeded nor been undone keeps its checkpoint or child jobs. */
static int repeat_step(write_list *list, jobq__stored_step step, int64_t fence)
{
    jobq__step_record undo;

    if (step.record.state == JOBQ_STEP_DONE || step.record.kind == JOBQ_STEP_KIND_SLEEP ||
        was_undone_alone(list->undos, &step, &undo))
        return discard_step(list, &step);
    if (jobq__step_has_failed(&step.record))
        step.record.failed_in_fence = fence;
    add_record(list, JOBQ__KEY_STEP, &step);
    return 0;
}

static bool belongs_to_undos(jobq_kv item)
{
    const char letter = letter_of(item);

    return letter == JOBQ__KEY_UNDO || letter == JOBQ__KEY_GENERATION ||
           letter == JOBQ__KEY_DISCARDED || letter == *JOBQ__UNDO_REQUEST_KEY;
}

int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out)
{
    write_list list = {undos, arena, out, false};
    jobq__stored_step step;
    int rc = allocate(&list) ? 0 : jobq__error_nomem();

    /* Nothing has caught this failure, so the later steps are those of other branches. */
    if (from && from->record.state != JOBQ_STEP_DONE && from->record.failed_in_fence)
        return rc;
    for (size_t i = 0; rc == 0 && i < undos->item_count; i++) {
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_STEP, &step))
            rc = !from || follows(&step.record, &from->record) ? discard_step(&list, &step) : 0;
        else if (!from && !belongs_to_undos(undos->items[i]))
            add_deletion(&list, undos->items[i].key);
    }
    if (rc == 0 && from) /* it comes last, so that the retry can be repeated after an error */
        rc = repeat_step(&list, *from, fence);
    return list.is_out_of_memory ? jobq__error_nomem() : rc;
}
