/* SPDX-License-Identifier: MIT
 *
 * The fields of a store, shared by store.c (creation), driver.c (operations) and the cache of
 * persistent connections.
 */
#ifndef JOBQ_DRIVER_STORE_H
#define JOBQ_DRIVER_STORE_H

#include "driver/driver.h"

struct jobq__store {
    const jobq_driver *driver;
    jobq_driver_config config;
    jobq__arena arena;      /* the config's texts */
    const char *connection; /* its name */
    const char *given;      /* DSN with all there is */
    const char *shown;      /* the same without password */
    const char *file;       /* full path, NULL: no file */
    void *handle;           /* the driver's, NULL: not open */
    int64_t stamp;          /* process that opened it */
    bool schema_done;       /* made sure of by this handle */
    struct {
        jobq_slice key;        /* absent: the store must not be cached */
        int64_t expires_ms;    /* monotonic; 0 until the store is first cached */
        int64_t idle_since_ms; /* monotonic; set from caching until the next operation, else 0 */
    } cache;
};

#endif
