/* SPDX-License-Identifier: MIT
 *
 * Applies a jobq_kv_commit in one transaction.
 */
#include "driver/sqlite/queue_state.h"
#include "driver/sqlite/sql/queries/kv.sql.inc"

/* A successor that has acquired its unique key stays delayed until the next maintenance, although
 * it is due. Only blocked jobs can be admitted, so a later job would overtake it. */
static int end_elapsed_delays(sqlite_store *store, int64_t now_ms)
{
    jobq_maintenance params = {.now_ms = now_ms, .limit = JOBQ_KV_MAX_ITEMS};
    int64_t due_ms;
    const int rc = jobq__sqlite_next_due(store, /* include_leases */ false, /* except_worker */ 0,
                                         now_ms, &due_ms);

    if (rc < 0 || due_ms == 0 || due_ms > now_ms)
        return rc;
    return jobq__sqlite_promote_due_jobs(store, &params);
}

/* Returns JOBQ_EFULL if must_fit is violated, so that the transaction is rolled back. */
static int push_jobs(sqlite_store *store, jobq_kv_commit *commit)
{
    int rc = jobq__sqlite_push_all(store, commit->pushes, commit->push_count, commit->now_ms);

    for (size_t i = 0; i < commit->push_count && rc == 0; i++)
        if (commit->must_fit && commit->pushes[i].result == JOBQ_EFULL) {
            commit->result = JOBQ_EFULL;
            return JOBQ_EFULL;
        }
    return rc;
}

static int apply_changes(sqlite_store *store, int64_t queue_id, jobq_kv_commit *commit)
{
    int rc = push_jobs(store, commit);

    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const jobq_kv *write = &commit->writes[i];

        rc = jobq__sqlite_execute(store, write->value.p ? SQL_SET_KEY : SQL_DELETE_KEY,
                                  ARGS(INTEGER(queue_id), BLOB(write->key), BLOB(write->value)));
    }
    rc = rc ? rc : jobq__sqlite_update_journal(store, queue_id, commit);

    for (size_t i = 0; i < commit->move_count && rc == 0; i++)
        rc = jobq__sqlite_move_to_lane(store, queue_id, &commit->moves[i]);
    for (size_t i = 0; i < commit->admission_count && rc == 0; i++)
        rc = jobq__sqlite_admit(store, queue_id, &commit->admissions[i], commit->now_ms);
    return rc;
}

static int release_claim(sqlite_store *store, int64_t queue_id, jobq_kv_commit *commit)
{
    sqlite_queue_state after = {0};
    int rc = jobq__sqlite_execute(
        store, SQL_RELEASE_CLAIM,
        ARGS(INTEGER(queue_id), INTEGER(commit->wake_at_ms), INTEGER(commit->flags)));

    rc = rc ? rc
            : jobq__sqlite_read_queue_state(store, commit->queue, /* create */ false,
                                            commit->now_ms, &after);
    commit->status = after.status;
    return rc;
}

/* The claim also counts as lost if commit->expected has changed. For example, the caller saw that a
 * batch's id was free, but an application has since used it in its own transaction, which needs no
 * claim. */
static int apply_unless_claim_lost(sqlite_store *store, jobq_kv_commit *commit)
{
    sqlite_queue_state queue;
    int64_t expected_key_changed = 0;
    int rc;

    commit->now_ms = jobq__sqlite_clock_ms(store);
    /* Taking a claim has created the queue's row. A commit without one may be the queue's first
     * use. */
    rc = jobq__sqlite_read_queue_state(store, commit->queue, /* create */ !commit->claim,
                                       commit->now_ms, &queue);
    if (rc == 0 && commit->expected.key.p)
        rc = jobq__sqlite_select_integer(
            store, SQL_KEY_HAS_CHANGED,
            ARGS(INTEGER(queue.id), BLOB(commit->expected.key), BLOB(commit->expected.value)),
            &expected_key_changed);
    if (rc < 0)
        return rc;
    if (expected_key_changed || (commit->claim && commit->claim != queue.claim)) {
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
        return 0;
    }

    if (commit->admission_count > 0)
        rc = end_elapsed_delays(store, commit->now_ms);
    if (rc == 0)
        rc = apply_changes(store, queue.id, commit);
    if (rc == 0 && commit->claim)
        rc = release_claim(store, queue.id, commit);
    return rc;
}

/* Whether the commit does more than release the claim. Only then is it worth a sync to disk. */
static bool has_changes(const jobq_kv_commit *commit)
{
    const size_t journal_changes =
        commit->entry_count + commit->arrival_count + commit->message_count;
    const size_t job_changes = commit->push_count + commit->move_count + commit->admission_count;

    return commit->write_count + journal_changes + job_changes > 0;
}

/* A nearly full disk rejects new work. It must accept the commits that only advance stored work,
 * such as admitting a blocked job, or the queue could never drain. */
static bool adds_new_work(const jobq_kv_commit *commit)
{
    if (commit->helps_to_drain)
        return false;
    if (commit->must_fit) /* only new jobs have to fit into the queue */
        return true;
    return commit->claim == 0; /* not a round */
}

int jobq__sqlite_kv_commit(void *store, jobq_kv_commit *commit)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    commit->result = 0;
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ has_changes(commit));
    rc = rc ? rc : apply_unless_claim_lost(store, commit);
    if (rc == 0 && adds_new_work(commit))
        rc = jobq__sqlite_require_disk_space(store);
    rc = jobq__sqlite_end_transaction(store, rc);
    /* A full queue (see push_jobs) is reported in commit->result, and not as an error. */
    return jobq__sqlite_leave(store, commit->result == JOBQ_EFULL ? 0 : rc);
}
