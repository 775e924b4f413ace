/* SPDX-License-Identifier: MIT
 *
 * Carries out a commit's admissions. It finds the first blocked jobs of each group without a lock,
 * and then locks them by their primary key, so as not to wait for jobs that an application has
 * pushed in a transaction that is still open.
 */
#include <stdlib.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/coordinator/admit.sql.inc"

enum { GROUPS_PER_QUERY = 64, MAX_PAUSE_MS = 16 };

/* The progress of one admission. */
typedef struct {
    int64_t admitted;
    bool is_contended; /* another transaction has locked or removed the group's next job */
} group_progress;

typedef struct {
    const jobq_kv_commit *commit;
    group_progress *groups; /* one for each admission */
    /* The candidates: the first blocked jobs of each group, in the order in which they run. */
    int64_t seqs[JOBQ_KV_MAX_ITEMS];
    size_t group_indexes[JOBQ_KV_MAX_ITEMS]; /* into `groups` and the commit's admissions */
    size_t count;
    bool any_contended;
} admission_call;

static int compare_integers(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;

    return (left > right) - (left < right);
}

/* Adds the candidates of `count` admissions, starting at `first`. To reuse a prepared statement,
 * the query is padded to a standard length with subqueries that have LIMIT 0. */
static int find_candidates(mysql_store *store, admission_call *call, size_t first, size_t count)
{
    enum { ROW_SIZE = 4 };
    enum { GROUP_INDEX, SEQ };
    const jobq_kv_commit *commit = call->commit;
    mysql_arg args[GROUPS_PER_QUERY * ROW_SIZE];
    const mysql_call query = {.sql = SQL_FIRST_BLOCKED_GET,
                              .args = args,
                              .repeat = jobq__mysql_padded_length(count),
                              .row_size = ROW_SIZE};
    jobq__sql_rows *rows = NULL;
    int rc;

    for (size_t i = 0; i < query.repeat; i++) {
        const bool is_padding = i >= count;
        const size_t group_index = is_padding ? first : first + i;
        const int64_t limit = commit->admissions[group_index].count;

        memcpy(args + i * ROW_SIZE,
               ARGS(bytes_arg(commit->queue), int_arg((int64_t)group_index),
                    bytes_arg(commit->admissions[group_index].group),
                    int_arg(is_padding ? 0 : limit)),
               ROW_SIZE * sizeof(*args));
    }
    rc = jobq__mysql_select_call(store, &query, &rows);
    while (rc == 0 && call->count < JOBQ_KV_MAX_ITEMS && rows->next(rows)) {
        call->group_indexes[call->count] = (size_t)rows->integer(rows, GROUP_INDEX);
        call->seqs[call->count++] = rows->integer(rows, SEQ);
    }
    return rc;
}

/* Locks the candidates. One that is locked elsewhere or no longer blocked is dropped, along with
 * the later candidates of its group, so that no job is overtaken. */
static int lock_candidates(mysql_store *store, admission_call *call)
{
    int64_t locked[JOBQ_KV_MAX_ITEMS]; /* sorted by the query */
    const size_t total = call->count;
    const int locked_count = jobq__mysql_select_ints(
        store, SQL_BLOCKED_LOCK,
        ARGS(int_list_arg(call->seqs, total), bytes_arg(call->commit->queue)), locked, total);

    if (locked_count < 0)
        return locked_count;
    if ((size_t)locked_count == total)
        return 0;

    call->any_contended = true;
    call->count = 0;
    for (size_t i = 0; i < total; i++) {
        group_progress *group = &call->groups[call->group_indexes[i]];

        if (!bsearch(&call->seqs[i], locked, (size_t)locked_count, sizeof(*locked),
                     compare_integers))
            group->is_contended = true;
        if (!group->is_contended) {
            call->seqs[call->count] = call->seqs[i];
            call->group_indexes[call->count++] = call->group_indexes[i];
        }
    }
    return 0;
}

static int choose_jobs(mysql_store *store, admission_call *call)
{
    const size_t total = call->commit->admission_count;
    int rc = 0;

    call->count = 0;
    call->any_contended = false;
    memset(call->groups, 0, total * sizeof(*call->groups));
    for (size_t first = 0; first < total && rc == 0; first += GROUPS_PER_QUERY)
        rc = find_candidates(store, call, first,
                             total - first < GROUPS_PER_QUERY ? total - first : GROUPS_PER_QUERY);
    return rc == 0 && call->count > 0 ? lock_candidates(store, call) : rc;
}

static uint8_t candidate_flags(const admission_call *call, size_t i)
{
    return call->commit->admissions[call->group_indexes[i]].flags;
}

static int admit_candidates_with_flags(mysql_store *store, const admission_call *call,
                                       uint8_t flags)
{
    int64_t seqs[JOBQ_KV_MAX_ITEMS];
    size_t count = 0;

    for (size_t i = 0; i < call->count; i++)
        if (candidate_flags(call, i) == flags)
            seqs[count++] = call->seqs[i];
    return jobq__mysql_run(store, SQL_BLOCKED_ADMIT,
                           ARGS(int_list_arg(seqs, count), int_arg(flags)));
}

/* Makes the candidates ready, with one UPDATE for each distinct value of their flags. */
static int admit_candidates(mysql_store *store, const admission_call *call)
{
    bool flags_seen[UINT8_MAX + 1] = {false};
    int rc = 0;

    for (size_t i = 0; i < call->count && rc == 0; i++) {
        const uint8_t flags = candidate_flags(call, i);

        if (!flags_seen[flags])
            rc = admit_candidates_with_flags(store, call, flags);
        flags_seen[flags] = true;
    }
    return rc;
}

/* A shortfall makes the coordinator consider the group empty. If the group's next job was merely
 * locked, an arrival therefore announces the remaining jobs again. */
static int report_shortfall(mysql_store *store, jobq_slice queue, const jobq_admission *admission,
                            const group_progress *group)
{
    jobq_journal_entry arrival = {.kind = JOBQ_JOURNAL_ARRIVAL, .group = admission->group};
    int rc = 0;

    jobq__mysql_journal_add(store, queue,
                            (jobq_journal_entry){.kind = JOBQ_JOURNAL_SHORTFALL,
                                                 .group = admission->group,
                                                 .old_admission = admission->flags,
                                                 .count = admission->count - group->admitted,
                                                 .mark = admission->mark});
    if (group->is_contended)
        rc = jobq__mysql_select_ints(store, SQL_BLOCKED_COUNT,
                                     ARGS(bytes_arg(queue), bytes_arg(admission->group)),
                                     &arrival.count, 1);
    if (arrival.count > 0)
        jobq__mysql_journal_add(store, queue, arrival);
    return rc < 0 ? rc : 0;
}

static int report_shortfalls(mysql_store *store, admission_call *call)
{
    const jobq_kv_commit *commit = call->commit;
    int rc = 0;

    for (size_t i = 0; i < call->count; i++)
        call->groups[call->group_indexes[i]].admitted++;
    for (size_t i = 0; i < commit->admission_count && rc == 0; i++)
        if (call->groups[i].admitted < commit->admissions[i].count)
            rc = report_shortfall(store, commit->queue, &commit->admissions[i], &call->groups[i]);
    return rc;
}

/* Waiting for a job that another client has locked would stop the whole queue. Instead, this tries
 * again after 1, 2, 4, 8 and 16 ms, which outlasts the driver's own transactions, and then leaves
 * that group for a later round. */
int jobq__mysql_admit(mysql_store *store, const jobq_kv_commit *commit)
{
    admission_call call = {.commit = commit,
                           .groups = jobq_batch_alloc(&store->scratch, commit->admission_count *
                                                                           sizeof(group_progress))};
    int rc;

    if (!call.groups)
        return jobq__error_nomem();
    rc = choose_jobs(store, &call);
    for (long pause_ms = 1; rc == 0 && call.any_contended && pause_ms <= MAX_PAUSE_MS;
         pause_ms *= 2) {
        nanosleep(&(struct timespec){0, pause_ms * 1000000}, NULL);
        rc = choose_jobs(store, &call);
    }
    rc = rc < 0 ? rc : admit_candidates(store, &call);
    return rc ? rc : report_shortfalls(store, &call);
}
