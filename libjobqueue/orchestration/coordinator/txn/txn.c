/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/txn.h"

#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "util/rng.h"

#include <string.h>

enum {
    READ_BYTES = 4 << 20,  /* per range of keys, and for the journal */
    COMMIT_BYTES = 8 << 20 /* a soft limit; see jobq__txn_has_room */
};

/* A cached key. It is in a hash table, and may be in the lists of keys to read and to write. */
typedef struct jobq__txn_item {
    jobq_kv kv; /* first, because a table's entry begins with its key */
    struct jobq__txn_item *next_unread, *next_changed;
    bool is_known;   /* kv.value is valid, because it was read or written */
    bool is_changed; /* the commit must write it */
} item;

/* For jobq__txn_run: */
enum {
    CLAIM_MS = 1000, /* when the claim expires */
    /* How long to wait for the claim before taking it by force. Busy workers could otherwise keep
     * the claim among themselves. */
    WAIT_MS = 100,
    TIMEOUT_MS = 10000, /* when to give up */
    PAUSE_MS = 16       /* the longest sleep between the first tries */
};

/* The result of a try that must be repeated. The store returns this code both for a lost claim and
 * for a failed compare-and-swap. */
enum { CONFLICT = JOBQ_COMMIT_CLAIM_LOST };

/* ---- setup and errors ------------------------------------------------------------------------ */

void jobq__txn_init(jobq__txn *txn, jobq__store *store, jobq_slice queue)
{
    *txn = (jobq__txn){.store = store, .queue = queue, .commit = {.queue = queue}};
}

void jobq__txn_free(jobq__txn *txn)
{
    jobq__batch_free(&txn->batch);
    jobq__buf_free(&txn->scratch);
    jobq__buf_free(&txn->pushes);
    jobq__buf_free(&txn->messages);
    jobq__buf_free(&txn->moves);
    jobq__buf_free(&txn->admissions);
}

void jobq__txn_fail(jobq__txn *txn, int rc)
{
    if (txn->error == 0 && rc < 0)
        txn->error = rc;
}

void jobq__txn_fail_input(jobq__txn *txn)
{
    if (txn->error)
        return;
    txn->has_unreadable_input = true;
    txn->error = jobq__error_set(JOBQ_EPROTO, "it " JOBQ__IS_UNREADABLE);
}

/* Nothing is freed, because txn->batch owns the memory until jobq__txn_free. */
void jobq__txn_rollback(jobq__txn *txn)
{
    txn->error = 0;
    txn->has_unreadable_input = false;
    txn->flags = txn->stored_flags;
    txn->wake_at_ms = txn->stored_wake_at_ms;
    txn->commit = (jobq_kv_commit){.queue = txn->queue, .claim = txn->commit.claim};
    txn->items = (jobq__hash_table){0};
    txn->unread = txn->changed = NULL;
    txn->unread_range_count = txn->bytes = 0;
    jobq__buf_reset(&txn->pushes);
    jobq__buf_reset(&txn->messages);
    jobq__buf_reset(&txn->moves);
    jobq__buf_reset(&txn->admissions);
}

/* ---- memory ---------------------------------------------------------------------------------- */

static void fail_out_of_memory(jobq__txn *txn)
{
    if (txn->error == 0)
        txn->error = jobq__error_nomem();
}

void *jobq__txn_alloc(jobq__txn *txn, size_t n)
{
    void *p = jobq_batch_alloc(&txn->batch, n ? n : 1);

    if (!p)
        fail_out_of_memory(txn);
    return p;
}

jobq_slice jobq__txn_copy(jobq__txn *txn, jobq_slice bytes)
{
    jobq_slice copy = {0};

    if (jobq__batch_copy_slice(&txn->batch, &copy, bytes))
        return copy;
    fail_out_of_memory(txn);
    return jobq__slice(NULL, 0);
}

jobq__arena *jobq__txn_arena(jobq__txn *txn)
{
    return &txn->batch.arena;
}

/* ---- building keys and values ---------------------------------------------------------------- */

jobq__buf *jobq__txn_encoder(jobq__txn *txn)
{
    jobq__buf_reset(&txn->scratch);
    return &txn->scratch;
}

jobq_slice jobq__txn_encoded(jobq__txn *txn)
{
    if (txn->scratch.failed)
        fail_out_of_memory(txn);
    return jobq__txn_copy(txn, jobq__slice(txn->scratch.p ? txn->scratch.p : "", txn->scratch.n));
}

jobq_slice jobq__txn_sealed(jobq__txn *txn)
{
    jobq__record_seal(&txn->scratch, /* start */ 0);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__txn_with_field(jobq__txn *txn, jobq_slice record, uint8_t tag, jobq_slice field)
{
    jobq__record_set_field(jobq__txn_encoder(txn), record, tag, field);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__txn_key(jobq__txn *txn, jobq__key_kind kind, jobq_slice name)
{
    char *key = jobq__txn_alloc(txn, name.n + 1);

    if (!key)
        return jobq__slice(NULL, 0);
    key[0] = (char)kind;
    if (name.n > 0)
        memcpy(key + 1, name.p, name.n);
    return jobq__slice(key, name.n + 1);
}

jobq_slice jobq__txn_key_after(jobq__txn *txn, jobq_slice key)
{
    jobq__buf *next = jobq__txn_encoder(txn);

    jobq__buf_add(next, key.p, key.n);
    jobq__buf_addc(next, '\0');
    return jobq__txn_encoded(txn);
}

jobq_kv_range jobq__txn_prefix_range(jobq__txn *txn, jobq_slice prefix, size_t limit)
{
    unsigned char *end = prefix.p ? jobq__txn_alloc(txn, prefix.n) : NULL;
    size_t n = end ? prefix.n : 0;

    /* The range ends at the prefix with its last byte incremented. A byte 0xff carries over. */
    if (n > 0)
        memcpy(end, prefix.p, n);
    while (n > 0 && ++end[n - 1] == 0)
        n--;
    return (jobq_kv_range){.from = prefix, .to = jobq__slice(end, n), .limit = limit};
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Finds the key in the cache, or adds it as unread. Returns NULL after an error. */
static item *find_or_add_item(jobq__txn *txn, jobq_slice key)
{
    const size_t old_count = txn->items.count;
    item *found;

    if (txn->error)
        return NULL;
    found = jobq__hash_table_find_or_add(&txn->items, jobq__txn_arena(txn), key, sizeof(*found));
    if (!found) {
        fail_out_of_memory(txn);
    } else if (txn->items.count > old_count) {
        found->next_unread = txn->unread;
        txn->unread = found;
    }
    return found;
}

void jobq__txn_prefetch(jobq__txn *txn, jobq_slice key)
{
    find_or_add_item(txn, key);
}

void jobq__txn_prefetch_range(jobq__txn *txn, jobq_kv_range *range)
{
    if (txn->unread_range_count == JOBQ_KV_MAX_RANGES)
        jobq__txn_fetch(txn);
    if (!txn->error)
        txn->unread_ranges[txn->unread_range_count++] = range;
}

/* Counts the keys that the next read must fetch. That excludes a prefetched key which has been
 * written since. */
static size_t count_unread(const jobq__txn *txn)
{
    size_t count = 0;

    for (const item *unread = txn->unread; unread; unread = unread->next_unread)
        count += !unread->is_known;
    return count;
}

/* read->keys is in the order of the list txn->unread, from which execute_read has built it. */
static void cache_read_results(jobq__txn *txn, const jobq_kv_read *read)
{
    const jobq_kv *next = read->keys;

    for (item *unread = txn->unread; unread; unread = unread->next_unread) {
        if (!unread->is_known)
            unread->kv.value = next++->value;
        unread->is_known = true;
    }

    for (size_t i = 0; i < read->range_count; i++)
        *txn->unread_ranges[i] = read->ranges[i];
    txn->unread = NULL;
    txn->unread_range_count = 0;
    if (txn->now_ms == 0)
        txn->now_ms = read->now_ms;
    txn->last_read_ms = read->now_ms;
}

/* Adds the prefetched keys and ranges to `read` and executes it. */
static int execute_read(jobq__txn *txn, jobq_kv_read *read)
{
    read->queue = txn->queue;
    read->max_bytes = READ_BYTES;
    read->out = &txn->batch;
    read->keys = jobq__txn_alloc(txn, count_unread(txn) * sizeof(*read->keys));
    read->ranges = jobq__txn_alloc(txn, txn->unread_range_count * sizeof(*read->ranges));
    if (txn->error || !read->keys || !read->ranges)
        return txn->error;

    read->key_count = 0;
    for (const item *unread = txn->unread; unread; unread = unread->next_unread)
        if (!unread->is_known)
            read->keys[read->key_count++].key = unread->kv.key;
    read->range_count = txn->unread_range_count;
    for (size_t i = 0; i < read->range_count; i++)
        read->ranges[i] = *txn->unread_ranges[i];
    jobq__txn_fail(txn, jobq__store_kv_read(txn->store, read));
    if (!txn->error && !read->claim_refused) /* without the requested claim, nothing is read */
        cache_read_results(txn, read);
    return txn->error;
}

int jobq__txn_fetch(jobq__txn *txn)
{
    jobq_kv_read read = {0};

    if (txn->unread_range_count == 0 && count_unread(txn) == 0) {
        txn->unread = NULL;
        return txn->error;
    }
    return execute_read(txn, &read);
}

/* `page` is empty at the first call, and has the previous page at later calls. */
bool jobq__txn_next_page(jobq__txn *txn, jobq_kv_range *page)
{
    if (page->count > 0) {
        const jobq_slice last = page->items[page->count - 1].key;

        if (!page->more)
            return false;
        *page = (jobq_kv_range){
            .from = jobq__txn_key_after(txn, last), .to = page->to, .limit = page->limit};
    }
    jobq__txn_prefetch_range(txn, page);
    return jobq__txn_fetch(txn) == 0 && page->count > 0;
}

jobq_slice jobq__txn_get(jobq__txn *txn, jobq_slice key)
{
    const item *found = find_or_add_item(txn, key);

    if (!found || (!found->is_known && jobq__txn_fetch(txn) < 0))
        return jobq__slice(NULL, 0);
    return found->kv.value;
}

void jobq__txn_peek(jobq__txn *txn, jobq_peek_range *ranges, size_t count, bool with_bodies)
{
    for (size_t done = 0; done < count && !txn->error; done += JOBQ_KV_MAX_ITEMS) {
        jobq_peek peek = {.queue = txn->queue,
                          .ranges = ranges + done,
                          .range_count =
                              (size_t)jobq__min((int64_t)(count - done), JOBQ_KV_MAX_ITEMS),
                          .with_bodies = with_bodies,
                          .out = &txn->batch};

        jobq__txn_fail(txn, jobq__store_peek(txn->store, &peek));
    }
    for (size_t i = 0; i < count && txn->error; i++)
        ranges[i].count = 0;
}

const jobq_record *jobq__txn_find_job(jobq__txn *txn, jobq_slice id, jobq_batch *out)
{
    const int rc =
        txn->error ? txn->error : jobq__store_find_brief(txn->store, txn->queue, id, out);

    if (rc == JOBQ_ENOTFOUND)
        jobq__error_clear();
    else
        jobq__txn_fail(txn, rc);
    return rc == 0 ? out->first : NULL;
}

/* ---- taking the claim ------------------------------------------------------------------------ */

int jobq__txn_try_claim(jobq__txn *txn, jobq_kv_read *read)
{
    read->claim = (int64_t)(jobq__rng_u64() >> 1) | 1; /* positive, and never 0 */
    if (execute_read(txn, read) < 0)
        return txn->error;
    if (read->claim_refused)
        return 0;
    txn->commit.claim = read->claim;
    txn->flags = txn->stored_flags = read->flags;
    txn->wake_at_ms = txn->stored_wake_at_ms = read->wake_at_ms;
    return 1;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* An absent value, which stands for a deleted key, differs from an empty one. */
static bool is_same_value(jobq_slice a, jobq_slice b)
{
    if (!a.p || !b.p)
        return !a.p && !b.p;
    return jobq__slice_equal(a, b);
}

void jobq__txn_put(jobq__txn *txn, jobq_slice key, jobq_slice value)
{
    item *found = find_or_add_item(txn, key);

    if (!found)
        return;
    if (found->is_known && is_same_value(found->kv.value, value))
        return;
    if (found->is_changed) {
        txn->bytes -= found->kv.value.n;
    } else {
        found->next_changed = txn->changed;
        txn->changed = found;
        txn->commit.write_count++;
    }
    found->kv.value = value;
    found->is_known = found->is_changed = true;
    txn->bytes += value.n;
}

void jobq__txn_update(jobq__txn *txn, jobq_slice key, jobq_slice record)
{
    const item *found = find_or_add_item(txn, key);
    const jobq_slice extension =
        found && found->is_known ? jobq__record_extension(found->kv.value) : jobq__slice(NULL, 0);

    if (extension.p && record.p && !jobq__record_extension(record).p) {
        jobq__buf *out = jobq__txn_encoder(txn);

        jobq__buf_add(out, record.p, record.n);
        jobq__record_extend(out, /* start */ 0, extension);
        record = jobq__txn_encoded(txn);
    }
    jobq__txn_put(txn, key, record);
}

void jobq__txn_delete(jobq__txn *txn, jobq_slice key)
{
    jobq__txn_put(txn, key, jobq__slice(NULL, 0));
}

/* ---- jobs and events in the same commit ------------------------------------------------------ */

void jobq__txn_push(jobq__txn *txn, const jobq_push *push)
{
    jobq__buf_add(&txn->pushes, push, sizeof(*push));
    txn->commit.push_count++;
    txn->bytes += push->header.n + push->body.n;
}

void jobq__txn_append(jobq__txn *txn, jobq_slice message)
{
    jobq__buf_add(&txn->messages, &message, sizeof(message));
    txn->commit.message_count++;
    txn->bytes += message.n;
}

void jobq__txn_move(jobq__txn *txn, const jobq_move *move)
{
    jobq__buf_add(&txn->moves, move, sizeof(*move));
    txn->commit.move_count++;
}

void jobq__txn_admit(jobq__txn *txn, const jobq_admission *admission)
{
    jobq__buf_add(&txn->admissions, admission, sizeof(*admission));
    txn->commit.admission_count++;
}

/* ---- committing ------------------------------------------------------------------------------ */

void jobq__txn_merge(jobq__txn *txn, const jobq__txn *other)
{
    const jobq_push *pushes = (const void *)other->pushes.p;
    const jobq_slice *messages = (const void *)other->messages.p;

    jobq__txn_fail(txn, other->error);
    if (other->pushes.failed || other->messages.failed)
        fail_out_of_memory(txn);
    if (txn->error)
        return;
    for (const item *changed = other->changed; changed; changed = changed->next_changed)
        jobq__txn_put(txn, changed->kv.key, changed->kv.value);
    for (size_t i = 0; i < other->commit.push_count; i++)
        jobq__txn_push(txn, &pushes[i]);
    for (size_t i = 0; i < other->commit.message_count; i++)
        jobq__txn_append(txn, messages[i]);
}

/* The thresholds are fractions of the size limits, because callers check only between pieces of
 * work, each of which may add many changes. */
bool jobq__txn_has_room(const jobq__txn *txn)
{
    return txn->commit.write_count < JOBQ_KV_MAX_KEYS / 4 &&
           txn->commit.push_count < JOBQ_KV_MAX_ITEMS / 2 &&
           txn->commit.message_count < JOBQ_KV_MAX_ITEMS / 2 && txn->bytes < COMMIT_BYTES / 2;
}

int jobq__txn_commit(jobq__txn *txn)
{
    jobq_kv_commit *commit = &txn->commit;
    jobq_kv *writes = jobq__txn_alloc(txn, commit->write_count * sizeof(*writes));

    if (txn->pushes.failed || txn->messages.failed || txn->moves.failed || txn->admissions.failed)
        fail_out_of_memory(txn);
    if (txn->error || !writes)
        return txn->error;

    commit->writes = writes;
    for (const item *changed = txn->changed; changed; changed = changed->next_changed)
        *writes++ = changed->kv;
    commit->pushes = (void *)txn->pushes.p;
    commit->messages = (void *)txn->messages.p;
    commit->moves = (void *)txn->moves.p;
    commit->admissions = (void *)txn->admissions.p;
    commit->flags = txn->flags;
    commit->wake_at_ms = txn->wake_at_ms;
    jobq__txn_fail(txn, jobq__store_kv_commit(txn->store, commit));
    return txn->error ? txn->error : commit->result;
}

/* ---- repeating a transaction after a conflict ------------------------------------------------ */

/* Releases the claim of a failed transaction with an empty commit. Every commit stores the queue's
 * flags and wake_at_ms, so this one passes them back unchanged. */
static void release_claim(jobq__txn *txn, const jobq_kv_read *read)
{
    jobq_kv_commit release = {.queue = txn->queue,
                              .claim = read->claim,
                              .flags = read->flags,
                              .wake_at_ms = read->wake_at_ms,
                              .replicas = JOBQ_REPLICAS_NO_WAIT};
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__store_kv_commit(txn->store, &release); /* if this fails, the claim expires */
    jobq__error_restore(&cause);
}

/* Commits, or releases the claim if the changes cannot be applied. `claim_read` is the read that
 * took the claim. Returns 0, an error code, or CONFLICT. */
static int commit_or_release(jobq__txn *txn, const jobq_kv_read *claim_read)
{
    bool may_have_failed_condition;
    int rc;

    if (txn->error) {
        release_claim(txn, claim_read);
        rc = txn->error;
    } else {
        rc = jobq__txn_commit(txn);
    }

    if (rc == JOBQ_EBUSY && txn->commit.no_wait) {
        jobq__error_clear();
        rc = CONFLICT;
    }

    /* If the `expected` key is locked or has changed, the result is CONFLICT although this process
     * still has the claim. The claim also remains if the commit was rejected because the queue is
     * full. */
    may_have_failed_condition = rc == CONFLICT && txn->commit.expected.key.p;
    if (may_have_failed_condition || txn->commit.result == JOBQ_EFULL)
        release_claim(txn, claim_read);
    return rc;
}

/* Returns 0, an error code, or CONFLICT. */
static int run_once(jobq__txn *txn, bool force, void (*change)(jobq__txn *, void *),
                    void *user_data)
{
    jobq_kv_read read = {.claim_ms = CLAIM_MS, .force = force};
    const int claimed = jobq__txn_try_claim(txn, &read);
    const int64_t old_wake_at_ms = txn->wake_at_ms;

    if (claimed <= 0)
        return claimed < 0 ? claimed : CONFLICT;
    change(txn, user_data);

    /* Suppose that `change` has added a schedule that is due in a minute. An idle worker may not
     * notice that wake_at_ms has changed to that future time. Setting it to now wakes a worker,
     * which then computes the real time from the stored timers. */
    if (txn->wake_at_ms != old_wake_at_ms && txn->wake_at_ms > txn->now_ms)
        txn->wake_at_ms = txn->now_ms;
    return commit_or_release(txn, &read);
}

/* Sleeps between two tries. A caller that waits for a locked key takes the claim with each try, and
 * would keep the workers from their rounds if its pauses did not grow. */
static void back_off(int64_t waited_ms)
{
    const uint64_t max_ms = (uint64_t)(PAUSE_MS + waited_ms / 8);

    jobq__fd_wait(/* only sleep */ -1, 1 + (int64_t)(jobq__rng_u64() % max_ms));
}

int jobq__txn_run(jobq__store *store, jobq_slice queue,
                  void (*change)(jobq__txn *txn, void *user_data), void *user_data)
{
    return jobq__txn_prefetch_and_run(store, queue, /* prefetch */ NULL, change, user_data);
}

int jobq__txn_prefetch_and_run(jobq__store *store, jobq_slice queue,
                               void (*prefetch)(jobq__txn *txn, void *user_data),
                               void (*change)(jobq__txn *txn, void *user_data), void *user_data)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t force_at_ms = started_ms + WAIT_MS;

    for (int64_t now_ms = started_ms; now_ms - started_ms < TIMEOUT_MS;
         now_ms = jobq__clock_mono_ms()) {
        const bool force = now_ms >= force_at_ms;
        jobq__txn txn;
        int rc;

        jobq__txn_init(&txn, store, queue);
        if (prefetch)
            prefetch(&txn, user_data);
        rc = run_once(&txn, force, change, user_data);
        jobq__txn_free(&txn);
        if (rc != CONFLICT)
            return rc;
        /* Two slow callers could take the claim from each other forever. Each therefore doubles its
         * total wait before it uses force again. */
        if (force)
            force_at_ms = now_ms + (now_ms - started_ms);
        back_off(now_ms - started_ms);
    }

    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                  "cannot update queue \"%.*s\": other processes kept it locked "
                                  "for %d seconds",
                                  (int)queue.n, (const char *)queue.p, TIMEOUT_MS / 1000);
}
