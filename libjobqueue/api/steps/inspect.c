/* SPDX-License-Identifier: MIT
 *
 * Lists and summarizes a job's steps from outside its handler. The list also has the undos that
 * have started, and the signals that no step has consumed.
 */
#include "api/steps/inspect.h"

#include "core/queue.h"
#include "core/record/info.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/steps/deliver_signal.h"
#include "orchestration/steps/undos.h"
#include "payload/quotes.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

#include <jobqueue/sys/step_summary.h>
#include <stdlib.h>
#include <string.h>

typedef struct {
    jobq_step_info info;
    int64_t tie_breaker; /* orders the steps that began in the same millisecond */
} listed_step;

typedef struct {
    jobq_batch batch; /* the list's memory arena */
    const jobq_record *job;
    jobq__undos undos;
    listed_step *steps; /* in the order in which they began */
    size_t count;
} step_list;

typedef struct {
    jobq_step_summary summary; /* must be first: jobq_step_summary_free casts it back */
    step_list list;
    jobq_workers *workers;
} owned_summary;

/* ---- ordering -------------------------------------------------------------------------------- */

static int compare_steps(const void *left, const void *right)
{
    const listed_step *a = left, *b = right;

    if (a->info.started_at_ms != b->info.started_at_ms)
        return a->info.started_at_ms < b->info.started_at_ms ? -1 : 1;
    return (a->tie_breaker > b->tie_breaker) - (a->tie_breaker < b->tie_breaker);
}

/* Returns the number by which compare_steps orders the entries of one millisecond. It puts the
 * steps first, then the undos, then the signals:
 *
 * - A step has record->position, its place among the steps of the job.
 * - An undo has `middle` minus its step's place, because undos run in reverse order.
 * - A signal has `middle` plus its occurrence.
 *
 * The masks only keep damaged numbers from overflowing. */
static int64_t tie_breaker_of(const jobq__step_record *record, int64_t occurrence)
{
    const int64_t middle = INT64_MAX / 2;

    if (record->kind == JOBQ_STEP_KIND_SIGNAL)
        return middle + (occurrence & INT32_MAX);
    return record->kind == JOBQ_STEP_KIND_UNDO ? middle - (record->position & middle)
                                               : record->position;
}

/* ---- decoding an entry ----------------------------------------------------------------------- */

static void copy_record_to_info(const jobq__step_record *record, jobq_step_info *info)
{
    info->kind = record->kind;
    info->step = jobq__step_of_record(record);
    info->started_at_ms = record->started_at_ms;
    info->ended_at_ms = record->ended_at_ms;
    info->due_at_ms = record->due_at_ms;
    info->flow_id = record->flow_id;
    /* A waiting step that lists no signals waits for the signal with its own name. */
    if (record->kind == JOBQ_STEP_KIND_WAIT)
        info->signals = record->signals ? record->signals : info->name;
}

/* Decodes an attachment into *out. Returns false if it is not a step, a started undo or an unused
 * signal. An unreadable record is listed as a failure, so that the others can still be
 * inspected. */
static bool decode_entry(jobq_kv item, int64_t now_ms, listed_step *out)
{
    jobq_step_info *info = &out->info;
    const char key_kind = jobq__step_key_parse(item.key, &info->name, &info->occurrence);
    const bool is_signal = key_kind == JOBQ__KEY_SIGNAL;
    jobq__step_record record;

    if (!is_signal && key_kind != JOBQ__KEY_STEP && key_kind != JOBQ__KEY_UNDO)
        return false;
    if (is_signal && jobq__signal_is_used(item.value))
        return false;
    if (!jobq__step_record_decode(item.value, &record))
        record =
            (jobq__step_record){.kind = is_signal ? JOBQ_STEP_KIND_SIGNAL : JOBQ_STEP_KIND_FUNCTION,
                                .state = JOBQ_STEP_FAILED,
                                .error_class = "unreadable",
                                .error_message = "the record " JOBQ__IS_UNREADABLE};
    if (record.kind == JOBQ_STEP_KIND_UNDO && record.started_at_ms == 0)
        return false;
    /* The end of a sleep is never stored, because it follows from the due time. */
    if (record.kind == JOBQ_STEP_KIND_SLEEP && now_ms >= record.due_at_ms) {
        record.state = JOBQ_STEP_DONE;
        record.ended_at_ms = record.due_at_ms;
    }
    copy_record_to_info(&record, info);
    out->tie_breaker = tie_breaker_of(&record, info->occurrence);
    return true;
}

/* Returns the value of the step's attachment of that kind, or a NULL slice. list->undos.items has
 * all of the job's attachments, and not just the undos. */
static jobq_slice find_attachment(const step_list *list, char key_kind, const jobq_step_info *info)
{
    return jobq__step_attachment_find(list->undos.items, list->undos.item_count, key_kind,
                                      info->name, info->occurrence);
}

static bool has_pending_undo(const step_list *list, const jobq_step_info *info)
{
    const jobq_record *job = list->job;
    const jobq_slice undo = find_attachment(list, JOBQ__KEY_UNDO, info);
    jobq__step_record record;

    if (job->state == JOBQ_DONE || !undo.p)
        return false;
    return jobq__step_record_decode(undo, &record) && jobq__undo_is_pending(&list->undos, &record);
}

static bool is_undone(const step_list *list, const jobq_step_info *info)
{
    const jobq_slice undo = find_attachment(list, JOBQ__KEY_UNDO, info);
    jobq__step_record record;

    return (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_CALL) && undo.p &&
           jobq__step_record_decode(undo, &record) && record.state == JOBQ_STEP_DONE;
}

static void set_idempotency_key(const step_list *list, jobq_step_info *info)
{
    const jobq_record *job = list->job;
    const jobq_slice generation = find_attachment(list, JOBQ__KEY_GENERATION, info);

    jobq__step_idempotency_key(job->id.p, job->enqueued_at_ms, info->name, info->occurrence,
                               generation, info->key);
}

/* Fills in the fields of `info` that come from other attachments than the step's record. */
static void add_undo_and_key(const step_list *list, jobq_step_info *info)
{
    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_CALL)
        info->has_pending_undo = has_pending_undo(list, info);
    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_UNDO)
        set_idempotency_key(list, info);
}

/* ---- reading the list ------------------------------------------------------------------------ */

static int read_job_and_attachments(jobq_queue *queue, const char *id, jobq_batch *job_out,
                                    jobq_attachments *attachments_out)
{
    const jobq_slice all_queues = jobq__slice(NULL, 0);
    /* A deferred signal must be listed right after its commit. */
    int rc = jobq__deferred_apply(queue->store, all_queues);

    if (rc >= 0)
        rc = jobq__read_job_with_attachments(queue->store, id, job_out, attachments_out);
    return jobq__count_if_failed(queue, rc);
}

/* Fills the list from the attachments of list->job. Returns 0 or JOBQ_ENOMEM. */
static int decode_list(step_list *list, const jobq_attachments *stored)
{
    list->undos = jobq__undos_of(stored->items, stored->item_count);
    if (stored->item_count == 0)
        return 0;

    list->steps = jobq_batch_alloc(&list->batch, stored->item_count * sizeof(*list->steps));
    if (!list->steps)
        return jobq__error_nomem();
    for (size_t i = 0; i < stored->item_count; i++) {
        listed_step *entry = &list->steps[list->count];

        if (!decode_entry(stored->items[i], stored->now_ms, entry))
            continue;
        add_undo_and_key(list, &entry->info);
        list->count++;
    }
    qsort(list->steps, list->count, sizeof(*list->steps), compare_steps);
    return 0;
}

/* Reads the job `id` and its stored steps. Returns 0, JOBQ_ENOTFOUND or a store error. The caller
 * frees list->batch in every case. */
static int read_list(jobq_queue *queue, const char *id, step_list *list)
{
    jobq_attachments stored = {0};
    int rc;

    jobq__error_clear();
    *list = (step_list){0};
    if (!queue || !id) {
        jobq__error_set(JOBQ_EINVAL, "queue and id must not be NULL");
        return JOBQ_EINVAL;
    }

    rc = read_job_and_attachments(queue, id, &list->batch, &stored);
    list->job = list->batch.first;
    return rc < 0 ? rc : decode_list(list, &stored);
}

int jobq_queue_steps(jobq_queue *queue, const char *id,
                     void (*visit)(const jobq_step_info *info, void *user_data), void *user_data)
{
    step_list list;
    int rc;

    if (!visit)
        return jobq__error_set(JOBQ_EINVAL, "visit must not be NULL");
    rc = read_list(queue, id, &list);
    for (size_t i = 0; i < list.count; i++)
        visit(&list.steps[i].info, user_data);
    jobq__batch_free(&list.batch);
    return rc;
}

/* Whether the job has stored a step (JOBQ__KEY_STEP) or an undo (JOBQ__KEY_UNDO) for `info`. */
static bool has_record(const step_list *list, char key_kind, const jobq_step_info *info)
{
    return find_attachment(list, key_kind, info).p != NULL;
}

/* Returns "charge" for the first step of that name and "charge #2" for the second, or NULL if out
 * of memory. */
static const char *make_title(step_list *list, const char *name, int64_t occurrence)
{
    char title[JOBQ__STEP_NAME_MAX + 24]; /* with room for a suffix, as in "charge #2" */

    if (occurrence == 0)
        return name;
    jobq__format(title, sizeof(title), "%s #%llu", name, (unsigned long long)occurrence + 1);
    return jobq__arena_slice(&list->batch.arena, title, strlen(title) + 1).p;
}

/* ---- summarizing the undos ------------------------------------------------------------------- */

/* For a job whose steps "reserve" and "charge" both have an undo, list->undos changes as follows:
 *
 *                                        is_requested  pending  done  undo state
 *     no step has begun                  no            0        0     NONE
 *     both steps have run                no            2        0     PENDING
 *     the job gives up or is cancelled   yes           2        0     UNDOING
 *     it is dead, with both undone       yes           0        2     UNDONE
 *     or: it is dead, with one undone    yes           1        1     FAILED
 */

static jobq_undo_state undo_state_of_dead_job(const jobq__undos *undos)
{
    if (undos->has_unfinished_undo)
        return JOBQ_UNDO_STATE_FAILED;
    if (undos->pending > 0)
        return undos->is_requested ? JOBQ_UNDO_STATE_FAILED : JOBQ_UNDO_STATE_PENDING;
    return undos->is_requested && undos->done > 0 ? JOBQ_UNDO_STATE_UNDONE : JOBQ_UNDO_STATE_NONE;
}

/* Returns the number of the last run before an operator retried the job, or 0. Such a retry resets
 * `deliveries` but not `fence`. A job in run 7 with 2 deliveries was thus retried after run 5. */
static int64_t last_run_before_retry(const jobq_record *job)
{
    return job->fence - job->counters.deliveries;
}

jobq_undo_state jobq__undo_state_of(const jobq_record *job, const jobq__undos *undos)
{
    if (job->state == JOBQ_DONE)
        return JOBQ_UNDO_STATE_NONE;
    if (job->state == JOBQ_DEAD)
        return undo_state_of_dead_job(undos);
    if (!undos->is_requested)
        return undos->pending > 0 ? JOBQ_UNDO_STATE_PENDING : JOBQ_UNDO_STATE_NONE;
    if (jobq__undo_request_applies(undos, last_run_before_retry(job)))
        return JOBQ_UNDO_STATE_UNDOING;
    /* The job was undone completely and then retried. The old request no longer applies. */
    return JOBQ_UNDO_STATE_NONE;
}

static int compare_newest_first(const void *left, const void *right)
{
    const jobq__stored_step *a = left, *b = right;

    return (a->record.position < b->record.position) - (a->record.position > b->record.position);
}

/* Sets the number of pending undos and the titles of the newest ones. It reads the undos' own
 * records instead of the listed steps, because an undo stays pending when a retry discards its
 * step. */
static int add_pending_undos(jobq_step_summary *summary, step_list *list)
{
    const jobq__undos *undos = &list->undos;
    /* The extra element lets the loop decode a record before it knows whether to keep it. */
    jobq__stored_step *pending =
        jobq_batch_alloc(&list->batch, (undos->pending + 1) * sizeof(*pending));
    size_t count = 0;

    if (!pending)
        return jobq__error_nomem();
    for (size_t i = 0; i < undos->item_count; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_UNDO, &pending[count]) &&
            jobq__undo_is_pending(undos, &pending[count].record))
            count++;
    qsort(pending, count, sizeof(*pending), compare_newest_first);
    for (size_t i = 0; i < count && i < JOBQ_MAX_PENDING_TITLES; i++) {
        summary->pending_titles[i] = make_title(list, pending[i].name, pending[i].occurrence);
        if (!summary->pending_titles[i])
            return jobq__error_nomem();
    }
    summary->pending_undos = undos->pending;
    return 0;
}

/* Marks the steps from which a dead job can be retried, going backwards from the last one.
 *
 * A retry from a step discards all later steps, and the step itself if it has succeeded. A step
 * that has both child jobs and an undo must not be discarded, because it would push the children a
 * second time. If the steps are A, B and C, and B is such a step, a retry is offered:
 *
 *     from C                                always
 *     from B                                unless B has succeeded
 *     from A, or the beginning ("fresh")    never */
static void add_allowed_retries(jobq_step_summary *summary, const step_list *list)
{
    for (size_t i = summary->count; i-- > 0;) {
        const jobq_step_info *info = &summary->steps[i].info;
        const bool has_children = info->flow_id != NULL;

        if (has_children && has_record(list, JOBQ__KEY_UNDO, info)) {
            summary->steps[i].can_retry_from = info->step.state != JOBQ_STEP_DONE;
            return;
        }
        summary->steps[i].can_retry_from = info->kind != JOBQ_STEP_KIND_SIGNAL; /* not a step */
    }
    summary->can_retry_fresh = true;
}

/* Sets how far the job's rollback has got, which undos may still have to run, and from which steps
 * an operator may retry the job. The caller must have filled summary->steps. Returns 0 or
 * JOBQ_ENOMEM. */
static int add_undos(jobq_step_summary *summary, step_list *list)
{
    const jobq_record *job = list->job;

    summary->undo_state = jobq__undo_state_of(job, &list->undos);
    summary->final_steps = list->undos.commit_position + 1;
    if (summary->undo_state != JOBQ_UNDO_STATE_NONE) {
        const int rc = add_pending_undos(summary, list);

        if (rc < 0)
            return rc;
    }
    /* There is no choice of step once a rollback has begun: a retry continues a failed rollback,
     * and repeats the undone steps after a complete one. */
    if (job->state == JOBQ_DEAD && (summary->undo_state == JOBQ_UNDO_STATE_NONE ||
                                    summary->undo_state == JOBQ_UNDO_STATE_PENDING))
        add_allowed_retries(summary, list);
    return 0;
}

/* ---- summarizing the steps ------------------------------------------------------------------- */

/* Works out what each of a job's steps is doing now, for the console and the dashboard.
 *
 * A step's stored record is not enough: it stays as it is when the job dies or is undone, and a
 * running step may have none. The summary therefore combines the records with the state of the job
 * and with its worker's last heartbeat. */

static bool is_unused_signal(const jobq_step_info *info)
{
    return info->kind == JOBQ_STEP_KIND_SIGNAL;
}

static jobq_running_step find_step_in_heartbeat(const jobq_workers *workers, const jobq_record *job)
{
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const jobq_worker_info *worker = jobq_workers_get(workers, i);

        for (size_t k = 0; k < worker->job_count; k++)
            if (jobq__slice_equal(job->id, jobq__slice_text(worker->jobs[k].id)) &&
                jobq__slice_equal(job->reserved_by, jobq__slice_text(worker->id)))
                return worker->jobs[k].step;
    }
    return (jobq_running_step){0};
}

/* Adds the running step that the worker's last heartbeat names, unless it has been stored since. */
static void add_step_from_heartbeat(owned_summary *owned)
{
    const jobq_running_step step = find_step_in_heartbeat(owned->workers, owned->list.job);
    jobq_step_info info = {.name = step.name,
                           .occurrence = step.occurrence,
                           .kind = JOBQ_STEP_KIND_FUNCTION,
                           .step.state = JOBQ_STEP_RUNNING,
                           .started_at_ms = step.started_at_ms};

    if (!step.name || strlen(step.name) > JOBQ__STEP_NAME_MAX ||
        has_record(&owned->list, JOBQ__KEY_STEP, &info))
        return;
    add_undo_and_key(&owned->list, &info);
    owned->summary.steps[owned->summary.count++].info = info;
}

/* For a step without an outcome: whether the job is in it now or will return to it. */
static bool is_current(const step_list *list, const jobq_step_info *info)
{
    const jobq_record *job = list->job;

    if (job->state == JOBQ_DEAD || job->state == JOBQ_DONE)
        return false;
    if (!list->undos.is_requested || info->kind == JOBQ_STEP_KIND_UNDO)
        return true;
    /* The job is being undone, so later runs do not continue an ordinary step. But if it was
     * cancelled in the current run (number `fence`), that run may still be in the step. */
    return job->state == JOBQ_RESERVED && job->fence == list->undos.request.fence;
}

static const char *status_of(const step_list *list, const jobq_step_info *info)
{
    const bool is_reserved = list->job->state == JOBQ_RESERVED;
    const bool has_outcome =
        info->step.state != JOBQ_STEP_RUNNING && info->step.state != JOBQ_STEP_SUSPENDED;
    const bool runs_code =
        info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_UNDO;

    if (is_unused_signal(info))
        return "unused";
    if (has_outcome)
        return jobq_step_state_name(info->step.state);
    if (!is_current(list, info))
        return "unfinished";
    if (!runs_code)
        return "waiting"; /* for a time, a signal or child jobs */
    if (info->due_at_ms > 0)
        return "retrying";
    return is_reserved ? "running" : "unfinished";
}

/* Returns when a step last started or ended, or 0. */
static int64_t last_activity_ms(const jobq_step_summary *summary)
{
    int64_t last_ms = 0;

    for (size_t i = 0; i < summary->count; i++) {
        const jobq_step_info *info = &summary->steps[i].info;
        const int64_t at_ms = info->ended_at_ms ? info->ended_at_ms : info->started_at_ms;

        if (!is_unused_signal(info) && at_ms > last_ms)
            last_ms = at_ms;
    }
    return last_ms;
}

/* Sets each step's title and status, and the summary's running and waiting steps. */
static int describe_steps(jobq_step_summary *summary, step_list *list)
{
    for (jobq_step_entry *step = summary->steps; step < summary->steps + summary->count; step++) {
        const jobq_step_info *info = &step->info;

        step->title = make_title(list, info->name, info->occurrence);
        if (!step->title)
            return jobq__error_nomem();
        step->status = status_of(list, info);
        if (strcmp(step->status, "running") == 0)
            summary->running = step;
        /* The last waiting step wins. An earlier one may have been removed from the handler's code,
         * which leaves its record unfinished. */
        if (strcmp(step->status, "waiting") == 0)
            summary->waiting = step;
        /* A job that is ready or running may be about to leave the wait, without another fence. */
        step->can_answer = summary->waiting == step && info->kind == JOBQ_STEP_KIND_WAIT &&
                           list->job->state == JOBQ_DELAYED;
        step->is_undone = is_undone(list, info);
    }
    if (list->job->state == JOBQ_RESERVED)
        summary->running_since_ms =
            summary->running ? summary->running->info.started_at_ms : last_activity_ms(summary);
    return 0;
}

/* A summary is for operators, who must not see the payload's hidden values in a step's value. */
static void hide_quoted_values(jobq_step_summary *summary, step_list *list)
{
    jobq__header header;
    jobq__hidden_texts hidden;

    if (summary->count == 0 ||
        jobq__header_read(list->job->header, &list->batch.arena, &header) < 0)
        return;
    hidden = jobq__hidden_texts_of(&header, list->job->body, &list->batch.arena);
    for (size_t i = 0; i < summary->count; i++) {
        jobq_step_value *value = &summary->steps[i].info.step.value;
        const jobq_slice visible =
            jobq__value_hide_quotes(&hidden, (jobq_slice){value->body, value->n}, &value->format);

        value->body = visible.p;
        value->n = visible.n;
    }
}

static int summarize(jobq_queue *queue, owned_summary *owned)
{
    jobq_step_summary *summary = &owned->summary;
    step_list *list = &owned->list;
    const jobq_record *job = list->job;
    int rc;

    if (job->state == JOBQ_RESERVED) {
        rc = jobq_queue_workers(queue, &owned->workers);
        if (rc < 0)
            return rc;
    }

    /* The extra element is for the step from the heartbeat. */
    summary->steps = jobq_batch_alloc(&list->batch, (list->count + 1) * sizeof(*summary->steps));
    if (!summary->steps)
        return jobq__error_nomem();
    for (size_t i = 0; i < list->count; i++)
        summary->steps[summary->count++].info = list->steps[i].info;
    summary->fence = job->fence;
    summary->has_ended = job->state == JOBQ_DONE || job->state == JOBQ_DEAD;
    hide_quoted_values(summary, list);
    add_step_from_heartbeat(owned);
    rc = add_undos(summary, list);
    if (rc < 0)
        return rc;
    return describe_steps(summary, list);
}

int jobq_queue_step_summary(jobq_queue *queue, const char *id, jobq_step_summary **summary_out)
{
    owned_summary *owned = jobq__zalloc(sizeof(*owned));
    int rc;

    if (!owned)
        return jobq__error_nomem();
    rc = read_list(queue, id, &owned->list);
    if (rc >= 0)
        rc = summarize(queue, owned);
    if (rc < 0) {
        jobq_step_summary_free(&owned->summary);
        return rc;
    }
    *summary_out = &owned->summary;
    return 0;
}

void jobq_step_summary_free(jobq_step_summary *summary)
{
    owned_summary *owned = (owned_summary *)summary;

    if (!owned)
        return;
    jobq_workers_free(owned->workers);
    jobq__batch_free(&owned->list.batch);
    jobq__free(owned);
}

bool jobq__signal_is_listed(const char *names, const char *name)
{
    const size_t n = strlen(name);

    for (;;) {
        if (strncmp(names, name, n) == 0 && (!names[n] || strncmp(names + n, ", ", 2) == 0))
            return true;
        names = strstr(names, ", ");
        if (!names)
            return false;
        names += strlen(", ");
    }
}

int jobq__visit_waiting_steps(jobq_queue *queue, const jobq_record *job,
                              void (*visit)(const jobq_step_info *info, void *user_data),
                              void *user_data)
{
    step_list list = {.job = job};
    jobq_attachments stored = {
        .queue = job->queue, .id = job->id, .read = true, .out = &list.batch};
    int rc = jobq__count_if_failed(queue, jobq__store_attachments(queue->store, &stored));

    if (rc >= 0)
        rc = decode_list(&list, &stored);
    for (size_t i = 0; i < list.count; i++)
        if (strcmp(status_of(&list, &list.steps[i].info), "waiting") == 0)
            visit(&list.steps[i].info, user_data);
    jobq__batch_free(&list.batch);
    return rc;
}

int jobq_queue_dead_undo_state(jobq_queue *queue, const jobq_info *job, jobq_undo_state *state_out)
{
    jobq_batch batch = {0};
    jobq__undos undos = {0};
    int rc = 0;

    if (job->record->state == JOBQ_DEAD)
        rc = jobq__undos_read(queue->store, job->record, &batch, &undos);
    if (rc == 0)
        *state_out = undo_state_of_dead_job(&undos);
    jobq__batch_free(&batch);
    return rc;
}

int jobq_queue_has_left_undos(jobq_queue *queue, const jobq_info *job)
{
    jobq_undo_state state = JOBQ_UNDO_STATE_NONE;
    const int rc = jobq_queue_dead_undo_state(queue, job, &state);

    return rc < 0 ? rc : state == JOBQ_UNDO_STATE_PENDING || state == JOBQ_UNDO_STATE_FAILED;
}
