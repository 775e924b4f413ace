/* SPDX-License-Identifier: MIT
 *
 * Decides which stored steps of a retried job are discarded, so that they run again. A step is a
 * named part of a handler whose outcome is stored among the job's attachments (key-value pairs that
 * are stored with the job). It may have an "undo", a function that compensates it. There are two
 * cases:
 *
 * - jobq__discard_undone_steps: the job was undone and then retried. The steps since its last
 *   commit (the point before which nothing is undone) run again. Those that were undone get a new
 *   idempotency key, or an external service would ignore the second call.
 * - jobq__discard_for_retry: the user retries the job from a given step, or from the beginning.
 *
 * Both only compute a list of writes, from the attachments in `undos->items`. record.h lists the
 * keys, and rules S16 and S20 in doc/reference/behaviour.md specify the behaviour.
 *
 * A "fence" is the number of a job's delivery. A failed step has that of its run in
 * `failed_in_fence`, which makes a later retry run it again. If the handler has caught the failure,
 * the field is 0, and the failure is replayed. Setting it again thus makes the step run again
 * without deleting its record.
 */
#include "orchestration/steps/discard.h"

#include "util/error.h"

typedef struct {
    const jobq__undos *undos;
    jobq__arena *arena;
    jobq__attachment_writes *out;
    bool is_out_of_memory;
} write_list;

/* Makes room for all writes: at most two per attachment, and the deletion of the undo request.
 * Returns false if out of memory. */
static bool allocate_writes(write_list *list)
{
    const size_t size = (2 * list->undos->item_count + 1) * sizeof(jobq_kv);

    *list->out = (jobq__attachment_writes){jobq__arena_alloc(list->arena, size), 0};
    return list->out->items != NULL;
}

static void add_deletion(const write_list *list, jobq_slice key)
{
    list->out->items[list->out->count++] = (jobq_kv){.key = key};
}

/* Adds a write of the step's attachment with this key type, and frees `value`. */
static void add_write(write_list *list, char key_type, const jobq__stored_step *step,
                      jobq__buf *value)
{
    jobq_kv *write = &list->out->items[list->out->count++];
    jobq__step_key key;

    jobq__step_key_make(&key, key_type, step->name, step->occurrence);
    write->key = jobq__arena_slice(list->arena, key.bytes, key.n);
    write->value = jobq__arena_slice(list->arena, value->p, value->n);
    list->is_out_of_memory |= value->failed || !write->key.p || !write->value.p;
    jobq__buf_free(value);
}

static void add_record_write(write_list *list, char key_type, const jobq__stored_step *step)
{
    jobq__buf encoded = {0};

    jobq__step_record_encode(&encoded, &step->record);
    add_write(list, key_type, step, &encoded);
}

/* Gives an undone step a new idempotency key, by storing a new "generation", which is hashed into
 * that key. Also deletes the record of the finished undo, so that the step can be undone again. */
static void renew_idempotency_key(write_list *list, const jobq__stored_step *step,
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

/* Reads the step's undo or its discarded copy, depending on `key_type`. Returns false if that is
 * missing or unreadable. */
static bool read_related_record(const jobq__undos *undos, char key_type,
                                const jobq__stored_step *step, jobq__step_record *out)
{
    const jobq_slice stored = jobq__step_attachment_find(undos->items, undos->item_count, key_type,
                                                         step->name, step->occurrence);

    return stored.p && jobq__step_record_decode(stored, out);
}

static char key_type_of(jobq_kv item)
{
    return *(const char *)item.key.p;
}

/* ---- after the job was undone ---------------------------------------------------------------- */

/* Deletes the attachment if it is a step after the last commit, or a copy that discard_step has
 * kept. A step that has started child jobs (it has a flow_id) and has no undo is kept instead,
 * because new child jobs would repeat their effects. */
static void prepare_to_run_again(write_list *list, jobq_kv item)
{
    const jobq__undos *undos = list->undos;
    jobq__stored_step step;
    jobq__step_record undo;
    const bool is_step = jobq__stored_step_read(item, JOBQ__KEY_STEP, &step);

    if (is_step && step.record.position <= undos->commit_position)
        return;
    if (is_step && step.record.flow_id &&
        !read_related_record(undos, JOBQ__KEY_UNDO, &step, &undo)) {
        step.record.failed_in_fence = undos->last_fence; /* retries even a caught failure */
        if (jobq__step_has_failed(&step.record))
            add_record_write(list, JOBQ__KEY_STEP, &step);
    } else if (key_type_of(item) == JOBQ__KEY_STEP || key_type_of(item) == JOBQ__KEY_DISCARDED) {
        add_deletion(list, item.key);
    }
}

int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out)
{
    write_list list = {.undos = undos, .arena = arena, .out = out};
    jobq__stored_step undo;

    if (!allocate_writes(&list))
        return jobq__error_nomem();
    /* If no undo has run, all steps still have their effects, and are kept. */
    for (size_t i = 0; undos->done > 0 && i < undos->item_count; i++)
        prepare_to_run_again(&list, undos->items[i]);
    for (size_t i = 0; i < undos->item_count; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_UNDO, &undo) &&
            undo.record.state == JOBQ_STEP_DONE)
            renew_idempotency_key(&list, &undo, &undo.record);
    add_deletion(&list, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY));
    return list.is_out_of_memory ? jobq__error_nomem() : 0;
}

/* ---- retries --------------------------------------------------------------------------------- */

/* Whether a retry from the step `from` must also repeat `step`. */
static bool must_repeat(const jobq__step_record *step, const jobq__step_record *from)
{
    if (step->kind == JOBQ_STEP_KIND_WAIT && step->state == JOBQ_STEP_DONE)
        return false; /* it has received a signal, which nobody would send again */
    if (step->started_at_ms < from->ended_at_ms)
        return false; /* it ran before `from`, or concurrently with it */
    if (step->started_at_ms == from->started_at_ms)
        return step->position > from->position;
    return step->started_at_ms > from->started_at_ms;
}

/* Whether the step was undone because the handler caught its failure and continued. */
static bool was_undone_alone(const jobq__undos *undos, const jobq__stored_step *step,
                             jobq__step_record *undo_out)
{
    return read_related_record(undos, JOBQ__KEY_UNDO, step, undo_out) &&
           undo_out->is_for_caught_failure && undo_out->state == JOBQ_STEP_DONE;
}

/* Whether an earlier retry has kept a copy of the step that got further than this record. */
static bool has_better_copy(const jobq__undos *undos, const jobq__stored_step *step)
{
    jobq__step_record copy;

    return read_related_record(undos, JOBQ__KEY_DISCARDED, step, &copy) &&
           jobq__step_got_further(&copy, &step->record);
}

/* Deletes the record of a step, unless it is a commit. Returns 0 or JOBQ_EINVAL.
 *
 * If undos may still have to run, a copy is kept under JOBQ__KEY_DISCARDED. The handler reaches an
 * undo by replaying the steps before it, so it needs this outcome even if the step never succeeds
 * again. */
static int discard_step(write_list *list, const jobq__stored_step *step)
{
    jobq__step_record undo;

    if (step->record.kind == JOBQ_STEP_KIND_COMMIT)
        return 0;
    if (step->record.flow_id && read_related_record(list->undos, JOBQ__KEY_UNDO, step, &undo) &&
        undo.state != JOBQ_STEP_DONE)
        return jobq__error_set(JOBQ_EINVAL,
                               "step \"%s\" has not been undone, and would push new child jobs",
                               step->name);
    if (was_undone_alone(list->undos, step, &undo))
        renew_idempotency_key(list, step, &undo);
    if (list->undos->pending > 0 && !has_better_copy(list->undos, step))
        add_record_write(list, JOBQ__KEY_DISCARDED, step);
    add_deletion(list, step->key);
    return 0;
}

/* Makes the step at which the retry starts run again. A sleep, or a step that has succeeded or was
 * undone, starts afresh. Any other keeps its record, and so its checkpoint or child jobs. */
static int repeat_step(write_list *list, jobq__stored_step step, int64_t fence)
{
    jobq__step_record undo;

    if (step.record.state == JOBQ_STEP_DONE || step.record.kind == JOBQ_STEP_KIND_SLEEP ||
        was_undone_alone(list->undos, &step, &undo))
        return discard_step(list, &step);
    if (jobq__step_has_failed(&step.record))
        step.record.failed_in_fence = fence;
    add_record_write(list, JOBQ__KEY_STEP, &step);
    return 0;
}

static bool belongs_to_undos(jobq_kv item)
{
    const char key_type = key_type_of(item);

    return key_type == JOBQ__KEY_UNDO || key_type == JOBQ__KEY_GENERATION ||
           key_type == JOBQ__KEY_DISCARDED || key_type == *JOBQ__UNDO_REQUEST_KEY;
}

int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out)
{
    write_list list = {.undos = undos, .arena = arena, .out = out};
    jobq__stored_step step;
    int rc = allocate_writes(&list) ? 0 : jobq__error_nomem();

    /* A step with an uncaught failure runs again anyway. The handler never got past it, so any
     * later steps belong to concurrent branches, and are kept. */
    if (from && from->record.state != JOBQ_STEP_DONE && from->record.failed_in_fence)
        return rc;

    for (size_t i = 0; rc == 0 && i < undos->item_count; i++) {
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_STEP, &step)) {
            if (!from || must_repeat(&step.record, &from->record))
                rc = discard_step(&list, &step);
        } else if (!from && !belongs_to_undos(undos->items[i])) {
            add_deletion(&list, undos->items[i].key);
        }
    }
    /* `from` is changed last. If the writes are interrupted, a repeated retry can still find it. */
    if (rc == 0 && from)
        rc = repeat_step(&list, *from, fence);
    return list.is_out_of_memory ? jobq__error_nomem() : rc;
}
