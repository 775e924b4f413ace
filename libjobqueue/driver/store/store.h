/* SPDX-License-Identifier: MIT
 *
 * The store handle, which only the store layer, views and the cache of persistent connections look
 * into.
 */
#ifndef JOBQ_DRIVER_STORE_H
#define JOBQ_DRIVER_STORE_H

#include "driver/driver.h"

struct jobq__store {
    const jobq_driver *driver;
    size_t extra_owners; /* beyond the first; each owner calls jobq__store_free */

    /* The connection, which is opened on first use. */
    void *handle;            /* the driver's own state; NULL if not open */
    int64_t fork_generation; /* jobq__fork_generation() at opening; differs after a fork */
    bool schema_done;        /* the automatic migration need not run for this handle */
    bool was_full;           /* see jobq__store_was_full */

    jobq_driver_config config;
    jobq__arena arena;      /* owns the strings in config */
    const char *connection; /* the name under which the application has configured the store */
    const char *dsn;
    const char *masked_dsn;
    const char *file; /* the full path of an SQLite file, or NULL */
    bool is_default;  /* neither the caller nor the environment gave a DSN */

    bool may_create_default; /* see jobq__store_allow_default_file */

    /* In a view (core/push/view.c), only `driver` and `handle` are set. */
    bool is_view;
    /* Identifies the store's database, so that a view can check that the application's connection
     * leads to the same one. It stays valid after a disconnect. */
    jobq_database database;

    /* For sharing the connection (core/persistent.c). The times are monotonic. */
    struct {
        jobq_slice key;        /* the DSN and the options in `config` */
        int64_t opened_ms;     /* when `handle` was opened */
        int64_t acquired_ms;   /* when a queue handle last took the store from the cache */
        int64_t idle_since_ms; /* 0 once the connection is used again */
        bool has_subscribed;   /* to notifications, which would pile up in an idle connection */
    } cache;

    /* A caller's data that lives as long as this store; see jobq_queue_attach. */
    struct {
        void *data;
        void (*destroy)(void *data);
    } attachment;
};

/* Whether the connection comes from the cache and has not been used since. The server may have
 * closed it in the meantime, so it must be tested first. */
static inline bool jobq__store_needs_validation(const jobq__store *self)
{
    return self->cache.idle_since_ms != 0;
}

static inline void jobq__store_mark_as_validated(jobq__store *self)
{
    self->cache.idle_since_ms = 0;
}

#endif
