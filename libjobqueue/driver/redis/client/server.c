/* SPDX-License-Identifier: MIT
 *
 * Reads the server's product, version, mode and start time from INFO. An unsuitable server is
 * rejected on connecting.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

enum { MIN_VERSION = 60200 }; /* 6.2.0, as read_version() encodes it */

/* Returns NULL after the last line. */
static const char *next_line(const char *line)
{
    const char *newline = strchr(line, '\n');

    return newline ? newline + 1 : NULL;
}

jobq_slice jobq__redis_info(const char *info, const char *name)
{
    const size_t n = strlen(name);

    for (const char *line = info; line; line = next_line(line))
        if (strncmp(line, name, n) == 0 && line[n] == ':')
            return jobq__slice(line + n + 1, strcspn(line + n + 1, "\r\n"));
    return jobq__slice("", 0);
}

static int64_t info_int(const char *info, const char *name)
{
    return strtoll(jobq__redis_info(info, name).p, NULL, 10);
}

/* Returns major * 10000 + minor * 100 + patch, or 0 if INFO has no version. */
static int read_version(const char *info)
{
    const char *p = jobq__redis_info(info, "redis_version").p;
    long version = 0;

    for (int i = 0; i < 3; i++) {
        char *end;

        version = version * 100 + strtol(p, &end, 10) % 1000; /* so that garbage cannot overflow */
        p = *end == '.' ? end + 1 : end;
    }
    return (int)version;
}

/* "standalone", "cluster" or "sentinel". */
static bool is_mode(const char *info, const char *mode)
{
    jobq_slice value = jobq__redis_info(info, "redis_mode");

    if (value.n == 0) /* Valkey's default name for the field */
        value = jobq__redis_info(info, "server_mode");
    return value.n == strlen(mode) && memcmp(value.p, mode, value.n) == 0;
}

void jobq__redis_format_server_name(const char *info, char *out, size_t size)
{
    const jobq_slice valkey = jobq__redis_info(info, "valkey_version");
    const jobq_slice version = valkey.n ? valkey : jobq__redis_info(info, "redis_version");

    snprintf(out, size, "%s %.*s", valkey.n ? "Valkey" : "Redis", (int)version.n,
             (const char *)version.p);
}

static int wrong_mode_error(const char *message)
{
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "redis", 0, "redis: %s", message);
}

static int check_version_and_mode(const char *info, bool cluster)
{
    const int version = read_version(info);

    if (version > 0 && version < MIN_VERSION)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "redis", version,
            "redis: the server has version %d.%d, but 6.2 or later is required", version / 10000,
            version / 100 % 100);
    if (is_mode(info, "cluster") != cluster)
        return wrong_mode_error(cluster ? "the server is not part of a Redis Cluster: use redis://"
                                        : "the server is part of a Redis Cluster: use "
                                          "redis-cluster://host1:7000,host2:7000");
    if (is_mode(info, "sentinel"))
        return wrong_mode_error(
            "the server is a Sentinel: use redis-sentinel:// or the master's address");
    return 0;
}

/* Workers cannot renew their leases while Redis is down. The scripts use the start time to give
 * them one lease period to reconnect. */
int jobq__redis_check_server(rds_store *store, const rds_reply *info, const rds_reply *time)
{
    rds_iter iter = {time, 0};
    int64_t now_s, uptime_s, now_us, started_at_ms;
    int rc;

    if (jobq__redis_is_error(info, "NOPERM"))
        return 0;
    if (info->type != RDS_STRING)
        return jobq__redis_reply_error(store, info);
    rc = check_version_and_mode(info->p, store->cluster != NULL);
    if (rc < 0)
        return rc;

    uptime_s = info_int(info->p, "uptime_in_seconds");
    /* The clock in INFO is preferred to TIME, because it was read together with the uptime. */
    now_us = info_int(info->p, "server_time_usec");
    now_s = now_us ? now_us / 1000000 : jobq__redis_next_int(&iter);
    started_at_ms = (now_s - uptime_s) * 1000;
    /* On a Cluster, the node that started last counts. */
    if (!store->cluster || started_at_ms > store->started_at_ms)
        store->started_at_ms = started_at_ms;
    return 0;
}
