/* SPDX-License-Identifier: MIT
 *
 * One connection to a Redis server: pipelined commands, parsed replies and TLS. Deadlines are
 * milliseconds on the monotonic clock.
 */
#ifndef JOBQ_DRIVER_REDIS_CONN_H
#define JOBQ_DRIVER_REDIS_CONN_H

#include <string.h>
#include <sys/types.h>

#include "driver/driver.h"

typedef enum { RDS_STRING, RDS_STATUS, RDS_ERROR, RDS_INTEGER, RDS_ARRAY, RDS_NIL } rds_reply_type;

typedef struct rds_reply {
    rds_reply_type type;
    int64_t integer;
    const char *p; /* NUL-terminated string, status or error; NULL for other types */
    size_t n;      /* length of p */
    struct rds_reply **item;
    size_t count; /* number of items; 0 unless this is an array */
} rds_reply;

/* Iterates over an array reply. Reading past the end yields 0 or an empty string. */
typedef struct {
    const rds_reply *array;
    size_t position;
} rds_iter;
bool jobq__redis_has_next(const rds_iter *iter);
int64_t jobq__redis_next_int(rds_iter *iter);
/* For times and counts that are added to others. Clamps them to JOBQ__REPLY_NUMBER_LIMIT. */
int64_t jobq__redis_next_bounded(rds_iter *iter);
jobq_slice jobq__redis_next_string(rds_iter *iter);
int64_t jobq__redis_next_time(rds_iter *iter);      /* converts a TIME reply to milliseconds */
int64_t jobq__redis_to_int(const rds_reply *reply); /* 0 if it is not a number */

typedef struct rds_tls rds_tls;

typedef struct {
    int fd; /* -1 = not connected */
    rds_tls *tls;
    void *reader;      /* hiredis' redisReader */
    jobq__arena arena; /* holds the replies until the next round trip */
    bool arena_failed;
    jobq__buf out;   /* pipelined commands, kept until their replies arrive */
    size_t out_sent; /* bytes of `out` already sent */
    size_t *starts;  /* offset of each command in `out` */
    size_t commands, commands_capacity;
} rds_conn;

void *jobq__redis_reader_new(rds_conn *conn); /* NULL if out of memory */
void jobq__redis_reader_free(void *reader);
int jobq__redis_reader_feed(void *reader, const char *p, size_t n);
/* Returns 1 for a reply, 0 if more input is needed, or -1 for a protocol or allocation error. */
int jobq__redis_reader_next(void *reader, rds_reply **reply_out);

typedef struct {
    char host[256]; /* or the path of a Unix socket, with port 0 */
    int port;
} rds_address;

static inline bool jobq__redis_same_address(const rds_address *a, const rds_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Connects and performs the TLS handshake, if any. */
int jobq__redis_open_conn(const jobq_driver_config *config, const rds_address *address,
                          rds_conn *conn, int64_t deadline_ms);
void jobq__redis_close_conn(rds_conn *conn); /* also discards pipelined commands */
void jobq__redis_free_conn(rds_conn *conn);
bool jobq__redis_is_stale(rds_conn *conn); /* true if the server closed an idle connection */

/* Starts a command with the space-separated `words`. The caller then adds `argc` arguments. An
 * allocation failure is reported when the pipeline is sent. */
void jobq__redis_begin_command(rds_conn *conn, const char *words, size_t argc);
void jobq__redis_add_arg(rds_conn *conn, const void *p, size_t n);
void jobq__redis_add_slice(rds_conn *conn, jobq_slice slice); /* an absent slice becomes "" */
void jobq__redis_add_buf(rds_conn *conn, const jobq__buf *buf);
void jobq__redis_add_string(rds_conn *conn, const char *string);
void jobq__redis_add_int(rds_conn *conn, int64_t n);
/* Writes n in decimal so that it ends at `end`, and returns its start. */
char *jobq__redis_format_backwards(char *end, uint64_t n);

int jobq__redis_send(rds_conn *conn, int64_t deadline_ms);
/* Reads n replies. Signals do not interrupt it. */
int jobq__redis_receive(rds_conn *conn, size_t n, rds_reply **replies, int64_t deadline_ms);
/* Sends the pipeline, then reads n replies. */
int jobq__redis_transact(rds_conn *conn, size_t n, rds_reply **replies, int64_t deadline_ms);
/* Reads one reply without blocking. Returns 1, 0 if none has arrived, or an error. */
int jobq__redis_try_receive(rds_conn *conn, rds_reply **reply_out);
void jobq__redis_reset_pipeline(rds_conn *conn);

/* ---- TLS (tls.c) ----------------------------------------------------------------------------- */

int jobq__redis_tls_start(const jobq_driver_config *config, const char *host, rds_conn *conn,
                          int64_t deadline_ms);
void jobq__redis_tls_end(rds_tls *tls);
/* Like send() and recv(). After EAGAIN, *events_out holds the events to poll for. */
ssize_t jobq__redis_tls_write(rds_tls *tls, const void *p, size_t n, short *events_out);
ssize_t jobq__redis_tls_read(rds_tls *tls, void *p, size_t n, short *events_out);
bool jobq__redis_tls_pending(rds_tls *tls);

#endif
