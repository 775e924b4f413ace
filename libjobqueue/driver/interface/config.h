/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operation `open`: the parsed DSN and the connection options.
 */
#ifndef JOBQ_DRIVER_INTERFACE_CONFIG_H
#define JOBQ_DRIVER_INTERFACE_CONFIG_H

#include <jobqueue/queue.h>

/* A DSN option that is passed through to the client library. */
typedef struct {
    const char *name, *value;
} jobq_driver_option;

/* The configuration of a store. It outlives the store, and its strings are NUL-terminated. */
typedef struct {
    const char *scheme; /* "sqlite" */
    /* Percent-decoded parts of the DSN. After a host, `path` has no leading slash. */
    jobq_slice user, password, host, path;
    /* The DSN is like sqlite:///app.db, whose path other libraries read as relative. */
    bool path_looks_relative;
    int port;     /* 0 = default */
    bool migrate; /* create and migrate the schema when needed */
    int64_t read_timeout_ms;
    /* Driver-specific options (see jobq_driver.options). NULL selects the default. */
    int64_t connect_timeout_ms;
    const char *synchronous;         /* SQLite: PRAGMA synchronous */
    const char *prefix, *schema;     /* key prefix; SQL schema of the tables */
    const char *ca, *cert, *key;     /* files in PEM form, NULL = none */
    bool verify;                     /* verify the server's TLS certificate and host name */
    bool verify_explicit;            /* `verify` was set by the user and is not just the default */
    bool listen;                     /* PostgreSQL: false = poll, with no LISTEN or session state */
    const jobq_driver_option *extra; /* client library options, in DSN order */
    size_t extra_count;
} jobq_driver_config;

#endif
