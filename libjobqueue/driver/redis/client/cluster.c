/* SPDX-License-Identifier: MIT
 *
 * Redis Cluster client. It keeps the slot table and a connection to each master in use, and sends
 * each pipelined command to the owner of its key. A command that fails with MOVED, ASK, TRYAGAIN or
 * NOSCRIPT was not executed, so it is resent. Other failures are returned to the caller.
 *
 * A round trip (jobq__redis_cluster_round_trip) repeats three steps until every reply is final:
 *
 * 1. connect_nodes() chooses the node of each command, and connects to those nodes.
 * 2. send_and_receive() sends each node its commands, and reads the replies.
 * 3. collect_replies() finds the commands that must be resent.
 *
 * In this file, a "request" is never one of the caller's commands. It is a non-blocking attempt to
 * connect to a node, to load the slot table from it, or both. Requests run on several nodes at
 * once, so that one unresponsive node does not hold up the client.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

/* While nodes do not respond, another one is queried for the slot table at this interval. */
enum { QUERY_INTERVAL_MS = 1000 };
/* The first resends follow at once. Later ones, as while a slot migrates, follow after a delay. */
enum { IMMEDIATE_RESENDS = 5, RESEND_DELAY_MS = 20 };
/* One of the caller's commands that has no final reply yet. */
typedef struct {
    size_t command_index; /* index in the pipeline */
    rds_node *ask_target; /* target of an ASK redirect; NULL = the slot's owner */
    rds_node *node;       /* where this attempt sends the command */
    size_t reply_index;   /* index into that node's replies */
} pending_command;

/* ---- nodes ----------------------------------------------------------------------------------- */

static rds_node *find_or_add_node(rds_cluster *cluster, const rds_address *address)
{
    rds_node **nodes, *node;

    for (size_t i = 0; i < cluster->count; i++)
        if (jobq__redis_same_address(&cluster->nodes[i]->address, address))
            return cluster->nodes[i];
    if (cluster->count >= RDS_NO_OWNER)
        return NULL;

    node = jobq__zalloc(sizeof(*node));
    if (!node)
        return NULL;
    nodes = jobq__realloc(cluster->nodes, (cluster->count + 1) * sizeof(rds_node *));
    if (!nodes) {
        jobq__free(node);
        return NULL;
    }
    node->address = *address;
    node->conn.fd = -1;
    node->handshake.check_server = true;
    cluster->nodes = nodes;
    cluster->nodes[cluster->count++] = node;
    return node;
}

static size_t node_index(const rds_cluster *cluster, const rds_node *node)
{
    size_t i = 0;

    while (cluster->nodes[i] != node)
        i++;
    return i;
}

/* Starts to connect, unless the node has a connection or a request. */
static int connect_node(rds_store *store, rds_node *node)
{
    if (jobq__redis_has_request(&node->conn) ||
        (node->conn.fd >= 0 && !jobq__redis_is_stale(&node->conn)))
        return 0;
    node->is_connecting = true;
    node->awaits_slot_table = false;
    return jobq__redis_handshake_start(store, &node->conn, &node->address, &node->handshake);
}

static rds_node *find_node_with_request(const rds_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (jobq__redis_has_request(&cluster->nodes[i]->conn))
            return cluster->nodes[i];
    return NULL;
}

static void abandon_requests(rds_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (jobq__redis_has_request(&cluster->nodes[i]->conn))
            jobq__redis_close_conn(&cluster->nodes[i]->conn);
}

/* Adds the hosts of the DSN as the first nodes. They need not be masters. */
int jobq__redis_cluster_open(rds_store *store)
{
    const char *hosts = store->config->host.n ? store->config->host.p : "";
    rds_address address;

    store->cluster = jobq__zalloc(sizeof(*store->cluster));
    if (!store->cluster)
        return jobq__error_nomem();
    memset(store->cluster->owner, 0xff, sizeof(store->cluster->owner)); /* all RDS_NO_OWNER */
    do {
        if (!*hosts || !jobq__redis_next_host(store->config, &hosts, RDS_DEFAULT_PORT, &address))
            return jobq__redis_config_error("the DSN has no valid list of hosts "
                                            "(allowed: redis-cluster://host1:7000,host2:7001)");
        if (!find_or_add_node(store->cluster, &address))
            return jobq__error_nomem();
    } while (*hosts);
    return 0;
}

void jobq__redis_cluster_free(rds_cluster *cluster)
{
    if (!cluster)
        return;
    for (size_t i = 0; i < cluster->count; i++) {
        jobq__redis_free_conn(&cluster->nodes[i]->conn);
        jobq__free(cluster->nodes[i]);
    }
    jobq__free(cluster->nodes);
    jobq__free(cluster);
}

bool jobq__redis_has_slot_table(const rds_store *store)
{
    return store->cluster->has_slot_table;
}

/* ---- the slot table -------------------------------------------------------------------------- */

/* Parses [first, last, [host, port, ...], replicas...]. An empty host means the queried node. */
static int read_slot_range(rds_cluster *cluster, const rds_node *queried, const rds_reply *range)
{
    rds_iter iter = {range, 0}, fields;
    int64_t first = jobq__redis_next_int(&iter), last = jobq__redis_next_int(&iter);
    rds_address address = queried->address;
    jobq_slice host;
    rds_node *node;

    if (range->count < 3 || first < 0 || last >= RDS_SLOTS)
        return JOBQ_EPROTO;

    fields = (rds_iter){range->item[2], 0};
    host = jobq__redis_next_string(&fields);
    address.port = (int)jobq__redis_next_int(&fields);
    if (host.n >= sizeof(address.host))
        return JOBQ_EPROTO;
    if (host.n) {
        memcpy(address.host, host.p, host.n);
        address.host[host.n] = '\0';
    }
    node = find_or_add_node(cluster, &address);
    if (!node)
        return jobq__error_nomem();

    node->is_master = true;
    for (int64_t slot = first; slot <= last; slot++)
        cluster->owner[slot] = (uint16_t)node_index(cluster, node);
    return 0;
}

static int read_slot_table(rds_store *store, const rds_node *queried, const rds_reply *reply)
{
    rds_cluster *cluster = store->cluster;
    int rc = 0;

    if (reply->type == RDS_ERROR)
        return jobq__redis_reply_error(store, reply);
    memset(cluster->owner, 0xff, sizeof(cluster->owner)); /* all RDS_NO_OWNER */
    for (size_t i = 0; i < cluster->count; i++)
        cluster->nodes[i]->is_master = false;
    for (size_t i = 0; i < reply->count && rc == 0; i++)
        rc = read_slot_range(cluster, queried, reply->item[i]);
    if (rc == JOBQ_EPROTO)
        return jobq__redis_protocol_error(store);
    cluster->has_slot_table = rc == 0;
    return rc;
}

/* Asks the next node that has no request, if there is one, for the slot table. */
static int query_next_node(rds_store *store)
{
    rds_cluster *cluster = store->cluster;

    for (size_t i = 0; i < cluster->count; i++) {
        rds_node *node = cluster->nodes[cluster->next_to_query];

        cluster->next_to_query = (cluster->next_to_query + 1) % cluster->count;
        if (jobq__redis_has_request(&node->conn))
            continue;
        if (connect_node(store, node) < 0)
            return jobq__error_code();
        if (!node->is_connecting) /* otherwise the query joins the handshake's request */
            jobq__redis_request_start(&node->conn);
        jobq__arena_reset(&node->conn.arena);
        jobq__redis_begin_command(&node->conn, "CLUSTER SLOTS", 0);
        node->awaits_slot_table = true;
        break;
    }
    return 0;
}

/* Processes the replies of a completed request: the handshake, the slot table, or both. */
static int finish_request(rds_store *store, rds_node *node)
{
    const rds_request *request = &node->conn.request;
    int rc = node->is_connecting
                 ? jobq__redis_handshake_finish(store, &node->conn, &node->handshake)
                 : 0;

    node->is_connecting = false;
    if (rc < 0 || !node->awaits_slot_table)
        return rc;
    rc = read_slot_table(store, node, request->replies[request->reply_count - 1]);
    if (rc < 0)
        jobq__redis_close_conn(&node->conn);
    else /* this node responds, so ask it first next time */
        store->cluster->next_to_query = node_index(store->cluster, node);
    return rc;
}

/* Waits until the request of a node ends, and returns its result. Always sets *node_out: to NULL if
 * the deadline passed first. */
static int await_node(rds_store *store, int64_t deadline_ms, rds_node **node_out)
{
    const rds_cluster *cluster = store->cluster;
    rds_node *nodes[RDS_MAX_REQUESTS];
    rds_conn *conns[RDS_MAX_REQUESTS] = {0};
    size_t n = 0, index;
    int rc;

    for (size_t i = 0; i < cluster->count && n < RDS_MAX_REQUESTS; i++)
        if (jobq__redis_has_request(&cluster->nodes[i]->conn)) {
            nodes[n] = cluster->nodes[i];
            conns[n++] = &cluster->nodes[i]->conn;
        }
    rc = jobq__redis_request_wait(conns, n, deadline_ms, &index);
    *node_out = index < n ? nodes[index] : NULL;
    return rc == 0 && *node_out ? finish_request(store, *node_out) : rc;
}

static int64_t next_query_time(int64_t deadline_ms)
{
    return jobq__earliest(jobq__clock_mono_ms() + QUERY_INTERVAL_MS, deadline_ms);
}

/* Loads the slot table from whichever node answers first. It starts with one node, and asks a
 * further one after each failure or QUERY_INTERVAL_MS. A configuration error would occur on every
 * node, so it ends the search. */
static int load_slot_table(rds_store *store, int64_t deadline_ms)
{
    rds_cluster *cluster = store->cluster;
    int rc = 0;

    for (size_t attempt = 0; !cluster->has_slot_table; attempt++) {
        const bool has_asked_all = attempt >= cluster->count;
        rds_node *awaited = find_node_with_request(cluster);
        rds_node *ended;

        if (awaited && jobq__clock_mono_ms() >= deadline_ms) {
            rc = jobq__redis_request_time_out(&awaited->conn);
            break;
        }
        if (has_asked_all && !awaited)
            break; /* every node has failed */
        rc = has_asked_all ? 0 : query_next_node(store);
        rc = rc ? rc : await_node(store, next_query_time(deadline_ms), &ended);
        if (rc == JOBQ_ECONF || rc == JOBQ_ENOMEM)
            break;
    }
    abandon_requests(cluster);
    return rc;
}

int jobq__redis_ensure_slot_table(rds_store *store)
{
    const int64_t deadline = jobq__redis_connect_deadline(store);

    return store->cluster->has_slot_table ? 0 : load_slot_table(store, deadline);
}

size_t jobq__redis_cluster_masters(const rds_store *store, rds_address *out, size_t max)
{
    const rds_cluster *cluster = store->cluster;
    size_t n = 0;

    for (size_t i = 0; i < cluster->count && n < max; i++)
        if (cluster->nodes[i]->is_master)
            out[n++] = cluster->nodes[i]->address;
    return n;
}

static rds_node *owner_of(rds_store *store, jobq_slice key)
{
    rds_cluster *cluster = store->cluster;
    size_t target;

    if (!key.p) /* commands without a key go to the node that has the store-wide keys */
        key = jobq__slice(store->base.p, store->base.n);
    target = cluster->owner[jobq__redis_slot(key.p, key.n)];
    return target == RDS_NO_OWNER ? NULL : cluster->nodes[target];
}

static int unassigned_slot_error(rds_store *store, jobq_slice key)
{
    store->cluster->has_slot_table = false;
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
                                  "redis: no Cluster node serves the slot of %.*s", (int)key.n,
                                  (const char *)key.p);
}

int jobq__redis_cluster_address(rds_store *store, jobq_slice key, rds_address *out)
{
    const rds_node *node;
    int rc = jobq__redis_ensure_slot_table(store);

    if (rc < 0)
        return rc;
    node = owner_of(store, key);
    if (!node)
        return unassigned_slot_error(store, key);
    *out = node->address;
    return 0;
}

/* ---- redirects ------------------------------------------------------------------------------- */

static bool is_redirect(const rds_reply *reply)
{
    return jobq__redis_is_error(reply, "MOVED ") || jobq__redis_is_error(reply, "ASK ");
}

/* Parses "MOVED 3999 127.0.0.1:6381", where an empty host means the sender. Returns NULL on
 * failure. */
static rds_node *read_redirect(rds_cluster *cluster, const rds_node *sender, const rds_reply *reply,
                               long *slot_out)
{
    const char *slot_text = strchr(reply->p, ' ');
    const char *target = slot_text ? strchr(slot_text + 1, ' ') : NULL;
    const char *colon = target ? strrchr(target, ':') : NULL;
    rds_address address = sender->address;

    if (!colon)
        return NULL;
    *slot_out = strtol(slot_text, NULL, 10);
    address.port = (int)strtol(colon + 1, NULL, 10);
    target++;
    if (colon > target && (size_t)(colon - target) < sizeof(address.host)) {
        memcpy(address.host, target, (size_t)(colon - target));
        address.host[colon - target] = '\0';
    }
    if (*slot_out < 0 || *slot_out >= RDS_SLOTS || address.port < 1)
        return NULL;
    return find_or_add_node(cluster, &address);
}

/* Returns false if the reply is final. Otherwise notes what must change before the command is
 * resent (its node, or the loaded scripts), and returns true. */
static bool prepare_resend(rds_store *store, pending_command *entry, const rds_reply *reply)
{
    rds_cluster *cluster = store->cluster;
    long slot = 0;
    rds_node *target;

    entry->ask_target = NULL;
    if (jobq__redis_is_error(reply, "NOSCRIPT")) {
        entry->node->needs_scripts = true;
        return true;
    }
    if (jobq__redis_is_error(reply, "TRYAGAIN"))
        return true;
    if (!is_redirect(reply))
        return false;

    target = read_redirect(cluster, entry->node, reply, &slot);
    if (!target)
        return false;
    if (jobq__redis_is_error(reply, "ASK "))
        entry->ask_target = target;
    else
        cluster->owner[slot] = (uint16_t)node_index(cluster, target);
    return true;
}

bool jobq__redis_cluster_check_redirect(rds_store *store, const rds_reply *reply)
{
    const bool has_changed = is_redirect(reply) || jobq__redis_is_error(reply, "TRYAGAIN") ||
                             jobq__redis_is_error(reply, "CLUSTERDOWN");

    if (!store->cluster || !has_changed)
        return false;
    store->cluster->has_slot_table = false;
    return true;
}

/* ---- round trips ----------------------------------------------------------------------------- */

static jobq_slice encoded_command(const rds_conn *conn, size_t i)
{
    size_t end = i + 1 < conn->commands ? conn->starts[i + 1] : conn->out.n;

    return jobq__slice(conn->out.p + conn->starts[i], end - conn->starts[i]);
}

/* WAIT has no key, and must go to the same node as the command before it. */
static bool is_wait(jobq_slice command)
{
    static const char head[] = "*3\r\n$4\r\nWAIT\r\n";

    return command.n > strlen(head) && memcmp(command.p, head, strlen(head)) == 0;
}

static int assign_and_start_connecting(rds_store *store, pending_command *pending, size_t n)
{
    int rc = 0;

    for (size_t i = 0; i < store->cluster->count; i++)
        store->cluster->nodes[i]->has_commands = false;
    for (size_t i = 0; i < n && rc == 0; i++) {
        jobq_slice command = encoded_command(&store->conn, pending[i].command_index);
        jobq_slice key = jobq__redis_key_of(command.p, command.n);
        rds_node *target = pending[i].ask_target ? pending[i].ask_target : owner_of(store, key);

        if (i > 0 && is_wait(command))
            target = pending[i - 1].node;
        pending[i].node = target;
        if (!target)
            return unassigned_slot_error(store, key);
        if (!target->has_commands) {
            target->has_commands = true;
            rc = connect_node(store, target);
        }
    }
    return rc;
}

static bool is_needed_node_connecting(const rds_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->nodes[i]->has_commands && cluster->nodes[i]->is_connecting)
            return true;
    return false;
}

/* Returns a node whose commands cannot be sent until its request has ended, or NULL. */
static rds_node *find_unready_node(const rds_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->nodes[i]->has_commands && jobq__redis_has_request(&cluster->nodes[i]->conn))
            return cluster->nodes[i];
    return NULL;
}

/* Assigns the commands to nodes and waits until all of those are connected. Nothing is sent before
 * that, so a failure to connect leaves no command half done.
 *
 * A node that does not respond may have been replaced in a failover. Other nodes are therefore
 * asked for a new slot table during the wait, and the commands are then assigned again. */
static int connect_nodes(rds_store *store, pending_command *pending, size_t n,
                         bool is_first_attempt)
{
    const int64_t deadline_ms = jobq__redis_connect_deadline(store);
    int64_t query_at_ms = next_query_time(deadline_ms);
    int rc = assign_and_start_connecting(store, pending, n);

    while (rc == 0) {
        rds_node *awaited = find_unready_node(store->cluster);
        rds_node *ended;

        if (!awaited)
            break;
        rc = await_node(store, query_at_ms, &ended);
        if (ended) {
            /* The request may have brought a new slot table. If it has failed, that matters only
             * for a node with commands. */
            if (rc == 0 || !ended->has_commands)
                rc = assign_and_start_connecting(store, pending, n);
        } else if (query_at_ms == deadline_ms) { /* the wait lasted until the deadline */
            rc = jobq__redis_request_time_out(&awaited->conn);
        } else {
            /* QUERY_INTERVAL_MS has passed, so ask another node for the slot table. That frees the
             * node's earlier replies, so it is safe only in the first attempt. Later, the node may
             * hold final replies that the caller has yet to read. */
            if (is_first_attempt && is_needed_node_connecting(store->cluster))
                query_next_node(store);
            query_at_ms = next_query_time(deadline_ms);
        }
    }
    abandon_requests(store->cluster);
    return rc;
}

static void pipeline_on_node(rds_store *store, pending_command *entry)
{
    const jobq_slice command = encoded_command(&store->conn, entry->command_index);
    rds_node *target = entry->node;

    if (target->needs_scripts) {
        jobq__redis_add_script_loads(&target->conn);
        target->reply_count += RDS_SCRIPTS;
        target->needs_scripts = false;
    }
    if (entry->ask_target) {
        jobq__redis_begin_command(&target->conn, "ASKING", 0);
        target->reply_count++;
    }
    entry->reply_index = target->reply_count++;
    jobq__buf_add(&target->conn.out, command.p, command.n);
}

static int receive_all(rds_store *store, int64_t deadline_ms)
{
    rds_cluster *cluster = store->cluster;
    int rc = 0;

    for (size_t i = 0; i < cluster->count && rc == 0; i++) {
        rds_node *node = cluster->nodes[i];

        if (node->reply_count == 0)
            continue;
        node->replies = RDS_NEW_ARRAY(store, rds_reply *, node->reply_count);
        if (!node->replies)
            return jobq__error_nomem();
        rc = jobq__redis_receive(&node->conn, node->reply_count, node->replies, deadline_ms);
        jobq__redis_reset_pipeline(&node->conn);
    }
    return rc;
}

static int send_and_receive(rds_store *store, pending_command *pending, size_t n,
                            int64_t deadline_ms)
{
    rds_cluster *cluster = store->cluster;
    int rc = 0;

    for (size_t i = 0; i < cluster->count; i++) {
        cluster->nodes[i]->reply_count = 0;
        jobq__redis_reset_pipeline(&cluster->nodes[i]->conn);
    }
    for (size_t i = 0; i < n; i++)
        pipeline_on_node(store, &pending[i]);
    /* Mark the caller's pipeline as sent. If a node fails from here on, call.c then knows that the
     * commands may have been executed. */
    store->conn.out_sent = store->conn.out.n;
    for (size_t i = 0; i < cluster->count && rc == 0; i++)
        if (cluster->nodes[i]->reply_count)
            rc = jobq__redis_send(&cluster->nodes[i]->conn, deadline_ms);
    return rc ? rc : receive_all(store, deadline_ms);
}

/* Stores the replies, moves the commands that must be resent to the front of `pending`, and returns
 * their number. */
static size_t collect_replies(rds_store *store, pending_command *pending, size_t n,
                              rds_reply **replies)
{
    size_t resend_count = 0;
    bool resends_previous = false;

    for (size_t i = 0; i < n; i++) {
        pending_command entry = pending[i];
        rds_reply *reply = entry.node->replies[entry.reply_index];
        /* In "write A, write B, WAIT", the slot may move after A, so that B is resent to another
         * node. WAIT must then succeed there too. If it has already failed, that is final. */
        const bool must_wait_again = resends_previous &&
                                     is_wait(encoded_command(&store->conn, entry.command_index)) &&
                                     reply->integer >= store->wait_replicas;
        const bool resends = prepare_resend(store, &entry, reply) || must_wait_again;

        replies[entry.command_index] = reply;
        if (resends)
            pending[resend_count++] = entry;
        resends_previous = resends;
    }
    return resend_count;
}

/* Runs the n commands in store->conn, which on a Cluster is only a buffer without a socket. */
int jobq__redis_cluster_round_trip(rds_store *store, rds_reply **replies, size_t n)
{
    rds_cluster *cluster = store->cluster;
    int64_t deadline = 0;
    pending_command *pending = RDS_NEW_ARRAY(store, pending_command, n);
    size_t pending_count = n;
    int rc = 0;

    if (!pending || store->conn.out.failed)
        return jobq__error_nomem();

    for (size_t i = 0; i < cluster->count; i++)
        jobq__arena_reset(&cluster->nodes[i]->conn.arena);
    for (size_t i = 0; i < n; i++)
        pending[i] = (pending_command){.command_index = i};
    for (int attempt = 0; pending_count > 0; attempt++) {
        rc = connect_nodes(store, pending, pending_count, /* is_first_attempt */ attempt == 0);
        if (attempt == 0) /* the time for connecting is not part of read_timeout */
            deadline = jobq__clock_mono_ms() + store->config->read_timeout_ms;
        rc = rc ? rc : send_and_receive(store, pending, pending_count, deadline);
        if (rc != 0)
            return rc;
        pending_count = collect_replies(store, pending, pending_count, replies);
        if (pending_count > 0 && jobq__clock_mono_ms() >= deadline)
            return 0; /* the last error replies are final */
        if (pending_count > 0 && attempt >= IMMEDIATE_RESENDS)
            poll(NULL, 0, RESEND_DELAY_MS);
    }
    return rc;
}
