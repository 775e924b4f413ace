/* SPDX-License-Identifier: MIT
 *
 * Finds the master through Sentinel. In a planned failover the old master keeps accepting writes
 * for about ten seconds and then discards them, so waiting for a connection error is not enough.
 * The handle subscribes to the failover events of every sentinel (only the one that leads a
 * failover announces its start) and checks for an event before each operation.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    SENTINEL_PORT = 26379,
    TIMEOUT_MS = 1000,      /* per sentinel */
    SHORT_TIMEOUT_MS = 250, /* once another sentinel has answered */
    PROMOTION_WAIT_MS = 3000,
    RECHECK_MS = 10000, /* in case the subscriptions are half-open */
    MAX_SENTINELS = 16,
};

struct rds_sentinels {
    const jobq_driver_config *config;
    rds_address addresses[MAX_SENTINELS];
    rds_link links[MAX_SENTINELS]; /* subscribed to failover events */
    size_t count, first;           /* `first` answered last time and is asked first */
    int64_t checked_ms;            /* monotonic clock */
};

typedef struct {
    rds_address master;
    int64_t epoch;  /* the answer with the highest epoch is the newest */
    bool promoting; /* a failover has started, and the new master is not known yet */
} sentinel_answer;

/* If there is only one host, the DSN parser has already split off its port. */
static bool next_sentinel(const jobq_driver_config *config, const char **list, rds_address *out)
{
    if (memchr(config->host.p, ',', config->host.n))
        return jobq__redis_next_address(list, SENTINEL_PORT, out);
    *list += strlen(*list);
    if (config->host.n >= sizeof(out->host))
        return false;
    memcpy(out->host, config->host.p, config->host.n + 1);
    out->port = config->port ? config->port : SENTINEL_PORT;
    return true;
}

int jobq__redis_check_sentinels(const jobq_driver_config *config)
{
    const char *list = config->host.n ? config->host.p : "";
    bool good = *list && config->path.n && *(const char *)config->path.p != '/';
    rds_address address;

    for (size_t count = 0; good && *list; count++)
        good = count < MAX_SENTINELS && next_sentinel(config, &list, &address);
    if (good)
        return 0;
    return jobq__error_set_driver(
        JOBQ_ECONF, JOBQ__FATAL, NULL, 0,
        "redis: the dsn names no sentinels and master (allowed: "
        "redis-sentinel://host1:26379,host2:26379/master/0, up to 16 hosts)");
}

/* The reply is a host and a port, or nil for an unknown master name. */
static int read_address(const rds_value *value, jobq_slice name, rds_address *out)
{
    rds_walk walk = {value, 0};
    jobq_slice host;

    if (value->type == RDS_ERROR)
        return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "redis", 0,
                                      "redis: the sentinel says: %s", value->p);
    host = jobq__redis_next_string(&walk);
    out->port = (int)jobq__redis_next_int(&walk);
    if (host.n == 0 || host.n >= sizeof(out->host) || out->port < 1)
        return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
                                      "redis: the sentinels know no master \"%.*s\"", (int)name.n,
                                      (const char *)name.p);
    memcpy(out->host, host.p, host.n);
    out->host[host.n] = '\0';
    return 0;
}

rds_sentinels *jobq__redis_sentinels_new(const jobq_driver_config *config)
{
    rds_sentinels *s = jobq__zalloc(sizeof(*s));

    if (!s)
        return NULL;
    s->config = config;
    for (const char *list = config->host.p; *list; s->count++) {
        next_sentinel(config, &list, &s->addresses[s->count]);
        s->links[s->count].fd = -1;
    }
    return s;
}

void jobq__redis_sentinels_free(rds_sentinels *s)
{
    for (size_t i = 0; s && i < s->count; i++)
        jobq__redis_free_link(&s->links[i]);
    jobq__free(s);
}

static void add_command(rds_link *link, const char *subcommand, jobq_slice name)
{
    jobq__redis_begin_command(link, 3);
    jobq__redis_add_string(link, "SENTINEL");
    jobq__redis_add_string(link, subcommand);
    jobq__redis_add_arg(link, name.p, name.n);
}

/* The value of a field in the reply to SENTINEL MASTER, or "". */
static const char *field(const rds_value *reply, const char *name)
{
    rds_walk walk = {reply, 0};

    while (jobq__redis_has_next(&walk)) {
        const bool found = strcmp(jobq__redis_next_string(&walk).p, name) == 0;
        const char *value = jobq__redis_next_string(&walk).p;

        if (found)
            return value;
    }
    return "";
}

/* Queries one sentinel and leaves its connection subscribed. */
static int query_one(rds_sentinels *s, size_t index, sentinel_answer *out, int64_t deadline_ms)
{
    enum { EVENTS = 3 };
    static const char *const events[EVENTS] = {"+try-failover", "+promoted-slave",
                                               "+switch-master"};
    const jobq_slice name = {s->config->path.p, strcspn(s->config->path.p, "/")};
    rds_link *link = &s->links[index];
    rds_value *replies[2 + EVENTS];
    int rc = jobq__redis_dial(s->config, &s->addresses[index], link, deadline_ms);

    if (rc < 0)
        return rc;
    jobq__arena_reset(&link->arena);
    add_command(link, "MASTER", name);
    add_command(link, "GET-MASTER-ADDR-BY-NAME", name);
    for (size_t i = 0; i < EVENTS; i++) {
        jobq__redis_begin_command(link, 2);
        jobq__redis_add_string(link, "SUBSCRIBE");
        jobq__redis_add_string(link, events[i]);
    }
    rc = jobq__redis_send(link, deadline_ms);
    rc = rc ? rc : jobq__redis_receive(link, 2 + EVENTS, replies, deadline_ms);
    rc = rc ? rc : read_address(replies[1], name, &out->master);
    if (rc != 0) {
        jobq__redis_close_link(link);
        return rc;
    }
    out->epoch = strtoll(field(replies[0], "config-epoch"), NULL, 10);
    out->promoting = strstr(field(replies[0], "flags"), "failover_in_progress") &&
                     strcmp(field(replies[0], "ip"), out->master.host) == 0 &&
                     strtol(field(replies[0], "port"), NULL, 10) == out->master.port;
    return 0;
}

static int query_all(rds_sentinels *s, sentinel_answer *newest, int64_t deadline_ms)
{
    const size_t first = s->first;
    bool answered = false;
    int rc = JOBQ_ECONNECT;

    for (size_t i = 0; i < s->count; i++) {
        const size_t index = (first + i) % s->count;
        const int64_t limit_ms = jobq__clock_mono_ms() + (answered ? SHORT_TIMEOUT_MS : TIMEOUT_MS);
        sentinel_answer answer = {0};

        rc = query_one(s, index, &answer, jobq__redis_earliest(limit_ms, deadline_ms));
        if (rc < 0)
            continue;
        if (!answered || answer.epoch > newest->epoch ||
            (answer.epoch == newest->epoch && answer.promoting)) {
            *newest = answer;
            s->first = index;
        }
        answered = true;
    }
    s->checked_ms = jobq__clock_mono_ms();
    if (answered)
        jobq__error_clear();
    return answered ? 0 : rc;
}

/* Whether an event arrives, or a subscription closes, before the deadline. */
static bool wait_for_event(rds_sentinels *s, int64_t deadline_ms)
{
    struct pollfd fds[MAX_SENTINELS];
    rds_value *event;
    int n;

    for (size_t i = 0; i < s->count; i++) {
        if (s->links[i].fd >= 0 && jobq__redis_reader_next(s->links[i].reader, &event) != 0)
            return true; /* it was received together with the replies */
        fds[i] = (struct pollfd){.fd = s->links[i].fd, .events = POLLIN};
    }
    do {
        const int64_t left_ms = deadline_ms - jobq__clock_mono_ms();

        n = poll(fds, s->count, left_ms > 0 ? (int)left_ms : 0);
    } while (n < 0 && errno == EINTR);
    return n > 0;
}

int jobq__redis_find_master(rds_sentinels *s, rds_address *out, int64_t deadline_ms)
{
    const int64_t give_up_ms =
        jobq__redis_earliest(jobq__clock_mono_ms() + PROMOTION_WAIT_MS, deadline_ms);
    sentinel_answer answer = {0};
    int rc;

    /* Writes to the old master would be lost. If the failover stalls, that master stays in use. */
    do
        rc = query_all(s, &answer, deadline_ms);
    while (rc == 0 && answer.promoting && jobq__clock_mono_ms() < give_up_ms &&
           wait_for_event(s, give_up_ms));
    if (rc == 0)
        *out = answer.master;
    return rc;
}

bool jobq__redis_master_needs_check(rds_sentinels *s)
{
    return jobq__clock_mono_ms() - s->checked_ms >= RECHECK_MS || wait_for_event(s, 0);
}

static int check_quorum(const jobq_driver_config *config, const rds_address *sentinel,
                        jobq_slice name, rds_link *link, rds_value **reply_out, int64_t deadline_ms)
{
    int rc = jobq__redis_dial(config, sentinel, link, deadline_ms);

    if (rc < 0)
        return rc;
    add_command(link, "CKQUORUM", name);
    rc = jobq__redis_send(link, deadline_ms);
    return rc ? rc : jobq__redis_receive(link, 1, reply_out, deadline_ms);
}

/* The first reply decides. The other sentinels are queried only to count the unreachable ones. */
int jobq__redis_check_quorum(const jobq_driver_config *config, size_t *asked_out,
                             size_t *silent_out, char *message, size_t size, int64_t deadline_ms)
{
    const char *list = config->host.p, *path = config->path.p;
    const jobq_slice name = {path, strcspn(path, "/")};
    bool replied = false, good = false;

    snprintf(message, size, "no sentinel answers");
    while (*list) {
        int64_t node_deadline = jobq__clock_mono_ms() + TIMEOUT_MS;
        rds_link link = {.fd = -1};
        rds_address sentinel;
        rds_value *value = NULL;

        if (!next_sentinel(config, &list, &sentinel))
            continue;
        ++*asked_out;
        if (check_quorum(config, &sentinel, name, &link, &value,
                         node_deadline < deadline_ms ? node_deadline : deadline_ms) < 0) {
            ++*silent_out;
        } else if (!replied && value) {
            replied = true;
            good = value->type == RDS_STATUS;
            snprintf(message, size, "%s", value->p ? value->p : "");
        }
        jobq__redis_free_link(&link);
    }
    return good ? 0 : JOBQ_ECONNECT;
}
