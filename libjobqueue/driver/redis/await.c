/* SPDX-License-Identifier: MIT
 *
 * Waiting for the end of one job (rule N7). Who waits says so in the queue for a while; from then
 * on scripts tell in a stream of its own what ends there, and a blocking read hears of it: of a job
 * in a stream by its place, of any other by its id. The read stays under way when the wait ends for
 * another reason, and the next wait in that queue goes on with it.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    BLOCK_MS = 10000,
    LATE_MS = 1000, /* so late the answer may be; then the server has gone silently */
    AWAITED_MS = 3 * BLOCK_MS,
    CONTROL_MS = 800,
    NO_QUEUE_MS = 100,
    ENTRY = 48,
    PLACE = 64
};

/* What the last look told. */
typedef struct {
    const jobq_wait *w;
    jobq_slice queue;
    bool ended;
    char place[PLACE], last[ENTRY];
} awaited;

static void keep(char *to, size_t room, jobq_slice text)
{
    snprintf(to, room, "%.*s", (int)text.n, (const char *)text.p);
}

static int look(rds_store *store, awaited *a)
{
    rds_value *values[2];
    rds_walk walk;
    int rc = jobq__redis_enter(store);

    if (rc < 0)
        return rc;
    jobq__redis_ask(store, "GET", ":control");
    jobq__redis_script(store, RDS_SCRIPT_JOB_STATUS, &a->queue, 1, 2);
    jobq__redis_word(&store->link, a->w->job.p, a->w->job.n);
    jobq__redis_number(&store->link, AWAITED_MS);
    rc = jobq__redis_round(store, values, 2, RDS_READS);
    for (size_t i = 0; i < 2 && rc == 0; i++)
        if (values[i]->type == RDS_ERROR)
            rc = jobq__redis_refused(store, values[i]);
    if (rc < 0)
        return rc;
    store->control = jobq__redis_number_of(values[0]);
    walk = (rds_walk){values[1], 0};
    a->ended = jobq__redis_int(&walk) != 0;
    keep(a->place, sizeof(a->place), jobq__redis_text(&walk));
    keep(a->last, sizeof(a->last), jobq__redis_text(&walk));
    return 0;
}

static void drop(rds_ends *ends)
{
    jobq__redis_hang_up(&ends->link);
    ends->asked = false;
}

static void write_key(rds_store *store, const awaited *a)
{
    jobq__buf_reset(&store->scratch);
    jobq__redis_add_base(store, &store->scratch, a->queue);
    jobq__buf_adds(&store->scratch, ":ended");
}

/* Where the calls go to now; a read that stands elsewhere hears nothing. */
static int connect_reader(rds_store *store, const awaited *a, rds_ends *ends, int64_t deadline_ms)
{
    if (ends->link.fd >= 0 && (ends->greetings != store->greetings ||
                               (store->cluster && ends->queue != jobq__redis_hash(a->queue)) ||
                               jobq__redis_is_stale(&ends->link)))
        drop(ends);
    if (ends->link.fd >= 0)
        return 0;
    write_key(store, a);
    if (store->scratch.failed)
        return jobq__error_nomem();
    ends->greetings = store->greetings;
    return jobq__redis_greet(store, &ends->link, false,
                             jobq__slice(store->scratch.p, store->scratch.n), deadline_ms);
}

static int ask(rds_store *store, const awaited *a, rds_ends *ends)
{
    const int64_t deadline = jobq__redis_connect_deadline(store);
    rds_link *link = &ends->link;
    int rc = connect_reader(store, a, ends, deadline);

    if (rc < 0)
        return rc;
    jobq__redis_clear(link);
    jobq__redis_begin(link, 8);
    jobq__redis_words(link, "XREAD");
    jobq__redis_words(link, "COUNT");
    jobq__redis_words(link, "100");
    jobq__redis_words(link, "BLOCK");
    jobq__redis_number(link, BLOCK_MS);
    jobq__redis_words(link, "STREAMS");
    write_key(store, a); /* the greeting may have used it */
    jobq__redis_word(link, store->scratch.p, store->scratch.n);
    jobq__redis_words(link, a->last);
    rc = store->scratch.failed ? jobq__error_nomem() : jobq__redis_send(link, deadline);
    ends->asked = rc == 0;
    ends->queue = jobq__redis_hash(a->queue);
    ends->until_ms = jobq__clock_mono_ms() + BLOCK_MS + LATE_MS;
    return rc;
}

/* What the read of an earlier wait brought is older than the look that follows; one over another
 * queue, or of a server that was left meanwhile, is of no use. */
static void reuse(const rds_store *store, const awaited *a, rds_ends *ends)
{
    rds_value *value;
    int rc;

    if (!ends->asked)
        return;
    rc = jobq__redis_peek(&ends->link, &value);
    jobq__arena_reset(&ends->link.arena);
    ends->asked = rc == 0;
    if (rc < 0 || (rc == 0 && (ends->queue != jobq__redis_hash(a->queue) ||
                               ends->greetings != store->greetings)))
        drop(ends);
    if (rc < 0)
        jobq__error_clear();
}

/* Is it one of those told, by its place or its id? */
static bool is_ours(const awaited *a, const rds_value *entry)
{
    const rds_value *fields = entry->count == 2 ? entry->item[1] : NULL;
    const rds_value *id = fields && fields->count == 2 ? fields->item[1] : NULL;

    if (!id || id->type != RDS_TEXT || fields->item[0]->type != RDS_TEXT)
        return true; /* whatever it is, a look says more */
    return strcmp(fields->item[0]->p, a->place) == 0 ||
           jobq__slice_equal(jobq__slice(id->p, id->n), a->w->job);
}

/* Another look is needed: its end was told, a whole page was (some may be gone), or the block is
 * over. Else the read goes on behind them. */
static bool wants_look(awaited *a, const rds_value *value)
{
    const rds_value *entries;

    if (value->count != 1 || value->item[0]->count != 2)
        return true;
    entries = value->item[0]->item[1];
    if (entries->count == 0 || entries->count >= 100)
        return true;
    for (size_t i = 0; i < entries->count; i++) {
        const rds_value *entry = entries->item[i];

        if (is_ours(a, entry))
            return true;
        keep(a->last, sizeof(a->last), jobq__slice(entry->item[0]->p, entry->item[0]->n));
    }
    return false;
}

static int64_t until(const awaited *a, const rds_ends *ends, int64_t end_ms)
{
    const int64_t now = jobq__clock_mono_ms();
    int64_t end = ends->until_ms < end_ms ? ends->until_ms : end_ms;

    return a->w->control && now + CONTROL_MS < end ? now + CONTROL_MS : end;
}

/* Sleeps until news came (JOBQ_WAIT_JOBS: look again), the descriptor is readable, or its end. */
static int sleep_on(const awaited *a, rds_link *link, int64_t deadline_ms)
{
    struct pollfd fds[2] = {{.fd = a->w->wake_fd, .events = POLLIN},
                            {.fd = link ? link->fd : -1, .events = POLLIN}};
    const int64_t left = deadline_ms - jobq__clock_mono_ms();
    int n = poll(fds, 2, left < 0 ? 0 : (int)left);

    if (n < 0)
        return jobq__refuse_wait("redis");
    return fds[0].revents ? JOBQ_WAIT_WOKEN : n > 0 ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

/* What the read brought. 1: look again, 0: read on. */
static int judge(rds_store *store, awaited *a, const rds_value *value)
{
    if (value->type != RDS_ERROR)
        return wants_look(a, value);
    if (!jobq__redis_cluster_note(store, value))
        return jobq__redis_refused(store, value);
    drop(&store->ends);
    poll(NULL, 0, NO_QUEUE_MS); /* as long as the slot has no place nothing is told */
    return 1;
}

static int read_news(rds_store *store, awaited *a, rds_ends *ends)
{
    rds_value *value;
    int rc = jobq__redis_peek(&ends->link, &value);

    if (rc <= 0)
        return rc;
    ends->asked = false;
    rc = judge(store, a, value);
    jobq__arena_reset(&ends->link.arena);
    return rc;
}

/* Whose time is over: the read's, which calls for a look, or the caller's? */
static int after_silence(rds_ends *ends, int64_t end_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (now_ms >= ends->until_ms)
        drop(ends);
    return now_ms < end_ms ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

/* Reads until something calls for a look: JOBQ_WAIT_JOBS. */
static int listen(rds_store *store, awaited *a, rds_ends *ends, int64_t end_ms)
{
    for (;;) {
        int rc = ends->asked ? 0 : ask(store, a, ends);

        if (rc == 0)
            rc = sleep_on(a, &ends->link, until(a, ends, end_ms));
        if (rc == JOBQ_WAIT_TIMEOUT)
            return after_silence(ends, end_ms);
        if (rc == JOBQ_WAIT_WOKEN || rc == JOBQ_EINTR)
            return rc;
        if (rc == JOBQ_WAIT_JOBS)
            rc = read_news(store, a, ends);
        if (rc < 0)
            drop(ends);
        if (rc != 0)
            return rc < 0 ? rc : JOBQ_WAIT_JOBS;
    }
}

/* Without its queue it may be anywhere: whoever waits looks now and then. */
static int pass_time(const jobq_wait *w, int64_t end_ms)
{
    const awaited a = {.w = w};
    const int64_t now = jobq__clock_mono_ms();
    const int64_t gap = w->poll_ms > 0 && w->poll_ms < NO_QUEUE_MS ? w->poll_ms : NO_QUEUE_MS;
    int rc = sleep_on(&a, NULL, now + gap < end_ms ? now + gap : end_ms);

    return rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms ? JOBQ_WAIT_JOBS : rc;
}

int jobq__redis_await(rds_store *store, const jobq_wait *w)
{
    const int64_t start = jobq__clock_mono_ms();
    const int64_t end = w->timeout_ms < 0 ? start + ((int64_t)1 << 40) : start + w->timeout_ms;
    rds_ends *ends = &store->ends;
    awaited a = {.w = w};
    int rc = JOBQ_WAIT_JOBS;

    if (!w->queues)
        return pass_time(w, end);
    a.queue = w->queues[0];
    reuse(store, &a, ends);
    while (rc == JOBQ_WAIT_JOBS) {
        rc = look(store, &a);
        if (rc < 0)
            return rc;
        if (a.ended)
            return JOBQ_WAIT_JOBS;
        if (w->control && *w->control != store->control)
            return JOBQ_WAIT_CONTROL;
        rc = listen(store, &a, ends, end);
    }
    return rc;
}
