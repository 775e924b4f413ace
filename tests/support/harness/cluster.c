/* SPDX-License-Identifier: MIT
 *
 * Forms a Redis Cluster from private servers and migrates hash slots between its nodes with
 * redis-cli (see cluster.h).
 */
#include "harness/cluster.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "harness/stores.h"

enum { SLOTS = 16384, MAX_POLLS = 600 };

const char *cluster_command(const cluster *c, size_t node, const char *fmt, ...)
{
    char command_line[1024];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(command_line, sizeof(command_line), fmt, ap);
    va_end(ap);
    return store_admin(c->nodes[node], STORE_REDIS, command_line);
}

static bool is_healthy(const cluster *c, size_t node)
{
    const char *info = cluster_command(c, node, "cluster info");

    return strstr(info, "cluster_state:ok") && strstr(info, "cluster_known_nodes:3") &&
           strstr(info, "cluster_slots_ok:16384");
}

void cluster_wait_healthy(const cluster *c)
{
    for (size_t i = 0; i < CLUSTER_MASTERS; i++) {
        int tries = 0;

        while (!is_healthy(c, i)) {
            if (++tries > MAX_POLLS)
                fail_msg("the cluster did not become healthy");
            poll(NULL, 0, 50);
        }
    }
}

/* Divides the slots equally and joins the nodes into a cluster. */
static void form_cluster(const cluster *c)
{
    for (int i = 0; i < CLUSTER_MASTERS; i++) {
        cluster_command(c, (size_t)i, "cluster addslots $(seq %d %d)", i * SLOTS / CLUSTER_MASTERS,
                        (i + 1) * SLOTS / CLUSTER_MASTERS - 1);
        cluster_command(c, (size_t)i, "cluster set-config-epoch %d", i + 1);
    }
    for (size_t i = 1; i < CLUSTER_MASTERS; i++)
        cluster_command(c, 0, "cluster meet 127.0.0.1 %d", server_port(c->nodes[i]));
}

void cluster_start(cluster *c, bool shiftable_clock, int node_timeout_ms, const char *arguments)
{
    char command_line[256];
    int length = snprintf(c->dsn, sizeof(c->dsn), "redis-cluster://");

    snprintf(command_line, sizeof(command_line),
             "--cluster-enabled yes --cluster-node-timeout %d %s", node_timeout_ms, arguments);
    for (size_t i = 0; i < CLUSTER_MASTERS; i++) {
        c->nodes[i] = server_start_with("redis", shiftable_clock, command_line);
        length += snprintf(c->dsn + length, sizeof(c->dsn) - (size_t)length, "%s127.0.0.1:%d",
                           i ? "," : "", server_port(c->nodes[i]));
    }
    form_cluster(c);
    cluster_wait_healthy(c);
}

void cluster_remove(cluster *c)
{
    for (size_t i = 0; i < CLUSTER_MASTERS; i++)
        server_remove(c->nodes[i]);
}

void cluster_shift(cluster *c, int64_t ms)
{
    for (size_t i = 0; i < CLUSTER_MASTERS; i++)
        server_shift(c->nodes[i], ms);
}

/* ---- slots ----------------------------------------------------------------------------------- */

int cluster_slot(const cluster *c, const char *key)
{
    return atoi(cluster_command(c, 0, "cluster keyslot '%s'", key));
}

static void get_node_id(const cluster *c, size_t node, char *out, size_t size)
{
    snprintf(out, size, "%s", cluster_command(c, node, "cluster myid"));
    out[strcspn(out, "\n")] = '\0';
}

/* Reads each node's slot ranges from its "myself" line in CLUSTER NODES. */
size_t cluster_owner(const cluster *c, int slot)
{
    for (size_t i = 0; i < CLUSTER_MASTERS; i++) {
        char id[64];
        const char *line;
        int first, last;

        get_node_id(c, i, id, sizeof(id));
        line = strstr(cluster_command(c, i, "cluster nodes"), "myself");
        line = line ? strstr(line, "connected ") : NULL;
        for (line = line ? line + strlen("connected ") : NULL; line && *line && *line != '\n';) {
            char *end;

            first = last = (int)strtol(line, &end, 10);
            if (*end == '-')
                last = (int)strtol(end + 1, &end, 10);
            if (end == line)
                break;
            if (slot >= first && slot <= last)
                return i;
            line = *end == ' ' ? end + 1 : end;
        }
    }
    fail_msg("no node owns slot %d", slot);
    return 0;
}

void cluster_begin_migration(const cluster *c, int slot, size_t from, size_t to)
{
    char id[64];

    get_node_id(c, from, id, sizeof(id));
    cluster_command(c, to, "cluster setslot %d importing %s", slot, id);
    get_node_id(c, to, id, sizeof(id));
    cluster_command(c, from, "cluster setslot %d migrating %s", slot, id);
}

int cluster_migrate_keys(const cluster *c, int slot, size_t from, size_t to, int max_keys)
{
    char keys[4096];
    int moved = 0;

    snprintf(keys, sizeof(keys), "%s",
             cluster_command(c, from, "cluster getkeysinslot %d %d", slot, max_keys));
    for (char *key = strtok(keys, "\n"); key; key = strtok(NULL, "\n")) {
        const char *reply;

        if (!*key)
            continue;
        reply = cluster_command(c, from, "migrate 127.0.0.1 %d '%s' 0 5000",
                                server_port(c->nodes[to]), key);
        if (strncmp(reply, "OK", 2) != 0 && strncmp(reply, "NOKEY", 5) != 0)
            fail_msg("migrate %s: %s", key, reply);
        moved++;
    }
    return moved;
}

void cluster_finish_migration(const cluster *c, int slot, size_t to)
{
    char id[64];

    get_node_id(c, to, id, sizeof(id));
    cluster_command(c, to, "cluster setslot %d node %s", slot, id);
    for (size_t i = 0; i < CLUSTER_MASTERS; i++)
        if (i != to)
            cluster_command(c, i, "cluster setslot %d node %s", slot, id);
}
