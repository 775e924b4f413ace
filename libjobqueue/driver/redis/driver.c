/* SPDX-License-Identifier: MIT
 *
 * The Redis driver's two function tables: one for a single server (with or without Sentinel) and
 * one for a Cluster.
 */
#include "driver/redis/redis.h"

extern const jobq_driver jobq__redis_driver, jobq__redis_cluster_driver;

static const char *const client_options[] = {"db", "wait_replicas", "sentinel_user",
                                             "sentinel_password", NULL};

/* The tables differ in one feature: on a Cluster, a batch that spans queues is not atomic. */
#define TABLE(driver_name, driver_schemes, extra_features)                                        \
    {                                                                                             \
        .name = (driver_name), .schemes = (driver_schemes),                                       \
        .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_USER_STATEMENT | JOBQ_FEATURE_EVICTION |   \
                    (extra_features),                                                             \
        .max_batch = RDS_BATCH, .max_body = (size_t)64 << 20,                                     \
        .options = "prefix ca cert key verify connect_timeout", .client_options = client_options, \
        .open = jobq__redis_open, .close = jobq__redis_close, .after_fork = jobq__redis_close,    \
        .diagnose = jobq__redis_diagnose, .execute_fenced = jobq__redis_execute_fenced,           \
        .memory_limit = jobq__redis_memory_limit,                                                 \
        JOBQ__OPERATION_LIST(JOBQ__OPERATION_MEMBER, redis)                                       \
    }

const jobq_driver jobq__redis_driver = TABLE(
    "redis", "redis rediss redis+unix redis-sentinel rediss-sentinel", JOBQ_FEATURE_ATOMIC_BATCH);
const jobq_driver jobq__redis_cluster_driver =
    TABLE("redis-cluster", "redis-cluster rediss-cluster", 0);
