/* SPDX-License-Identifier: MIT
 *
 * Waits for one job to finish. The client sets an expiring flag on the queue. While it is set,
 * scripts append finished jobs to the queue's :finished stream, which the client reads with a blocking
 * XREAD. Jobs are identified by their stream position or, if they have none, by id. If the wait
 * returns early, the XREAD stays outstanding for the next wait on that queue.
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
    LATE_MS = 1000, /* a reply this late means that the connection is dead */
    AWAITED_MS = 3 * BLOCK_MS,
    CONTROL_MS = 800,
    NO_QUEUE_MS = 100,
    ENTRY_ID_SIZE = 48,
    POSITION_SIZE = 64
};

/* The job's status at the last poll. */
typedef struct {
    const jobq_wait *w;
    jobq_slice queue;
    bool ended;
    char position[POSITION_SIZE], last[ENTRY_ID_SIZE];
} awaited_job;

static void copy_string(char *to, size_t size, jobq_slice text)
{
    snprintf(to, size, "%.*s", (int)text.n, (const char *)text.p);
}

static int poll_job_status(rds_store *store, awaited_job *a)
{
    rds_value *values[2];
    rds_walk walk;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_add_prefix_command(store, "GET", ":control");
    jobq__redis_begin_script(store, RDS_SCRIPT_JOB_STATUS, &a->queue, 1, 2);
    jobq__redis_add_arg(&store->link, a->w->job.p, a->w->job.n);
    jobq__redis_add_int(&store->link, AWAITED_MS);
    rc = jobq__redis_round_trip(store, values, 2, RDS_READS);
    for (size_t i = 0; i < 2 && rc == 0; i++)
        if (values[i]->type == RDS_ERROR)
            rc = jobq__redis_reply_error(store, values[i]);
    if (rc < 0)
        return rc;
    store->control = jobq__redis_number_of(values[0]);
    walk = (rds_walk){values[1], 0};
    a->ended = jobq__redis_next_int(&walk) != 0;
    copy_string(a->position, sizeof(a->position), jobq__redis_next_string(&walk));
    copy_string(a->last, sizeof(a->last), jobq__redis_next_string(&walk));
    return 0;
}

static void close_reader(rds_finished_reader *ends)
{
    jobq__redis_close_link(&ends->link);
    ends->read_pending = false;
}

static void write_key(rds_store *store, const awaited_job *a)
{
    jobq__buf_reset(&store->scratch);
    jobq__redis_add_base(store, &store->scratch, a->queue);
    jobq__buf_adds(&store->scratch, ":finished");
}

/* Reconnects whenever the command connection has, because a former master receives no events. */
static int connect_reader(rds_store *store, const awaited_job *a, rds_finished_reader *ends,
                          int64_t deadline_ms)
{
    if (ends->link.fd >= 0 && (ends->connection_count != store->connection_count ||
                               (store->cluster && ends->queue != jobq__redis_hash(a->queue)) ||
                               jobq__redis_is_stale(&ends->link)))
        close_reader(ends);
    if (ends->link.fd >= 0)
        return 0;
    write_key(store, a);
    if (store->scratch.failed)
        return jobq__error_nomem();
    ends->connection_count = store->connection_count;
    return jobq__redis_connect(store, &ends->link, false,
                               jobq__slice(store->scratch.p, store->scratch.n), deadline_ms);
}

static int send_xread(rds_store *store, const awaited_job *a, rds_finished_reader *ends)
{
    const int64_t deadline = jobq__redis_connect_deadline(store);
    rds_link *link = &ends->link;
    int rc = connect_reader(store, a, ends, deadline);

    if (rc < 0)
        return rc;
    jobq__redis_reset_pipeline(link);
    jobq__redis_begin_command(link, 8);
    jobq__redis_add_string(link, "XREAD");
    jobq__redis_add_string(link, "COUNT");
    jobq__redis_add_string(link, "100");
    jobq__redis_add_string(link, "BLOCK");
    jobq__redis_add_int(link, BLOCK_MS);
    jobq__redis_add_string(link, "STREAMS");
    write_key(store, a); /* the handshake may have overwritten the scratch buffer */
    jobq__redis_add_arg(link, store->scratch.p, store->scratch.n);
    jobq__redis_add_string(link, a->last);
    rc = store->scratch.failed ? jobq__error_nomem() : jobq__redis_send(link, deadline);
    ends->read_pending = rc == 0;
    ends->queue = jobq__redis_hash(a->queue);
    ends->until_ms = jobq__clock_mono_ms() + BLOCK_MS + LATE_MS;
    return rc;
}

/* Discards the reply to an earlier wait, which the next poll supersedes. An outstanding read is
 * kept only if it is for the same queue and server. */
static void reuse_pending_read(const rds_store *store, const awaited_job *a,
                               rds_finished_reader *ends)
{
    rds_value *value;
    int rc;

    if (!ends->read_pending)
        return;
    rc = jobq__redis_try_receive(&ends->link, &value);
    jobq__arena_reset(&ends->link.arena);
    ends->read_pending = rc == 0;
    if (rc < 0 || (rc == 0 && (ends->queue != jobq__redis_hash(a->queue) ||
                               ends->connection_count != store->connection_count)))
        close_reader(ends);
    if (rc < 0)
        jobq__error_clear();
}

static bool matches_job(const awaited_job *a, const rds_value *entry)
{
    const rds_value *fields = entry->count == 2 ? entry->item[1] : NULL;
    const rds_value *id = fields && fields->count == 2 ? fields->item[1] : NULL;

    if (!id || id->type != RDS_TEXT || fields->item[0]->type != RDS_TEXT)
        return true; /* unknown format: poll to be safe */
    return strcmp(fields->item[0]->p, a->position) == 0 ||
           jobq__slice_equal(jobq__slice(id->p, id->n), a->w->job);
}

/* Returns true if the job finished, the read timed out, or the page was full and events may have
 * been trimmed. Otherwise advances the read position. */
static bool needs_poll(awaited_job *a, const rds_value *value)
{
    const rds_value *entries;

    if (value->count != 1 || value->item[0]->count != 2)
        return true;
    entries = value->item[0]->item[1];
    if (entries->count == 0 || entries->count >= 100)
        return true;
    for (size_t i = 0; i < entries->count; i++) {
        const rds_value *entry = entries->item[i];

        if (matches_job(a, entry))
            return true;
        copy_string(a->last, sizeof(a->last), jobq__slice(entry->item[0]->p, entry->item[0]->n));
    }
    return false;
}

static int64_t next_deadline(const awaited_job *a, const rds_finished_reader *ends, int64_t end_ms)
{
    const int64_t now = jobq__clock_mono_ms();
    int64_t end = ends->until_ms < end_ms ? ends->until_ms : end_ms;

    return a->w->control_version && now + CONTROL_MS < end ? now + CONTROL_MS : end;
}

/* Sleeps until a reply (JOBQ_WAIT_JOBS), a wake-up or the deadline. */
static int sleep_on(const awaited_job *a, rds_link *link, int64_t deadline_ms)
{
    struct pollfd fds[2] = {{.fd = a->w->wake_fd, .events = POLLIN},
                            {.fd = link ? link->fd : -1, .events = POLLIN}};
    const int64_t left = deadline_ms - jobq__clock_mono_ms();
    int n = poll(fds, 2, left < 0 ? 0 : (int)left);

    if (n < 0)
        return jobq__error_wait_failed("redis");
    return fds[0].revents ? JOBQ_WAIT_WOKEN : n > 0 ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

/* Returns 1 to poll the job again, 0 to continue reading, or an error. */
static int handle_reply(rds_store *store, awaited_job *a, const rds_value *value)
{
    if (value->type != RDS_ERROR)
        return needs_poll(a, value);
    if (!jobq__redis_cluster_check_redirect(store, value))
        return jobq__redis_reply_error(store, value);
    close_reader(&store->ends);
    poll(NULL, 0, NO_QUEUE_MS); /* avoid a busy loop while the slot is moving */
    return 1;
}

static int read_events(rds_store *store, awaited_job *a, rds_finished_reader *ends)
{
    rds_value *value;
    int rc = jobq__redis_try_receive(&ends->link, &value);

    if (rc <= 0)
        return rc;
    ends->read_pending = false;
    rc = handle_reply(store, a, value);
    jobq__arena_reset(&ends->link.arena);
    return rc;
}

/* Reports a timeout if the caller's deadline has passed, and otherwise requests another poll. */
static int handle_timeout(rds_finished_reader *ends, int64_t end_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (now_ms >= ends->until_ms)
        close_reader(ends);
    return now_ms < end_ms ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

/* Returns JOBQ_WAIT_JOBS when the job's status should be polled again. */
static int wait_for_events(rds_store *store, awaited_job *a, rds_finished_reader *ends,
                           int64_t end_ms)
{
    for (;;) {
        int rc = ends->read_pending ? 0 : send_xread(store, a, ends);

        if (rc == 0)
            rc = sleep_on(a, &ends->link, next_deadline(a, ends, end_ms));
        if (rc == JOBQ_WAIT_TIMEOUT)
            return handle_timeout(ends, end_ms);
        if (rc == JOBQ_WAIT_WOKEN || rc == JOBQ_EINTR)
            return rc;
        if (rc == JOBQ_WAIT_JOBS)
            rc = read_events(store, a, ends);
        if (rc < 0)
            close_reader(ends);
        if (rc != 0)
            return rc < 0 ? rc : JOBQ_WAIT_JOBS;
    }
}

/* If the job's queue is unknown there is no stream to read, so the caller has to poll. */
static int sleep_poll_interval(const jobq_wait *w, int64_t end_ms)
{
    const awaited_job a = {.w = w};
    const int64_t now = jobq__clock_mono_ms();
    const int64_t gap = w->poll_ms > 0 && w->poll_ms < NO_QUEUE_MS ? w->poll_ms : NO_QUEUE_MS;
    int rc = sleep_on(&a, NULL, now + gap < end_ms ? now + gap : end_ms);

    return rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms ? JOBQ_WAIT_JOBS : rc;
}

int jobq__redis_await(rds_store *store, const jobq_wait *w)
{
    const int64_t start = jobq__clock_mono_ms();
    const int64_t end = w->timeout_ms < 0 ? start + ((int64_t)1 << 40) : start + w->timeout_ms;
    rds_finished_reader *ends = &store->ends;
    awaited_job a = {.w = w};
    int rc = JOBQ_WAIT_JOBS;

    if (!w->queues)
        return sleep_poll_interval(w, end);
    a.queue = w->queues[0];
    reuse_pending_read(store, &a, ends);
    while (rc == JOBQ_WAIT_JOBS) {
        rc = poll_job_status(store, &a);
        if (rc < 0)
            return rc;
        if (a.ended)
            return JOBQ_WAIT_JOBS;
        if (w->control_version && *w->control_version != store->control)
            return JOBQ_WAIT_CONTROL;
        rc = wait_for_events(store, &a, ends, end);
    }
    return rc;
}
