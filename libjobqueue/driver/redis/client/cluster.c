/* SPDX-License-Identifier: MIT
 *
 * Redis Cluster client: keeps the slot table and a connection to each master in use, and routes
 * pipelined commands by key. A command that fails with MOVED, ASK, TRYAGAIN or NOSCRIPT was not
 * executed, so it is resent. Other failures are returned to the caller.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    CLUSTER_PORT = 6379,
    NODE_TIMEOUT_MS = 1000,
    RETRY_DELAY_MS = 20,
    IMMEDIATE_RETRIES = 5,
    NO_OWNER = 0xffff
};

typedef struct {
    rds_address address;
    rds_link link;
    bool master;        /* owns at least one slot */
    bool needs_scripts; /* load the scripts before the next command */
    size_t replies;     /* expected in this round trip */
    rds_value **values;
} node;

struct rds_cluster {
    node **nodes;
    size_t count;
    size_t preferred;          /* the node that is asked for the slot table first */
    uint16_t owner[RDS_SLOTS]; /* index into `nodes`, or NO_OWNER */
    bool known;                /* the slot table is loaded and not known to be stale */
};

typedef struct {
    size_t command;
    node *asked; /* target of an ASK redirect; NULL = the slot's owner */
    node *sent_to;
    size_t reply; /* index into that node's replies */
} pending_command;

static int config_error(const char *what)
{
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, NULL, 0, "redis: %s", what);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static node *find_node(rds_cluster *c, const rds_address *address)
{
    node **nodes, *one;

    for (size_t i = 0; i < c->count; i++)
        if (jobq__redis_same_address(&c->nodes[i]->address, address))
            return c->nodes[i];
    one = c->count < NO_OWNER ? jobq__zalloc(sizeof(*one)) : NULL;
    nodes = one ? jobq__realloc(c->nodes, (c->count + 1) * sizeof(node *)) : NULL;
    if (!nodes) {
        jobq__free(one);
        return NULL;
    }
    one->address = *address;
    one->link.fd = -1;
    c->nodes = nodes;
    c->nodes[c->count++] = one;
    return one;
}

static size_t node_index(const rds_cluster *c, const node *one)
{
    size_t i = 0;

    while (c->nodes[i] != one)
        i++;
    return i;
}

static int connect_node(rds_store *store, node *one, int64_t deadline_ms)
{
    if (one->link.fd >= 0 && jobq__redis_is_stale(&one->link))
        jobq__redis_close_link(&one->link);
    if (one->link.fd >= 0)
        return 0;
    return jobq__redis_connect_to(store, &one->link, true, &one->address, deadline_ms);
}

static int invalid_seeds_error(void)
{
    return config_error(
        "the dsn names no servers (allowed: redis-cluster://host1:7000,host2:7001)");
}

/* Adds the hosts of the DSN, which need not be masters. */
static int add_seeds(rds_cluster *c, const jobq_driver_config *config)
{
    const char *list = config->host.n ? config->host.p : "";
    rds_address address = {.port = config->port ? config->port : CLUSTER_PORT};

    if (!*list)
        return invalid_seeds_error();
    if (!memchr(list, ',', config->host.n)) { /* the DSN parser has split off the port */
        if (config->host.n >= sizeof(address.host))
            return invalid_seeds_error();
        memcpy(address.host, list, config->host.n + 1);
        return find_node(c, &address) ? 0 : jobq__error_nomem();
    }
    while (*list) {
        if (!jobq__redis_next_address(&list, CLUSTER_PORT, &address))
            return invalid_seeds_error();
        if (!find_node(c, &address))
            return jobq__error_nomem();
    }
    return 0;
}

int jobq__redis_cluster_open(rds_store *store)
{
    store->cluster = jobq__zalloc(sizeof(*store->cluster));
    if (!store->cluster)
        return jobq__error_nomem();
    memset(store->cluster->owner, 0xff, sizeof(store->cluster->owner));
    return add_seeds(store->cluster, store->config);
}

void jobq__redis_cluster_free(rds_cluster *c)
{
    if (!c)
        return;
    for (size_t i = 0; i < c->count; i++) {
        jobq__redis_free_link(&c->nodes[i]->link);
        jobq__free(c->nodes[i]);
    }
    jobq__free(c->nodes);
    jobq__free(c);
}

void jobq__redis_cluster_disconnect(rds_store *store)
{
    rds_cluster *c = store->cluster;

    for (size_t i = 0; i < c->count; i++)
        jobq__redis_close_link(&c->nodes[i]->link);
    c->known = false;
}

bool jobq__redis_cluster_is_up(const rds_store *store)
{
    return store->cluster->known;
}

/* ---- the slot table -------------------------------------------------------------------------- */

/* Parses [first, last, [host, port, ...], replicas...]. An empty host means the queried node. */
static int read_range(rds_cluster *c, const node *asked, const rds_value *range)
{
    rds_walk walk = {range, 0}, server;
    int64_t first = jobq__redis_next_int(&walk), last = jobq__redis_next_int(&walk);
    rds_address address = asked->address;
    jobq_slice host;
    node *one;

    if (range->count < 3 || first < 0 || last >= RDS_SLOTS)
        return JOBQ_EPROTO;
    server = (rds_walk){range->item[2], 0};
    host = jobq__redis_next_string(&server);
    address.port = (int)jobq__redis_next_int(&server);
    if (host.n >= sizeof(address.host))
        return JOBQ_EPROTO;
    if (host.n) {
        memcpy(address.host, host.p, host.n);
        address.host[host.n] = '\0';
    }
    one = find_node(c, &address);
    if (!one)
        return jobq__error_nomem();
    one->master = true;
    for (int64_t slot = first; slot <= last; slot++)
        c->owner[slot] = (uint16_t)node_index(c, one);
    return 0;
}

static int read_table(rds_store *store, const node *asked, const rds_value *value)
{
    rds_cluster *c = store->cluster;
    int rc = 0;

    if (value->type == RDS_ERROR)
        return jobq__redis_reply_error(store, value);
    memset(c->owner, 0xff, sizeof(c->owner));
    for (size_t i = 0; i < c->count; i++)
        c->nodes[i]->master = false;
    for (size_t i = 0; i < value->count && rc == 0; i++)
        rc = read_range(c, asked, value->item[i]);
    if (rc == JOBQ_EPROTO)
        return jobq__redis_protocol_error(store);
    c->known = rc == 0;
    return rc;
}

static int query_slot_table(rds_store *store, node *one, int64_t deadline_ms)
{
    rds_link *link = &one->link;
    rds_value *value;
    int rc = connect_node(store, one, deadline_ms);

    if (rc < 0)
        return rc;
    jobq__arena_reset(&link->arena);
    jobq__redis_begin_command(link, 2);
    jobq__redis_add_string(link, "CLUSTER");
    jobq__redis_add_string(link, "SLOTS");
    rc = jobq__redis_send(link, deadline_ms);
    rc = rc ? rc : jobq__redis_receive(link, 1, &value, deadline_ms);
    rc = rc ? rc : read_table(store, one, value);
    jobq__redis_reset_pipeline(link);
    if (rc < 0)
        jobq__redis_close_link(link);
    return rc;
}

/* Tries the nodes in turn, each with a short timeout so that one unresponsive node cannot use up
 * the deadline. A configuration error would occur on every node, so it ends the search. */
static int load_table(rds_store *store)
{
    rds_cluster *c = store->cluster;
    int64_t deadline = jobq__redis_connect_deadline(store);
    int rc = JOBQ_ECONNECT;

    for (size_t i = 0; i < c->count && rc != 0; i++) {
        int64_t node_deadline = jobq__clock_mono_ms() + NODE_TIMEOUT_MS;

        rc = query_slot_table(store, c->nodes[c->preferred],
                              node_deadline < deadline ? node_deadline : deadline);
        if (rc < 0)
            c->preferred = (c->preferred + 1) % c->count;
        if (rc == JOBQ_ECONF || rc == JOBQ_ENOMEM)
            return rc;
    }
    return rc;
}

int jobq__redis_cluster_ready(rds_store *store)
{
    return store->cluster->known ? 0 : load_table(store);
}

size_t jobq__redis_cluster_masters(const rds_store *store, rds_address *out, size_t max)
{
    const rds_cluster *c = store->cluster;
    size_t n = 0;

    for (size_t i = 0; i < c->count && n < max; i++)
        if (c->nodes[i]->master)
            out[n++] = c->nodes[i]->address;
    return n;
}

static node *owner_of(rds_store *store, jobq_slice key)
{
    rds_cluster *c = store->cluster;
    size_t target;

    if (!key.p) /* commands without a key go to the owner of the prefix */
        key = jobq__slice(store->base.p, store->base.n);
    target = c->owner[jobq__redis_slot(key.p, key.n)];
    return target == NO_OWNER ? NULL : c->nodes[target];
}

static int unassigned_slot_error(rds_store *store, jobq_slice key)
{
    store->cluster->known = false;
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
                                  "redis: no server of the Cluster has the slot of %.*s",
                                  (int)key.n, (const char *)key.p);
}

int jobq__redis_cluster_address(rds_store *store, jobq_slice key, rds_address *out)
{
    const node *one;
    int rc = store->cluster->known ? 0 : load_table(store);

    if (rc < 0)
        return rc;
    one = owner_of(store, key);
    if (!one)
        return unassigned_slot_error(store, key);
    *out = one->address;
    return 0;
}

/* ---- redirects ------------------------------------------------------------------------------- */

static bool is_error(const rds_value *value, const char *prefix)
{
    return value->type == RDS_ERROR && strncmp(value->p, prefix, strlen(prefix)) == 0;
}

/* Parses "MOVED 3999 127.0.0.1:6381", where an empty host means the sender. Returns NULL on
 * failure. */
static node *read_redirect(rds_cluster *c, const node *sender, const rds_value *value,
                           long *slot_out)
{
    const char *number = strchr(value->p, ' ');
    const char *target = number ? strchr(number + 1, ' ') : NULL;
    const char *colon = target ? strrchr(target, ':') : NULL;
    rds_address address = sender->address;

    if (!colon)
        return NULL;
    *slot_out = strtol(number, NULL, 10);
    address.port = (int)strtol(colon + 1, NULL, 10);
    target++;
    if (colon > target && (size_t)(colon - target) < sizeof(address.host)) {
        memcpy(address.host, target, (size_t)(colon - target));
        address.host[colon - target] = '\0';
    }
    return *slot_out < 0 || *slot_out >= RDS_SLOTS || address.port < 1 ? NULL
                                                                       : find_node(c, &address);
}

/* Returns true if the command must be resent, or false if the reply is final. */
static bool prepare_retry(rds_store *store, pending_command *e, const rds_value *value)
{
    rds_cluster *c = store->cluster;
    long slot = 0;
    node *to;

    e->asked = NULL;
    if (is_error(value, "NOSCRIPT")) {
        e->sent_to->needs_scripts = true;
        return true;
    }
    if (is_error(value, "TRYAGAIN"))
        return true;
    if (!is_error(value, "MOVED ") && !is_error(value, "ASK "))
        return false;
    to = read_redirect(c, e->sent_to, value, &slot);
    if (!to)
        return false;
    if (is_error(value, "ASK "))
        e->asked = to;
    else
        c->owner[slot] = (uint16_t)node_index(c, to);
    return true;
}

bool jobq__redis_cluster_check_redirect(rds_store *store, const rds_value *value)
{
    if (!store->cluster || (!is_error(value, "MOVED ") && !is_error(value, "ASK ") &&
                            !is_error(value, "TRYAGAIN") && !is_error(value, "CLUSTERDOWN")))
        return false;
    store->cluster->known = false;
    return true;
}

/* ---- round trips ----------------------------------------------------------------------------- */

static jobq_slice command_text(const rds_link *link, size_t i)
{
    size_t end = i + 1 < link->commands ? link->starts[i + 1] : link->out.n;

    return jobq__slice(link->out.p + link->starts[i], end - link->starts[i]);
}

/* WAIT has no key. It belongs on the connection of the command before it. */
static bool is_wait(jobq_slice command)
{
    static const char head[] = "*3\r\n$4\r\nWAIT\r\n";

    return command.n > strlen(head) && memcmp(command.p, head, strlen(head)) == 0;
}

/* Connects to all required nodes first, so that a failure leaves no command executed. */
static int find_servers(rds_store *store, pending_command *pending, size_t n)
{
    int64_t deadline = jobq__redis_connect_deadline(store);
    int rc = 0;

    for (size_t i = 0; i < store->cluster->count; i++)
        store->cluster->nodes[i]->replies = 0;
    for (size_t i = 0; i < n && rc == 0; i++) {
        jobq_slice text = command_text(&store->link, pending[i].command);
        jobq_slice key = jobq__redis_key_of(text.p, text.n);
        node *to = pending[i].asked ? pending[i].asked : owner_of(store, key);

        if (i > 0 && is_wait(text))
            to = pending[i - 1].sent_to;
        pending[i].sent_to = to;
        if (!to)
            return unassigned_slot_error(store, key);
        if (to->replies++ == 0)
            rc = connect_node(store, to, deadline);
    }
    return rc;
}

static void pipeline_on_node(rds_store *store, pending_command *e)
{
    const jobq_slice text = command_text(&store->link, e->command);
    node *to = e->sent_to;

    if (to->needs_scripts) {
        jobq__redis_add_script_loads(&to->link);
        to->replies += RDS_SCRIPTS;
        to->needs_scripts = false;
    }
    if (e->asked) {
        jobq__redis_begin_command(&to->link, 1);
        jobq__redis_add_string(&to->link, "ASKING");
        to->replies++;
    }
    e->reply = to->replies++;
    jobq__buf_add(&to->link.out, text.p, text.n);
}

static int receive_all(rds_store *store, int64_t deadline_ms)
{
    rds_cluster *c = store->cluster;
    int rc = 0;

    for (size_t i = 0; i < c->count && rc == 0; i++) {
        node *one = c->nodes[i];

        if (one->replies == 0)
            continue;
        one->values = jobq__arena_alloc(&store->arena, one->replies * sizeof(rds_value *));
        if (!one->values)
            return jobq__error_nomem();
        rc = jobq__redis_receive(&one->link, one->replies, one->values, deadline_ms);
        jobq__redis_reset_pipeline(&one->link);
    }
    return rc;
}

static int send_and_receive(rds_store *store, pending_command *pending, size_t n,
                            int64_t deadline_ms)
{
    rds_cluster *c = store->cluster;
    int rc = find_servers(store, pending, n);

    for (size_t i = 0; i < c->count && rc == 0; i++) {
        c->nodes[i]->replies = 0;
        jobq__redis_reset_pipeline(&c->nodes[i]->link);
    }
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n; i++)
        pipeline_on_node(store, &pending[i]);
    /* from here on, the commands may have been executed */
    store->link.out_sent = store->link.out.n;
    for (size_t i = 0; i < c->count && rc == 0; i++)
        if (c->nodes[i]->replies)
            rc = jobq__redis_send(&c->nodes[i]->link, deadline_ms);
    return rc ? rc : receive_all(store, deadline_ms);
}

/* Stores the replies and returns the number of commands to resend. */
static size_t collect_replies(rds_store *store, pending_command *pending, size_t n,
                              rds_value **values)
{
    size_t again = 0;

    for (size_t i = 0; i < n; i++) {
        pending_command e = pending[i];

        values[e.command] = e.sent_to->values[e.reply];
        if (prepare_retry(store, &e, values[e.command]))
            pending[again++] = e;
    }
    return again;
}

int jobq__redis_cluster_round_trip(rds_store *store, rds_value **values, size_t n)
{
    rds_cluster *c = store->cluster;
    int64_t deadline = jobq__clock_mono_ms() + store->config->read_timeout_ms;
    pending_command *pending = jobq__arena_alloc(&store->arena, n * sizeof(*pending));
    int rc = 0;

    if (!pending || store->link.out.failed)
        return jobq__error_nomem();
    for (size_t i = 0; i < c->count; i++)
        jobq__arena_reset(&c->nodes[i]->link.arena);
    for (size_t i = 0; i < n; i++)
        pending[i] = (pending_command){.command = i};
    for (int round = 0; n > 0; round++) {
        rc = send_and_receive(store, pending, n, deadline);
        if (rc < 0)
            return rc;
        n = collect_replies(store, pending, n, values);
        if (n > 0 && jobq__clock_mono_ms() >= deadline)
            return 0; /* the last error replies are final */
        if (n > 0 && round >= IMMEDIATE_RETRIES)
            poll(NULL, 0, RETRY_DELAY_MS);
    }
    return rc;
}
