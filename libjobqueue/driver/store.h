/* SPDX-License-Identifier: MIT
 *
 * The library's handle to a store (the database that holds the jobs). The struct is shared by
 * the store_*.c files and the cache of persistent connections.
 */
#ifndef JOBQ_DRIVER_STORE_H
#define JOBQ_DRIVER_STORE_H

#include "driver/driver.h"

struct jobq__store {
    const jobq_driver *driver;
    jobq_driver_config config;
    jobq__arena arena;       /* owns the strings in config */
    const char *connection;  /* connection name */
    const char *dsn;         /* the complete DSN */
    const char *masked_dsn;  /* the DSN with passwords masked */
    const char *file;        /* full path, NULL: no file */
    void *handle;            /* driver handle, NULL if not open */
    int64_t fork_generation; /* jobq__fork_generation() at opening; differs after a fork */
    bool schema_done;        /* this handle has checked the schema */
    bool is_default;         /* neither the caller nor the environment gave a DSN */

    /* A view writes through the application's own database connection (core/client/view.c). Only
     * its `driver` and `handle` are set. */
    bool is_view;
    /* Identifies the store's database, so that a view can check that the application's connection
     * leads to the same one. It stays valid after a disconnect. */
    jobq_database database;

    /* For keeping the connection open between web requests (core/client/persistent.c). */
    struct {
        jobq_slice key;        /* NULL pointer: the store must not be cached */
        int64_t expires_ms;    /* monotonic; 0 until the store is first cached */
        int64_t idle_since_ms; /* monotonic time of caching; 0 once it is used again */
    } cache;

    /* A caller's data that lives as long as this store; see jobq_queue_attach. */
    struct {
        void *data;
        void (*destroy)(void *data);
    } attachment;
};

/* Adds the options in store->dsn to `conf`, whose own values take precedence, and fills
 * store->config. Returns 0, or an error code if an option is invalid for store->driver. */
int jobq__store_apply_options(jobq__store *store, jobq_conf *conf);

/* Connections can be kept open in a cache between web requests. Returns whether this one was taken
 * from the cache and has not been used since. */
static inline bool jobq__store_needs_validation(const jobq__store *self)
{
    return self->cache.idle_since_ms != 0;
}

static inline void jobq__store_mark_as_validated(jobq__store *self)
{
    self->cache.idle_since_ms = 0;
}

#endif
