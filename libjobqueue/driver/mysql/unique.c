/* SPDX-License-Identifier: MIT
 *
 * Unique keys beyond the index that keeps them unique (rule B6): pushes that replace what has their
 * key, and the follower that gets it when its holder gives it up. The holder's row is locked before
 * a follower's; `followed` of it tells whoever ends it to look for one.
 */
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/promises.h"
#include "util/error.h"
#include "util/rng.h"

/* Last: for how long it could have been taken. */
#define KEEPERS                                                                  \
    "SELECT seq, key_state, state_or_worker, id, enqueued_at, "                  \
    "IF(state_or_worker<>5 AND state_or_worker<16, " NOW_MS "-available_at, 0) " \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_unique) "                       \
    "WHERE queue=?1 AND unique_key=?2 AND key_state IN (1, 2) ORDER BY key_state"
#define LOCK "SELECT state_or_worker FROM jobqueue_job WHERE seq=?1 AND key_state=1 FOR UPDATE"
/* ?7 at, ?8 delay, ?9 longest after the enqueue */
#define DUE                                                    \
    "GREATEST(" NOW_MS ", LEAST(IF(?7>0, ?7, " NOW_MS "+?8), " \
    "IF(?9>0, enqueued_at+?9, " DUE_DONE ")))"
#define HEADER PROMISED("CAST(?5 AS BINARY)")
#define REPLACE                                                         \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) "                        \
    "SET name=?2, version=?3, ranking=?4, header=" HEADER ", body=?6, " \
    "available_at=" DUE ", " ANEW
#define ALIAS_ADD                                                                          \
    "INSERT INTO jobqueue_job SET id=?1, queue=?2, name=?3, version=?4, ranking=?5, " ANEW \
    ", " ALIAS("?6", "?a", DUE, "?b")
/* Of a waiting one the due time decides where it stands. */
#define STAND                                             \
    "state_or_worker=IF(available_at>" NOW_MS ", 2, 0), " \
    "due=IF(available_at>" NOW_MS ", available_at, NULL) "
/* Only what it still is. */
#define REPLACE_FOLLOWER REPLACE " WHERE seq=?1 AND key_state=2"
#define REPLACE_WAITING REPLACE ", " STAND "WHERE seq=?1 AND key_state=1 AND state_or_worker<3"
/* Refused like any other push when the limits are not those that are known. */
#define FOLLOW                                                                                                                                                                                                      \
    "INSERT INTO jobqueue_job(id, queue, name, version, ranking, unique_key, header, body, key_state, enqueued_at, deadline_base, available_at, state_or_worker) VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, 2, " NOW_MS \
    ", enqueued_at, "                                                                                                                                                                                               \
    "GREATEST(enqueued_at, IF(?9>0, ?9, enqueued_at+?a)), "                                                                                                                                                         \
    "IF(" CAPACITY_VERSION "=?b, 5, NULL))"
#define MARK "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET has_successor=1 WHERE seq=?1"
#define FOLLOWER                                                                    \
    "SELECT seq, available_at FROM jobqueue_job FORCE INDEX (jobqueue_job_unique) " \
    "WHERE queue=?1 AND unique_key=?2 AND key_state=2"
#define PASS                                                            \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET key_state=1, " STAND \
    "WHERE seq=?1 AND key_state=2"
#define ORPHANS \
    "SELECT f.queue, f.unique_key FROM jobqueue_job f FORCE INDEX (jobqueue_job_state) WHERE f.state_or_worker=5 AND (SELECT 1 FROM jobqueue_job h FORCE INDEX (jobqueue_job_unique) WHERE h.queue=f.queue AND h.unique_key=f.unique_key AND h.key_state=1) IS NULL LIMIT 32"

enum { LOOKS = 8, ORPHANS_MAX = 32, WAY_MS = 20 };

typedef struct {
    int64_t seq, place, enqueued_at_ms, overdue_ms; /* seq 0: nobody */
    char id[129];
} keeper;

/* By a look without locks, so that none is taken in the order of that index. */
static int find_keepers(mysql_store *store, const jobq_push *item, keeper *holder, keeper *follower)
{
    const mysql_arg args[] = {bytes_arg(item->queue), bytes_arg(item->unique)};
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, KEEPERS, args, &rows);

    holder->seq = follower->seq = 0;
    while (rc == 0 && jobq__mysql_next(rows)) {
        keeper *k = jobq__mysql_number(rows, 1) == 1 ? holder : follower;
        size_t n = jobq__mysql_length(rows, 3);

        n = n < sizeof(k->id) ? n : sizeof(k->id) - 1;
        jobq__mysql_read(rows, 3, k->id, n);
        k->id[n] = '\0';
        k->seq = jobq__mysql_number(rows, 0);
        k->place = jobq__mysql_number(rows, 2);
        k->enqueued_at_ms = jobq__mysql_number(rows, 4);
        k->overdue_ms = jobq__mysql_number(rows, 5);
    }
    jobq__mysql_end(rows);
    return rc;
}

static int begin_anew(mysql_store *store)
{
    store->transient = true;
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: the unique key changes hands all the time");
}

/* Claims pass by what is locked: who replaces the same job again and again leaves gaps, the wider
 * the longer it could have been taken already. */
static void give_way(const mysql_store *store, const keeper *k)
{
    const int64_t most_ms = k->overdue_ms / 8 < WAY_MS ? k->overdue_ms / 8 : WAY_MS;
    const struct timespec span = {0, (long)(jobq__rng_unit() * (double)most_ms * 1e6)};

    if (most_ms > 1 && !store->in_transaction)
        nanosleep(&span, NULL);
}

/* Refused when the same push was quicker: all is taken back and begun anew, and finds its id. */
static int64_t add_alias(mysql_store *store, const jobq_push *item, const keeper *k,
                         int64_t remember_ms)
{
    const mysql_arg args[] = {bytes_arg(item->id),
                              bytes_arg(item->queue),
                              bytes_arg(item->name),
                              number_arg(item->version),
                              number_arg(JOBQ__TOP_PRIORITY - item->priority),
                              bytes_arg(jobq__slice_text(k->id)),
                              number_arg(item->at_ms),
                              number_arg(item->delay_ms > 0 ? item->delay_ms : 0),
                              number_arg(item->max_wait_ms),
                              number_arg(k->enqueued_at_ms),
                              number_arg(remember_ms)};
    const int64_t rc = jobq__mysql_run(store, ALIAS_ADD, args);

    return rc == JOBQ_EEXISTS ? begin_anew(store) : rc;
}

/* 1 replaced, 0 it is no longer what it was. */
static int rewrite(mysql_store *store, jobq_push *item, const keeper *k, const char *sql)
{
    const mysql_arg args[] = {
        number_arg(k->seq),           bytes_arg(item->name),
        number_arg(item->version),    number_arg(JOBQ__TOP_PRIORITY - item->priority),
        bytes_arg(item->header),      bytes_arg(item->body),
        number_arg(item->at_ms),      number_arg(item->delay_ms > 0 ? item->delay_ms : 0),
        number_arg(item->max_wait_ms)};
    const int64_t remember_ms = jobq__promises_remember_ms(item->header);
    int64_t rc;

    give_way(store, k);
    if (remember_ms > 0 && !store->in_transaction && (rc = jobq__mysql_begin(store)) < 0)
        return (int)rc;
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run(store, sql, args);
    store->in_doubt = false;
    if (rc > 0 && remember_ms > 0)
        rc = add_alias(store, item, k, remember_ms);
    if (rc <= 0)
        return (int)rc;
    memcpy(item->holder, k->id, sizeof(item->holder));
    item->result = 2;
    return 1;
}

/* Until the follower is stored nobody can end the holder without seeing it. 1 it is still with a
 * worker, 0 not. */
static int lock_holder(mysql_store *store, const keeper *k)
{
    const mysql_arg seq = number_arg(k->seq);
    int64_t place = 0;
    bool found = false;
    int rc = store->in_transaction ? 0 : jobq__mysql_begin(store);

    rc = rc ? rc : jobq__mysql_ask(store, LOCK, &seq, &found, &place);
    return rc ? rc : found && place >= PLACE_WORKERS;
}

/* The id was looked for before; who pushes it at the same time, or another follower? */
static int id_exists(mysql_store *store, jobq_push *item)
{
    bool found = false;
    const int rc = jobq__mysql_judge_id(store, item, &found);

    return rc ? rc : found;
}

/* 1 judged, 0 look again. */
static int add_follower(mysql_store *store, jobq_push *item, const keeper *holder, bool room)
{
    mysql_arg args[MYSQL_ITEM_ARGS + 3];
    const mysql_arg seq = number_arg(holder->seq);
    int64_t rc;

    jobq__mysql_item_args(args, item);
    args[MYSQL_ITEM_ARGS] = number_arg(item->at_ms);
    args[MYSQL_ITEM_ARGS + 1] = number_arg(item->delay_ms > 0 ? item->delay_ms : 0);
    args[MYSQL_ITEM_ARGS + 2] = number_arg(store->limits.generation);
    item->result = JOBQ_EFULL;
    if (!room)
        return 1;
    rc = lock_holder(store, holder);
    if (rc <= 0)
        return (int)rc;
    rc = jobq__mysql_run(store, FOLLOW, args);
    if (rc == JOBQ_EEXISTS)
        return id_exists(store, item);
    if (rc < 0)
        return (int)jobq__mysql_learn_anew(store, rc);
    rc = jobq__mysql_run(store, MARK, &seq);
    if (rc < 0)
        return (int)rc;
    memcpy(item->holder, item->id.p, item->id.n);
    item->holder[item->id.n] = '\0';
    item->result = 2;
    return 1;
}

int jobq__mysql_replace(mysql_store *store, jobq_push *item, bool room, bool *judged_out)
{
    keeper holder = {0}, follower = {0};
    int rc = 0;

    *judged_out = false;
    for (int i = 0; i < LOOKS && rc == 0; i++) {
        rc = find_keepers(store, item, &holder, &follower);
        if (rc < 0 || (!follower.seq && !holder.seq))
            return rc;
        if (follower.seq)
            rc = rewrite(store, item, &follower, REPLACE_FOLLOWER);
        else if (holder.place >= PLACE_WORKERS)
            rc = add_follower(store, item, &holder, room);
        else
            rc = rewrite(store, item, &holder, REPLACE_WAITING);
    }
    *judged_out = rc > 0;
    if (rc == 0)
        return begin_anew(store);
    return rc < 0 ? rc : 0;
}

int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *due)
{
    const mysql_arg args[] = {bytes_arg(queue), bytes_arg(key)};
    mysql_statement *rows = NULL;
    mysql_arg seq = number_arg(0);
    int64_t at_ms = 0, rc = jobq__mysql_select(store, FOLLOWER, args, &rows);

    if (rc == 0 && jobq__mysql_next(rows)) {
        seq.number = jobq__mysql_number(rows, 0);
        at_ms = jobq__mysql_number(rows, 1);
    }
    jobq__mysql_end(rows);
    if (rc < 0 || seq.number == 0)
        return (int)rc;
    if (*due == 0 || at_ms < *due)
        *due = at_ms;
    rc = jobq__mysql_run(store, PASS, &seq);
    return rc < 0 ? (int)rc : 0;
}

typedef struct {
    jobq_batch texts;
    jobq_slice queues[ORPHANS_MAX], keys[ORPHANS_MAX];
    size_t count;
} orphans;

static int find_orphans(mysql_store *store, void *payload)
{
    orphans *o = payload;
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, ORPHANS, NULL, &rows);

    o->count = 0;
    for (; rc == 0 && o->count < ORPHANS_MAX && jobq__mysql_next(rows); o->count++)
        if (!jobq__mysql_copy(rows, 0, &o->texts, &o->queues[o->count]) ||
            !jobq__mysql_copy(rows, 1, &o->texts, &o->keys[o->count]))
            rc = jobq__error_nomem();
    jobq__mysql_end(rows);
    return rc;
}

/* Refused where somebody has taken the key meanwhile: then it has a holder again. */
static int heal(mysql_store *store, void *payload)
{
    const orphans *o = payload;
    int64_t ignored = 0;
    int rc = 0;

    for (size_t i = 0; i < o->count && (rc == 0 || rc == JOBQ_EEXISTS); i++)
        rc = jobq__mysql_pass_key(store, o->queues[i], o->keys[i], &ignored);
    return rc;
}

void jobq__mysql_heal_followers(mysql_store *store)
{
    orphans o = {.count = 0};

    if (jobq__mysql_do(store, 0, find_orphans, &o) == 0 && o.count)
        jobq__mysql_do(store, 0, heal, &o);
    jobq__error_clear();
    jobq__batch_free(&o.texts);
}
