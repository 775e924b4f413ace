/* SPDX-License-Identifier: MIT
 *
 * Lets an operator run a job again (jobqueue/sys/rerun.h), in two ways:
 *
 * - A rerun pushes a copy of a done or dead job under a new id, optionally with other arguments.
 * - An edited retry changes the arguments of a dead or delayed job, and retries that same job.
 *
 * Both build a "draft" of the new header and body. The static functions report only the cause of an
 * error, and the public ones add the job's id.
 */
#include <jobqueue/sys/rerun.h>

#include <string.h>

#include "api/actions/rerun.h"
#include "config/settings.h"
#include "core/push/capacity.h"
#include "core/record/id.h"
#include "core/record/info.h"
#include "core/record/job_error.h"
#include "core/record/large_body.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/steps/undos.h"
#include "payload/edit.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* The header and body that will be stored. */
typedef struct {
    jobq__arena arena;
    jobq__header header;
    jobq__buf encoded_header;
    jobq_slice body;
    jobq_slice changed_names; /* of the edited arguments; empty if the body is the old one */
} job_draft;

static int refuse(const char *cause)
{
    return jobq__error_set(JOBQ_EUNSUPPORTED, "%s", cause);
}

/* Returns `rc`. If that is a refusal or an invalid edit, this puts 'cannot VERB job "ID": ' before
 * the current error's message. After a success, it clears the error. */
static int add_job_to_error(int rc, const char *verb, const jobq_info *job)
{
    struct jobq_error cause;

    if (rc == 0)
        jobq__error_clear();
    if (rc != JOBQ_EUNSUPPORTED && rc != JOBQ_EINVAL)
        return rc;
    jobq__error_save(&cause);
    return jobq__error_set(rc, "cannot %s job \"%s\": %s", verb, (const char *)job->record->id.p,
                           cause.message);
}

static int check_payload(const jobq_info *job)
{
    if (job->record->state == JOBQ_DONE && job->record->body.n == 0)
        return refuse("its payload was not kept; push it again from the application, and use "
                      "keep_done or track to keep the payloads of done jobs");
    if (jobq_info_check(job) != 0)
        return refuse("its payload cannot be decoded; push a new job");
    return 0;
}

/* ---- drafts ---------------------------------------------------------------------------------- */

/* A job keeps its unique key, because only the application can derive another. If "send:42" were
 * edited to send invoice 43, a push for invoice 42 would be dropped as its duplicate. A derived key
 * is JOB_NAME:VALUE, where the value may be a digest of any arguments (rule A13). */
static int check_unique_key(const jobq_record *job, const jobq__editor *editor)
{
    const char *key = job->unique.p;
    const size_t start = job->name.n + strlen(":");

    if (job->unique.n < start || memcmp(key, job->name.p, job->name.n) != 0 ||
        key[job->name.n] != ':')
        return 0;
    if (jobq__editor_keeps_value(editor, jobq__slice(key + start, job->unique.n - start)))
        return 0;
    return refuse("its unique key stands for the old arguments, so a later push with those would "
                  "count as a duplicate; push a new job instead");
}

/* Applies the operator's changes to the arguments, and encodes the body again as MessagePack. */
static int edit_draft(jobq_queue *queue, const jobq_record *job, job_draft *draft,
                      const jobq_edit *edit)
{
    jobq__editor editor;
    int rc = jobq__editor_open(&editor, &draft->arena, &draft->header, draft->body);

    if (rc == 0 && edit->json)
        rc = jobq__editor_apply_json(&editor, jobq__slice(edit->json, edit->json_length));
    for (size_t i = 0; i < edit->assignment_count && rc == 0; i++)
        rc = jobq__editor_assign(&editor, edit->assignments[i]);
    if (rc < 0)
        return rc;

    rc = jobq__editor_finish(&editor, &draft->body, &draft->changed_names);
    if (rc == 0 && draft->changed_names.n > 0)
        rc = check_unique_key(job, &editor);
    if (rc < 0)
        return rc;
    draft->header.format = JOBQ_FORMAT_MSGPACK;
    if (draft->body.n > (size_t)queue->conf->s.max_payload)
        return jobq__error_set(JOBQ_EINVAL, "the payload has %zu bytes, max_payload allows %lld",
                               draft->body.n, (long long)queue->conf->s.max_payload);
    /* The new arguments may be nested more deeply than a payload allows. */
    return jobq_payload_check(JOBQ_FORMAT_MSGPACK, draft->body.p, draft->body.n);
}

static int begin_draft(jobq_queue *queue, const jobq_info *job, const jobq_edit *edit,
                       job_draft *draft)
{
    const int rc = jobq__header_read(job->record->header, &draft->arena, &draft->header);

    draft->body = job->record->body;
    if (rc != 0 || !(edit->json || edit->assignment_count))
        return rc;
    return edit_draft(queue, job->record, draft, edit);
}

static int encode_header(job_draft *draft, bool is_idempotent, jobq_slice *out)
{
    const int rc = jobq__header_write_for_body(&draft->encoded_header, &draft->header, draft->body,
                                               is_idempotent);

    *out = jobq__slice(draft->encoded_header.n ? draft->encoded_header.p : NULL,
                       draft->encoded_header.n);
    return rc;
}

static void free_draft(job_draft *draft)
{
    jobq__buf_free(&draft->encoded_header);
    jobq__arena_free(&draft->arena);
}

/* ---- reruns ---------------------------------------------------------------------------------- */

const char *jobq_info_rerun_of(const jobq_info *job, size_t *n_out)
{
    const jobq_slice id = jobq__info_context(job, JOBQ__CONTEXT_RERUN_OF);

    *n_out = id.n;
    return id.p;
}

static int check_rerun(const jobq_info *job)
{
    const bool is_dead = job->record->state == JOBQ_DEAD;
    const char *remedy = is_dead ? "retry it instead" : "push it again from the application";

    if (!is_dead && job->record->state != JOBQ_DONE)
        return refuse("it has not finished; wait for it, or cancel it first");
    if (jobq_info_text(job, JOBQ_INFO_FLOW_ID, NULL))
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "it belongs to a flow or a parent job, which a copy cannot join; %s",
                               remedy);
    if (jobq__info_context(job, JOBQ__CONTEXT_NO_RERUN).p)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "its framework ties it to a chain, batch, chord, callback or unique "
                               "lock, which a copy would affect a second time; %s",
                               remedy);
    return check_payload(job);
}

int jobq_info_check_rerun(const jobq_info *job)
{
    return add_job_to_error(check_rerun(job), "rerun", job);
}

/* Replaces the context entry that the original has if it is a rerun itself. */
static int set_rerun_of(job_draft *draft, jobq_slice id)
{
    const jobq_slice key = jobq__slice_text(JOBQ__CONTEXT_RERUN_OF);
    jobq__pair *context =
        jobq__arena_alloc(&draft->arena, (draft->header.context_count + 1) * sizeof(*context));
    size_t count = 0;

    if (!context)
        return jobq__error_nomem();
    for (size_t i = 0; i < draft->header.context_count; i++)
        if (!jobq__slice_equal(draft->header.context[i].key, key))
            context[count++] = draft->header.context[i];
    context[count++] = (jobq__pair){key, id};
    draft->header.context = context;
    draft->header.context_count = count;
    return 0;
}

/* Adjusts the deadlines that have passed. `expires` is dropped. `retry_until` starts again with its
 * original length, because without it a job with unlimited tries would never give up.
 * A relative deadline counts from the push, so it starts again by itself. */
static int renew_tries_and_deadlines(jobq_queue *queue, const jobq_record *old,
                                     jobq__header *header)
{
    int64_t now_ms = 0;
    const int rc = jobq__store_now(queue->store, &now_ms);

    header->extra_tries = 0; /* those that a framework has granted to the original */
    if (!header->expires_relative && header->expires_ms <= now_ms)
        header->has_expires = header->drop_expired = false;
    if (!header->retry_until_relative && header->retry_until_ms <= now_ms) {
        const int64_t period_ms = header->retry_until_ms - old->enqueued_at_ms;

        header->retry_until_relative = true;
        header->retry_until_ms = period_ms > 0 ? period_ms : 1;
    }
    return rc;
}

static int push_copy(jobq_queue *queue, const jobq_info *job, job_draft *draft, const char *key,
                     char id[JOBQ_ID_SIZE])
{
    const jobq_record *old = job->record;
    jobq_push item = {.queue = old->queue,
                      .name = old->name,
                      .body = draft->body,
                      .unique = old->unique,
                      .version = old->version,
                      .priority = old->priority,
                      .tracked = old->tracked,
                      .fresh_id = !key,
                      .dedup_ms = key ? queue->conf->s.idempotent_for_ms : 0,
                      .group = job->group};
    int rc = encode_header(draft, /* is_idempotent */ key != NULL, &item.header);

    if (key)
        jobq__id_for_key(item.queue, old->id, key, id);
    else
        jobq__id_new_in_queue(item.queue, id);
    item.id = jobq__slice_text(id);
    /* A deferred push came first, so let it take the unique key. */
    if (rc == 0 && item.unique.p)
        rc = jobq__deferred_apply(queue->store, item.queue);
    rc = rc < 0 ? rc : jobq__store_push(queue->store, &item, 1);
    if (rc < 0 || item.result == JOBQ_PUSH_STORED || (key && item.result == JOBQ_EEXISTS))
        return jobq__count_if_failed(queue, rc);
    if (item.result == JOBQ_EFULL)
        return jobq__capacity_error(queue, item.queue, &(jobq__full_queue){0});
    if (item.result != JOBQ_PUSH_CONFLICT)
        return refuse("the store has rejected the copy");
    return jobq__error_set(JOBQ_EUNSUPPORTED,
                           "job \"%s\" has its unique key; repeat this when that job has ended",
                           item.key_owner);
}

int jobq_queue_rerun(jobq_queue *queue, const jobq_info *job, const jobq_edit *edit,
                     const char *key, char id_out[JOBQ_ID_SIZE])
{
    job_draft draft = {0};
    int rc = check_rerun(job);

    rc = rc < 0 ? rc : begin_draft(queue, job, edit, &draft);
    rc = rc < 0 ? rc : set_rerun_of(&draft, job->record->id);
    rc = rc < 0 ? rc : renew_tries_and_deadlines(queue, job->record, &draft.header);
    rc = rc < 0 ? rc : push_copy(queue, job, &draft, key, id_out);
    free_draft(&draft);
    return add_job_to_error(rc, "rerun", job);
}

/* ---- edited retries -------------------------------------------------------------------------- */

int jobq_info_editable_arguments(const jobq_info *job, jobq_omission_visitor *on_omitted,
                                 void *user_data, char **json_out)
{
    jobq__arena arena = {0};
    jobq__editor editor = {0};
    jobq__header header;
    int rc = check_payload(job);

    rc = rc < 0 ? rc : jobq__header_read(job->record->header, &arena, &header);
    rc = rc < 0 ? rc : jobq__editor_open(&editor, &arena, &header, job->record->body);
    rc = rc < 0 ? rc : jobq__editor_to_json(&editor, json_out);
    for (size_t i = 0; rc == 0 && i < editor.arguments.count; i++) {
        const jobq__entry *entry = &editor.arguments.items[i];

        if (!jobq__editor_shows(&editor, entry))
            on_omitted(user_data, entry->name, entry->is_hidden);
    }
    jobq__arena_free(&arena);
    return add_job_to_error(rc, "edit", job);
}

/* Refuses to edit a job unless it is dead, or delayed and safe to change in place. */
static int check_editable_state(const jobq_record *job, bool is_fresh)
{
    if (job->state == JOBQ_DEAD)
        return 0;
    if (job->state == JOBQ_DONE)
        return refuse("it is done; rerun it with the new arguments instead");
    if (job->state != JOBQ_DELAYED)
        return refuse("it is neither dead nor delayed; cancel it first");

    /* The store notices if the job has run since it was read, but not if a push has replaced it. */
    if (job->unique.p)
        return refuse("a push with its unique key could replace it meanwhile; cancel it first");
    /* Suppose that the jobs with the argument region=eu are paused. One that was edited to
     * region=us would stay in their lane, which only the retry of a dead job resets. */
    if (job->group.p && memchr(job->group.p, JOBQ_LANE_SEPARATOR, job->group.n))
        return refuse("a limit or pause has selected it as it is; cancel it first");
    return is_fresh ? refuse("fresh needs a dead job; cancel it first") : 0;
}

/* Refuses to edit a job whose stored steps or undos depend on the old arguments. */
static int check_steps(jobq_queue *queue, const jobq_record *job, bool is_fresh)
{
    jobq_batch batch = {0};
    jobq__stored_step step;
    jobq__undos undos; /* its `items` include the job's stored steps */
    int rc = jobq__undos_read(queue->store, job, &batch, &undos);

    if (rc == 0 && undos.pending > 0)
        rc = refuse("its pending undos need the old arguments; cancel it, which runs them, and "
                    "then repeat this");
    for (size_t i = 0; rc == 0 && !is_fresh && i < undos.item_count; i++)
        if (jobq__stored_step_read(undos.items[i], JOBQ__KEY_STEP, &step))
            rc = refuse("its stored steps ran with the old arguments; discard them with --fresh");
    jobq__batch_free(&batch);
    return rc;
}

/* Fills *out with the new header and body, and an entry for the job's history. That entry names the
 * changed arguments but omits their values, which may be personal data. */
static int encode_edit(const jobq_record *job, job_draft *draft, jobq__buf *history,
                       jobq_payload_edit *out)
{
    char message[JOBQ__HISTORY_MESSAGE_MAX];
    jobq__history_entry entry = {.outcome = jobq__slice_text("edited")};

    jobq__format(message, sizeof(message), "changed %s", (const char *)draft->changed_names.p);
    entry.message = jobq__slice_text(message);
    entry.started_at_ms = entry.ended_at_ms = jobq__clock_wall_ms();
    jobq__history_entry_write(history, &entry);
    out->history = jobq__slice(history->p, history->n);
    out->body = draft->body;
    return history->failed ? jobq__error_nomem()
                           : encode_header(draft, job->dedup_ms > 0, &out->header);
}

static bool copy_slice(jobq__arena *arena, jobq_slice *slice)
{
    if (!slice->p)
        return true;
    *slice = jobq__arena_slice(arena, slice->p, slice->n);
    return slice->p != NULL;
}

int jobq__edit_prepare(jobq_queue *queue, const jobq_info *job, const jobq_action *retry,
                       jobq__arena *arena, jobq_payload_edit *out)
{
    jobq__buf history = {0};
    job_draft draft = {0};
    int rc = check_payload(job);

    rc = rc < 0 ? rc : begin_draft(queue, job, retry->edit, &draft);
    rc = rc < 0 ? rc : check_editable_state(job->record, retry->fresh);
    if (rc == 0 && draft.changed_names.n > 0) {
        rc = check_steps(queue, job->record, retry->fresh);
        if (rc == 0)
            rc = encode_edit(job->record, &draft, &history, out);
    }
    if (rc == 0 && !(copy_slice(arena, &out->header) && copy_slice(arena, &out->body) &&
                     copy_slice(arena, &out->history)))
        rc = jobq__error_nomem();
    jobq__buf_free(&history);
    free_draft(&draft);
    return add_job_to_error(rc, "edit", job);
}
