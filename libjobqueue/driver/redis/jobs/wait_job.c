/* SPDX-License-Identifier: MIT
 *
 * Waits for one job to finish:
 *
 *   1. job_status.lua polls the job's status, and sets the queue's expiring flag :has_waiters.
 *   2. While that flag is set, scripts append an event to the stream :finished for each job that
 *      finishes. An event has the job's id and its location (its stream and entry id).
 *   3. The reader, a second connection, follows :finished with a blocking XREAD. When an event may
 *      concern the job, or the read times out, the wait continues with step 1.
 *
 * If the wait returns early, the XREAD stays outstanding for the next wait on that queue.
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    BLOCK_MS = 10000,       /* the timeout of XREAD */
    REPLY_MARGIN_MS = 1000, /* no reply this long after BLOCK_MS: the connection is dead */
    WAITER_FLAG_TTL_MS = 3 * BLOCK_MS, /* lifetime of :has_waiters */
    CONTROL_CHECK_MS = 800,            /* interval of checks for pause, restart and cancel */
    POLL_MS = 100,                     /* delay between polls when the stream cannot be read */
    EVENTS_PER_READ = 100,
    ENTRY_ID_SIZE = 48,
    LOCATION_SIZE = 64
};

/* Results of this file's helpers, in addition to JOBQ_WAIT_* and errors. */
enum { REPLY_ARRIVED = JOBQ_WAIT_CONTROL + 1, POLL_AGAIN };

/* The job's status at the last poll. */
typedef struct {
    const jobq_wait *params;
    jobq_slice queue;
    bool finished;
    char location[LOCATION_SIZE];
    char last_event_id[ENTRY_ID_SIZE]; /* the next XREAD of :finished starts after this */
} awaited_job;

static void copy_string(char *to, size_t size, jobq_slice from)
{
    snprintf(to, size, "%.*s", (int)from.n, (const char *)from.p);
}

/* Also reads the control version. */
static int poll_job_status(rds_store *store, awaited_job *awaited)
{
    rds_reply **replies;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    jobq__redis_add_get(store, ":control");
    jobq__redis_begin_script(store, RDS_SCRIPT_JOB_STATUS, &awaited->queue, 1, /* argc */ 2);
    jobq__redis_add_slice(&store->conn, awaited->params->job);
    jobq__redis_add_int(&store->conn, WAITER_FLAG_TTL_MS);
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    store->control_version = jobq__redis_to_int(replies[0]);
    iter = (rds_iter){replies[1], 0};
    awaited->finished = jobq__redis_next_int(&iter) != 0;
    copy_string(awaited->location, sizeof(awaited->location), jobq__redis_next_string(&iter));
    copy_string(awaited->last_event_id, sizeof(awaited->last_event_id),
                jobq__redis_next_string(&iter));
    return 0;
}

static void close_reader(rds_finished_reader *reader)
{
    jobq__redis_close_conn(&reader->conn);
    reader->read_pending = false;
}

/* Connects the reader to the queue's server. It reconnects whenever the command connection has done
 * so, because after a failover the old server receives no events. */
static int connect_reader(rds_store *store, const awaited_job *awaited, rds_finished_reader *reader,
                          int64_t deadline_ms)
{
    const bool has_reconnected = reader->connection_count != store->connection_count;
    const bool may_need_other_node =
        store->cluster && reader->queue_hash != jobq__redis_queue_hash(awaited->queue);
    const jobq__buf *key;

    if (reader->conn.fd >= 0 &&
        (has_reconnected || may_need_other_node || jobq__redis_is_stale(&reader->conn)))
        close_reader(reader);
    if (reader->conn.fd >= 0)
        return 0;

    key = jobq__redis_queue_key(store, awaited->queue, ":finished");
    if (key->failed)
        return jobq__error_nomem();
    reader->connection_count = store->connection_count;
    return jobq__redis_connect(store, &reader->conn, /* check_server */ false,
                               jobq__slice(key->p, key->n), deadline_ms);
}

static int send_xread(rds_store *store, const awaited_job *awaited, rds_finished_reader *reader)
{
    const int64_t deadline = jobq__redis_connect_deadline(store);
    rds_conn *conn = &reader->conn;
    int rc = connect_reader(store, awaited, reader, deadline);

    if (rc < 0)
        return rc;

    jobq__redis_reset_pipeline(conn);
    jobq__redis_begin_command(conn, "XREAD COUNT", 6);
    jobq__redis_add_int(conn, EVENTS_PER_READ);
    jobq__redis_add_string(conn, "BLOCK");
    jobq__redis_add_int(conn, BLOCK_MS);
    jobq__redis_add_string(conn, "STREAMS");
    jobq__redis_add_buf(conn, jobq__redis_queue_key(store, awaited->queue, ":finished"));
    jobq__redis_add_string(conn, awaited->last_event_id);
    rc = jobq__redis_send(conn, deadline);
    reader->read_pending = rc == 0;
    reader->queue_hash = jobq__redis_queue_hash(awaited->queue);
    reader->until_ms = jobq__clock_mono_ms() + BLOCK_MS + REPLY_MARGIN_MS;
    return rc;
}

/* Deals with an XREAD that an earlier wait left outstanding. If its reply has arrived, that is
 * discarded, because a poll follows anyway. Otherwise the read is kept if it is for the same queue
 * and server. */
static void clean_up_previous_read(const rds_store *store, const awaited_job *awaited,
                                   rds_finished_reader *reader)
{
    rds_reply *reply;
    int rc;

    if (!reader->read_pending)
        return;
    rc = jobq__redis_try_receive(&reader->conn, &reply);
    jobq__arena_reset(&reader->conn.arena);
    if (rc < 0) {
        close_reader(reader);
        jobq__error_clear();
    } else if (rc > 0) { /* the reply has arrived */
        reader->read_pending = false;
    } else if (reader->queue_hash != jobq__redis_queue_hash(awaited->queue) ||
               reader->connection_count != store->connection_count) {
        close_reader(reader);
    }
}

/* An entry is [entry id, [location, job id]]. A match of either is enough, because a wrong match
 * only costs a poll. */
static bool may_concern_job(const awaited_job *awaited, const rds_reply *entry)
{
    const rds_reply *fields = entry->count == 2 ? entry->item[1] : NULL;
    const rds_reply *id = fields && fields->count == 2 ? fields->item[1] : NULL;

    if (!id || id->type != RDS_STRING || fields->item[0]->type != RDS_STRING)
        return true; /* unknown format: poll to be safe */
    return strcmp(fields->item[0]->p, awaited->location) == 0 ||
           jobq__slice_equal(jobq__slice(id->p, id->n), awaited->params->job);
}

/* Advances awaited->last_event_id past the events of other jobs. Returns true if the status must be
 * polled: an event may concern the job, XREAD timed out, or the reply is full, in which case Redis
 * may have trimmed events that were not read. */
static bool scan_events(awaited_job *awaited, const rds_reply *reply)
{
    const rds_reply *entries;

    if (reply->count != 1 || reply->item[0]->count != 2)
        return true;
    entries = reply->item[0]->item[1];
    if (entries->count == 0 || entries->count >= EVENTS_PER_READ)
        return true;
    for (size_t i = 0; i < entries->count; i++) {
        const rds_reply *entry = entries->item[i];

        if (may_concern_job(awaited, entry))
            return true;
        copy_string(awaited->last_event_id, sizeof(awaited->last_event_id),
                    jobq__slice(entry->item[0]->p, entry->item[0]->n));
    }
    return false;
}

static int64_t next_deadline(const awaited_job *awaited, const rds_finished_reader *reader,
                             int64_t end_ms)
{
    const int64_t deadline_ms = jobq__min(reader->until_ms, end_ms);

    if (!awaited->params->control_version)
        return deadline_ms;
    return jobq__min(deadline_ms, jobq__clock_mono_ms() + CONTROL_CHECK_MS);
}

/* Returns REPLY_ARRIVED when `conn` (which may be NULL) is readable, JOBQ_WAIT_WOKEN when wake_fd
 * is, JOBQ_WAIT_TIMEOUT at the deadline, or an error. */
static int sleep_on(int wake_fd, rds_conn *conn, int64_t deadline_ms)
{
    struct pollfd fds[2] = {{.fd = wake_fd, .events = POLLIN},
                            {.fd = conn ? conn->fd : -1, .events = POLLIN}};
    const int64_t remaining_ms = deadline_ms - jobq__clock_mono_ms();
    int n = poll(fds, 2, remaining_ms < 0 ? 0 : (int)remaining_ms);

    if (n < 0)
        return jobq__error_wait_failed("redis");
    if (fds[0].revents)
        return JOBQ_WAIT_WOKEN;
    return n > 0 ? REPLY_ARRIVED : JOBQ_WAIT_TIMEOUT;
}

/* Reads the reply to XREAD if it has arrived, and tells whether to poll the job's status again. */
static int read_events(rds_store *store, awaited_job *awaited, rds_finished_reader *reader,
                       bool *must_poll)
{
    rds_reply *reply;
    const int received = jobq__redis_try_receive(&reader->conn, &reply);
    int rc = 0;

    if (received <= 0)
        return received;

    reader->read_pending = false;
    if (reply->type != RDS_ERROR) {
        *must_poll = scan_events(awaited, reply);
    } else if (jobq__redis_cluster_check_redirect(store, reply)) {
        close_reader(reader);
        poll(NULL, 0, POLL_MS); /* avoid a busy loop while the hash slot migrates */
        *must_poll = true;
    } else {
        rc = jobq__redis_reply_error(store, reply);
    }
    jobq__arena_reset(&reader->conn.arena);
    return rc;
}

/* Closes the reader if its reply is overdue. Reports a timeout if the caller's deadline has passed,
 * and otherwise requests another poll. */
static int handle_timeout(rds_finished_reader *reader, int64_t end_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (now_ms >= reader->until_ms)
        close_reader(reader);
    return now_ms < end_ms ? POLL_AGAIN : JOBQ_WAIT_TIMEOUT;
}

/* Step 3. Returns POLL_AGAIN, or the result with which the whole wait ends. */
static int wait_for_events(rds_store *store, awaited_job *awaited, rds_finished_reader *reader,
                           int64_t end_ms)
{
    bool must_poll = false;

    while (!must_poll) {
        int rc = reader->read_pending ? 0 : send_xread(store, awaited, reader);

        if (rc == 0)
            rc = sleep_on(awaited->params->wake_fd, &reader->conn,
                          next_deadline(awaited, reader, end_ms));
        if (rc == JOBQ_WAIT_TIMEOUT)
            return handle_timeout(reader, end_ms);
        if (rc == JOBQ_WAIT_WOKEN || rc == JOBQ_EINTR)
            return rc;
        if (rc == REPLY_ARRIVED)
            rc = read_events(store, awaited, reader, &must_poll);
        if (rc < 0) {
            close_reader(reader);
            return rc;
        }
    }
    return POLL_AGAIN;
}

/* If the job's queue is unknown there is no stream to read. This sleeps briefly and reports that
 * the job may have finished, so that the caller looks it up again. */
static int sleep_poll_interval(const jobq_wait *params, int64_t end_ms)
{
    const int64_t now = jobq__clock_mono_ms();
    const int64_t interval_ms =
        params->poll_ms > 0 && params->poll_ms < POLL_MS ? params->poll_ms : POLL_MS;
    int rc = sleep_on(params->wake_fd, NULL, jobq__min(now + interval_ms, end_ms));

    return rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms ? JOBQ_WAIT_JOBS : rc;
}

/* params->queues points to the job's queue, or is NULL if that is unknown. */
int jobq__redis_wait_for_job(rds_store *store, const jobq_wait *params)
{
    const int64_t start = jobq__clock_mono_ms();
    const int64_t end = params->timeout_ms < 0 ? INT64_MAX : start + params->timeout_ms;
    rds_finished_reader *reader = &store->finished_reader;
    awaited_job awaited = {.params = params};
    int rc = POLL_AGAIN;

    if (!params->queues)
        return sleep_poll_interval(params, end);

    awaited.queue = params->queues[0];
    clean_up_previous_read(store, &awaited, reader);
    while (rc == POLL_AGAIN) {
        rc = poll_job_status(store, &awaited);
        if (rc < 0)
            return rc;
        if (awaited.finished)
            return JOBQ_WAIT_JOBS;
        if (params->control_version && *params->control_version != store->control_version)
            return JOBQ_WAIT_CONTROL;
        rc = wait_for_events(store, &awaited, reader, end);
    }
    return rc;
}
