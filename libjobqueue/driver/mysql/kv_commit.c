/* SPDX-License-Identifier: MIT
 *
 * A commit releases the claim first, because that fails if another process has taken over, and its
 * row lock makes the next round wait for the commit.
 *
 * All rows are locked by their primary key. A commit therefore never waits for the jobs and journal
 * entries that an open transaction of the application has inserted.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/kv.sql.inc"

/* ---- keys and messages ----------------------------------------------------------------------- */

/* Fails if the value is too large to send. The server would just close the connection, without
 * saying which value it was. */
static int check_size(const mysql_store *store, const char *what, jobq_slice value)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    if ((int64_t)value.n <= max_bytes)
        return 0;
    return jobq__error_set_driver(JOBQ_ELIMIT, 0, "mysql", 0,
                                  "mysql: a %s for the coordinator has %zu bytes, but the server "
                                  "accepts at most %lld (max_allowed_packet is %lld)",
                                  what, value.n, (long long)max_bytes,
                                  (long long)store->max_packet);
}

static int set_keys(mysql_store *store, const jobq_kv_commit *commit)
{
    enum { QUEUE, NAME, VALUE, ROW_SIZE };
    mysql_arg *args =
        jobq_batch_alloc(&store->scratch, commit->write_count * ROW_SIZE * sizeof(*args));
    size_t count = 0;
    int rc = 0;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const jobq_kv *write = &commit->writes[i];
        mysql_arg *row = args + count * ROW_SIZE;

        rc = check_size(store, "value", write->value);
        if (!write->value.p)
            continue;
        row[QUEUE] = bytes_arg(commit->queue);
        row[NAME] = bytes_arg(write->key);
        row[VALUE] = bytes_arg(write->value);
        count++;
    }
    return rc ? rc : jobq__mysql_insert_rows(store, SQL_KEYS_SET, args, ROW_SIZE, count);
}

static int delete_keys(mysql_store *store, const jobq_kv_commit *commit)
{
    jobq_slice names[MYSQL_KEYS_PER_QUERY];
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const bool is_last = i + 1 == commit->write_count;

        if (!commit->writes[i].value.p)
            names[count++] = commit->writes[i].key;
        if (count == MYSQL_KEYS_PER_QUERY || (is_last && count > 0)) {
            rc = jobq__mysql_run(store, SQL_KEYS_DELETE,
                                 ARGS(bytes_arg(commit->queue), bytes_list_arg(names, count)));
            count = 0;
        }
    }
    return rc;
}

static int add_messages(mysql_store *store, const jobq_kv_commit *commit)
{
    int rc = 0;

    for (size_t i = 0; i < commit->message_count && rc == 0; i++) {
        rc = check_size(store, "message", commit->messages[i]);
        jobq__mysql_journal_add(
            store, commit->queue,
            (jobq_journal_entry){.kind = JOBQ_JOURNAL_MESSAGE, .data = commit->messages[i]});
    }
    return rc;
}

/* ---- the commit ------------------------------------------------------------------------------ */

typedef struct {
    jobq_kv_commit *commit;
    mysql_push_batch pushes;
} commit_call;

/* A rejected commit is not an error: it is rolled back, and commit->result gives the reason. */
static bool is_rejected(const jobq_kv_commit *commit)
{
    return commit->result != 0;
}

static bool has_changes(const jobq_kv_commit *commit)
{
    return commit->write_count || commit->entry_count || commit->arrival_count ||
           commit->message_count || commit->push_count || commit->move_count ||
           commit->admission_count;
}

/* Releases the claim, or sets commit->result if another process has taken it over. A commit without
 * changes needs only this statement, and so no transaction. */
static int begin_and_release_claim(mysql_store *store, jobq_kv_commit *commit)
{
    int rc = has_changes(commit) ? jobq__mysql_begin_short(store) : 0;

    if (rc < 0)
        return rc;
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run(store, SQL_CLAIM_RELEASE,
                         ARGS(bytes_arg(commit->queue), int_arg(commit->claim),
                              int_arg(commit->wake_at_ms), int_arg(commit->flags)));
    store->in_doubt = false;
    if (rc == 0 && store->matched_rows == 0)
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
    return rc;
}

/* A commit that only changes keys gets the short idle timeout too, because later rounds may need
 * the same keys. For example, a round stores a message for another queue under a key, and such a
 * commit deletes that key once the message is delivered. */
static int begin_without_claim(mysql_store *store, const jobq_kv_commit *commit)
{
    const bool only_changes_keys = commit->push_count == 0 && commit->message_count == 0;

    return only_changes_keys ? jobq__mysql_begin_short(store) : jobq__mysql_begin(store);
}

/* Locks commit->expected.key, and rejects the commit if the key has changed since it was read. The
 * claim alone does not protect it: an application's transaction takes none, and may have created a
 * batch under the same id meanwhile. */
static int check_expected_key(mysql_store *store, jobq_kv_commit *commit)
{
    const mysql_arg queue = bytes_arg(commit->queue), name = bytes_arg(commit->expected.key),
                    value = bytes_arg(commit->expected.value);
    const int rc = jobq__mysql_run(store, SQL_KEY_LOCK, ARGS(queue, name, value));
    int matches;

    if (rc < 0)
        return rc;
    matches = jobq__mysql_select_row(store, SQL_KEY_HAS_VALUE, ARGS(queue, name, value), NULL);
    if (matches == 0)
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
    return matches < 0 ? matches : 0;
}

/* With must_fit, one job that exceeds the queue's capacity rejects the whole commit. */
static int push_jobs(mysql_store *store, commit_call *call)
{
    jobq_kv_commit *commit = call->commit;
    const int rc = jobq__mysql_push_batch(store, &call->pushes);

    for (size_t i = 0; i < commit->push_count && commit->must_fit && rc == 0; i++)
        if (commit->pushes[i].result == JOBQ_EFULL)
            commit->result = JOBQ_EFULL;
    return rc;
}

/* Runs the two steps that can meet a row which an application's open transaction has locked. */
static int check_key_and_push(mysql_store *store, commit_call *call)
{
    jobq_kv_commit *commit = call->commit;
    int rc = 0;

    store->no_wait = commit->no_wait;
    if (commit->expected.key.p)
        rc = check_expected_key(store, commit);
    if (rc == 0 && !is_rejected(commit))
        rc = push_jobs(store, call);
    store->no_wait = false;
    return rc;
}

/* Returns the server's time in `commit` and, after a successful round, when the next one is due. */
static int read_status(mysql_store *store, jobq_kv_commit *commit)
{
    enum { NOW, HAS_JOURNAL };
    jobq__sql_rows *row;
    const int rc =
        jobq__mysql_select_row(store, SQL_COMMIT_STATUS, ARGS(bytes_arg(commit->queue)), &row);

    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    commit->now_ms = row->integer(row, NOW);
    if (!commit->claim || is_rejected(commit))
        return 0;
    commit->status = (jobq_queue_status){
        .reported = true, .flags = commit->flags, .due_at_ms = commit->wake_at_ms};
    /* Unprocessed journal entries, including those of this commit, need another round at once. */
    if (row->integer(row, HAS_JOURNAL) || jobq__mysql_journal_is_pending(store, commit->queue))
        mark_due(&commit->status, commit->now_ms);
    return 0;
}

static int apply_changes(mysql_store *store, const jobq_kv_commit *commit)
{
    int rc = set_keys(store, commit);

    rc = rc ? rc : delete_keys(store, commit);
    rc = rc ? rc : jobq__mysql_delete_entries(store, commit);
    rc = rc ? rc : add_messages(store, commit);
    rc = rc ? rc : jobq__mysql_move_jobs(store, commit->queue, commit->moves, commit->move_count);
    return rc == 0 && commit->admission_count ? jobq__mysql_admit(store, commit) : rc;
}

static int run_commit(mysql_store *store, void *context)
{
    commit_call *call = context;
    jobq_kv_commit *commit = call->commit;
    int rc;

    commit->result = 0;
    if (commit->claim)
        rc = begin_and_release_claim(store, commit);
    else
        rc = begin_without_claim(store, commit);
    if (rc == 0 && !is_rejected(commit))
        rc = check_key_and_push(store, call);
    if (rc == 0 && !is_rejected(commit))
        rc = apply_changes(store, commit);
    if (is_rejected(commit))
        jobq__mysql_roll_back(store);
    return rc ? rc : read_status(store, commit);
}

int jobq__mysql_kv_commit(void *handle, jobq_kv_commit *commit)
{
    mysql_store *store = handle;
    commit_call call = {.commit = commit,
                        .pushes = {.items = commit->pushes,
                                   .count = commit->push_count,
                                   .fail_if_oversized = commit->must_fit,
                                   .check_keys_first = true}};
    const int flags = MYSQL_REPORT_UNKNOWN | (commit->no_wait ? MYSQL_FEW_RETRIES : 0);
    const int rc = jobq__mysql_run_operation(store, flags, run_commit, &call);

    jobq__mysql_end_push(store, &call.pushes, rc);
    store->found_empty.at_us = 0; /* the next wait must poll, because the queue has changed */
    return rc;
}
