/* SPDX-License-Identifier: MIT
 *
 * Client library calls with a deadline. The driver uses the non-blocking _start and _cont functions
 * and polls the socket itself, so signals do not interrupt a call and TLS needs no special
 * handling. After a timeout the connection cannot be reused.
 *
 * Those functions return a `status`: the MYSQL_WAIT_* events that they need, or 0 when finished.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "driver/mysql/mysql.h"
#include "util/clock.h"

enum { MAX_POLL_US = 60000000 };

static int poll_events(int status)
{
    return (status & MYSQL_WAIT_READ ? POLLIN : 0) | (status & MYSQL_WAIT_WRITE ? POLLOUT : 0) |
           (status & MYSQL_WAIT_EXCEPT ? POLLPRI : 0);
}

/* An error or hangup counts as the requested event, so that the client library discovers it. */
static int occurred_events(short revents, int requested)
{
    int occurred = 0;

    if (revents & (POLLIN | POLLERR | POLLHUP))
        occurred |= requested & MYSQL_WAIT_READ;
    if (revents & (POLLOUT | POLLERR | POLLHUP))
        occurred |= requested & MYSQL_WAIT_WRITE;
    if (revents & POLLPRI)
        occurred |= MYSQL_WAIT_EXCEPT;
    return occurred;
}

/* Waits for the events that the client library requested, and returns those that occurred. */
static int wait_for_socket(mysql_store *store, MYSQL *db, int status)
{
    struct pollfd fd = {.fd = mysql_get_socket(db), .events = (short)poll_events(status)};

    for (;;) {
        int64_t remaining_us = store->deadline_us - jobq__clock_mono_us();
        int n;

        if (remaining_us <= 0) {
            store->timed_out = true;
            return MYSQL_WAIT_TIMEOUT;
        }
        n = poll(&fd, 1, (int)(jobq__min(remaining_us, MAX_POLL_US) / 1000) + 1 /* round up */);
        if (n > 0)
            return occurred_events(fd.revents, status);
        if (n < 0 && errno != EINTR)
            return MYSQL_WAIT_TIMEOUT;
    }
}

/* An idle connection has nothing to read, unless the server has closed it or sent an error. */
bool jobq__mysql_is_connection_usable(const mysql_store *store)
{
    struct pollfd fd = {.fd = mysql_get_socket(store->db), .events = POLLIN};

    return poll(&fd, 1, 0) == 0;
}

/* Returns whether the server's first packet, the greeting, says that it has no TLS. Waits for the
 * packet but does not consume it. Without a valid greeting the result is false, and the client
 * library reports the error. */
static bool greeting_lacks_tls(mysql_store *store, MYSQL *db)
{
    /* The layout, in bytes: packet header (4), protocol (1), version string, its NUL (1),
     * session id (4), salt (8), filler (1), capabilities (2). */
    enum { PROTOCOL_AT = 4, VERSION_AT = 5, BYTES_AFTER_VERSION = 1 + 4 + 8 + 1, PROTOCOL_10 = 10 };
    struct pollfd fd = {.fd = mysql_get_socket(db), .events = POLLIN};
    unsigned char greeting[256] = {0};
    size_t capabilities_at;
    uint16_t capabilities;
    ssize_t n;

    wait_for_socket(store, db, MYSQL_WAIT_READ);
    if (poll(&fd, 1, 0) != 1 || fd.revents != POLLIN)
        return false; /* recv() would clear the socket's pending error */
    n = recv(fd.fd, greeting, sizeof(greeting) - 1, MSG_PEEK | MSG_DONTWAIT);
    capabilities_at =
        VERSION_AT + strlen((const char *)greeting + VERSION_AT) + BYTES_AFTER_VERSION;
    if (n < (ssize_t)(capabilities_at + sizeof(capabilities)) ||
        greeting[PROTOCOL_AT] != PROTOCOL_10)
        return false;
    capabilities = (uint16_t)(greeting[capabilities_at] | greeting[capabilities_at + 1] << 8);
    return !(capabilities & CLIENT_SSL);
}

/* Unless it verifies certificates, libmariadb falls back to clear text when the server offers no
 * TLS, and may then send the password unencrypted. If TLS is required, the driver therefore checks
 * the greeting before the library replies to it, and checks the established connection again. */
int jobq__mysql_wire_connect(mysql_store *store, MYSQL *db, const char *host, unsigned int port)
{
    const jobq_driver_config *config = store->config;
    MYSQL *connected = NULL;
    bool lacks_tls = false;
    int status = mysql_real_connect_start(&connected, db, host, config->user.p, config->password.p,
                                          store->database, port, store->socket,
                                          CLIENT_FOUND_ROWS | CLIENT_REMEMBER_OPTIONS);

    while (status) {
        /* server_version is NULL until the library has read the greeting. */
        if (store->requires_tls && !db->server_version && greeting_lacks_tls(store, db)) {
            lacks_tls = true;
            shutdown(mysql_get_socket(db), SHUT_RDWR); /* makes the handshake fail */
        }
        status = mysql_real_connect_cont(&connected, db, wait_for_socket(store, db, status));
    }
    /* libmariadb would let programs that the application starts inherit the socket. */
    if (connected)
        fcntl(mysql_get_socket(db), F_SETFD, FD_CLOEXEC);
    if (connected && store->requires_tls)
        lacks_tls = !mysql_get_ssl_cipher(db);
    if (lacks_tls)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
            "mysql: the DSN requires TLS, but the server does not support it");
    return connected ? 0 : jobq__mysql_fail(store, mysql_errno(db), mysql_error(db));
}

int jobq__mysql_query(mysql_store *store, const char *sql)
{
    int failed = 0;
    int status = mysql_real_query_start(&failed, store->db, sql, strlen(sql));

    while (status)
        status =
            mysql_real_query_cont(&failed, store->db, wait_for_socket(store, store->db, status));
    return failed ? jobq__mysql_fail(store, mysql_errno(store->db), mysql_error(store->db)) : 0;
}

/* Reads the first row as `count` integers. Leaves `values` unchanged if there is no row with that
 * many columns. It is for infrequent queries: the text protocol needs one round trip, and a new
 * prepared statement two. */
int jobq__mysql_query_ints(mysql_store *store, const char *sql, int64_t *values, unsigned count)
{
    int rc = jobq__mysql_query(store, sql), status;
    MYSQL_RES *result = NULL;
    MYSQL_ROW row;

    if (rc < 0)
        return rc;
    status = mysql_store_result_start(&result, store->db);
    while (status)
        status =
            mysql_store_result_cont(&result, store->db, wait_for_socket(store, store->db, status));
    if (!result)
        return jobq__mysql_fail(store, mysql_errno(store->db), mysql_error(store->db));
    row = mysql_num_fields(result) == count ? mysql_fetch_row(result) : NULL;
    for (unsigned int i = 0; i < count && row; i++)
        values[i] = row[i] ? strtoll(row[i], NULL, 10) : 0;
    mysql_free_result(result);
    return 0;
}

int jobq__mysql_wire_prepare(mysql_store *store, MYSQL_STMT *stmt, const char *sql, size_t length)
{
    int failed = 0, status = mysql_stmt_prepare_start(&failed, stmt, sql, length);

    while (status)
        status = mysql_stmt_prepare_cont(&failed, stmt, wait_for_socket(store, store->db, status));
    return failed ? jobq__mysql_fail_statement(store, stmt) : 0;
}

int jobq__mysql_wire_execute(mysql_store *store, MYSQL_STMT *stmt)
{
    int failed = 0, status = mysql_stmt_execute_start(&failed, stmt);

    while (status)
        status = mysql_stmt_execute_cont(&failed, stmt, wait_for_socket(store, store->db, status));
    return failed ? jobq__mysql_fail_statement(store, stmt) : 0;
}

int jobq__mysql_wire_store_result(mysql_store *store, MYSQL_STMT *stmt)
{
    int failed = 0, status = mysql_stmt_store_result_start(&failed, stmt);

    while (status)
        status =
            mysql_stmt_store_result_cont(&failed, stmt, wait_for_socket(store, store->db, status));
    return failed ? jobq__mysql_fail_statement(store, stmt) : 0;
}

/* Returns 1 if there is another result, 0 if not, or an error. For these cases libmariadb returns
 * 0, -1 and a positive number. */
int jobq__mysql_wire_next_result(mysql_store *store, MYSQL_STMT *stmt)
{
    int result = 0, status = mysql_stmt_next_result_start(&result, stmt);

    while (status)
        status =
            mysql_stmt_next_result_cont(&result, stmt, wait_for_socket(store, store->db, status));
    return result > 0 ? jobq__mysql_fail_statement(store, stmt) : result == 0;
}
