/* SPDX-License-Identifier: MIT
 *
 * Translates PostgreSQL errors by SQLSTATE. Messages quote one line from the server or libpq, which
 * never contains the password.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"

/* The first matching prefix applies, so specific states precede their class. `disconnect` closes
 * the connection after the call. */
static const struct {
    const char *state;
    int code, flags;
    bool disconnect;
} error_map[] = {
    {"25006", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* read-only: look for a new primary */
    {"42501", JOBQ_ECONF, JOBQ__FATAL, false},  /* insufficient privilege */
    {"42P01", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* undefined table: check the schema again */
    {"42883", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* undefined function */
    {"3F000", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* undefined schema */
    {"26000", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* a prepared statement is gone */
    {"0A000", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* a prepared statement's result type has changed */
    {"57014", JOBQ_ETIMEOUT, JOBQ__RETRYABLE, false}, /* query cancelled */
    {"55P03", JOBQ_EBUSY, JOBQ__RETRYABLE, false},    /* lock not available */
    {"08", JOBQ_EIO, JOBQ__RETRYABLE, true},          /* connection exception */
    {"22", JOBQ_EINVAL, 0, false},                    /* data exception */
    {"23", JOBQ_EINVAL, 0, false},                    /* constraint violation */
    {"25", JOBQ_EIO, JOBQ__RETRYABLE, true},          /* invalid transaction state */
    {"28", JOBQ_ECONF, JOBQ__FATAL, true},            /* authentication failed */
    {"3D", JOBQ_ECONF, JOBQ__FATAL, true},            /* unknown database */
    {"40", JOBQ_EBUSY, JOBQ__RETRYABLE, false},       /* deadlock or serialization failure */
    {"42", JOBQ_ECONF, JOBQ__FATAL, false},           /* syntax error or access rule violation */
    {"53", JOBQ_EIO, JOBQ__RETRYABLE, false}, /* disk full, out of memory, too many connections */
    {"54", JOBQ_EINVAL, 0, false},            /* program limit exceeded */
    {"57", JOBQ_EIO, JOBQ__RETRYABLE, true},  /* shutdown or other operator intervention */
    {"", JOBQ_EIO, JOBQ__RETRYABLE, false},   /* any other state */
};

static size_t find_mapping(const char *state)
{
    size_t i = 0;

    while (strncmp(state, error_map[i].state, strlen(error_map[i].state)) != 0)
        i++;
    return i;
}

/* Whether the server itself has ended the session, and not a pooler that uses the same SQLSTATE.
 * The server sends a statement's result before it commits, so without one there was no commit. */
static bool is_terminated_by_server(const PGresult *res)
{
    const char *source = PQresultErrorField(res, PG_DIAG_SOURCE_FUNCTION);

    return jobq__pgsql_state_is(res, "57P01") && source && strcmp(source, "ProcessInterrupts") == 0;
}

/* Whether the error proves that the statement was rolled back. A pooler that has lost its server
 * replies with an error of its own, and so may a server that fails during the commit. Such errors
 * cannot all be listed, so this lists those with which a working server rejects a statement. */
static bool is_rejection(const pgsql_store *store, const PGresult *res, const char *state)
{
    static const char *const prefixes[] = {"0A",    "22", "23", "25", "26", "3F",    "40001",
                                           "40P01", "42", "53", "54", "55", "57014", "P0"};

    if (PQstatus(store->conn) == CONNECTION_BAD)
        return is_terminated_by_server(res);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(prefixes); i++)
        if (strncmp(state, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

/* Encodes an SQLSTATE as a base-36 number, to fit the integer field `native` of an error. */
static int64_t encode_state(const char *state)
{
    int64_t n = 0;

    for (; *state; state++)
        n = n * 36 + (*state >= 'A' ? *state - 'A' + 10 : *state - '0');
    return n;
}

bool jobq__pgsql_last_error_is(const char *state)
{
    struct jobq_error error;

    jobq__error_save(&error);
    return error.native == encode_state(state);
}

bool jobq__pgsql_state_is(const PGresult *res, const char *state)
{
    const char *actual = PQresultErrorField(res, PG_DIAG_SQLSTATE);

    return actual && strcmp(actual, state) == 0;
}

bool jobq__pgsql_is_transient(const PGresult *res)
{
    return jobq__pgsql_state_is(res, "40001" /* serialization failure */) ||
           jobq__pgsql_state_is(res, "40P01" /* deadlock */);
}

static const char access_remedy[] =
    ": grant the role USAGE on the store's schema and sequences, EXECUTE on its functions, and "
    "SELECT, INSERT, UPDATE, DELETE on its tables";

int jobq__pgsql_server_error(pgsql_store *store, const PGresult *res, bool in_doubt)
{
    const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
    const char *message = PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY);
    const char *remedy = "";
    size_t i;

    if (!state) /* an error from libpq itself means that the connection was lost */
        return jobq__pgsql_connection_error(store, in_doubt);
    if (!message)
        message = "no message";
    if (in_doubt && !is_rejection(store, res, state)) {
        store->broken = true;
        return jobq__error_set_driver(
            JOBQ_EUNKNOWN, 0, "postgresql", encode_state(state),
            "postgresql: %s (%s); the write may or may not have been committed", message, state);
    }
    if (jobq__pgsql_state_is(res, "42501" /* insufficient privilege */))
        remedy = store->denied_remedy ? store->denied_remedy : access_remedy;
    i = find_mapping(state);
    store->broken |= error_map[i].disconnect || PQstatus(store->conn) == CONNECTION_BAD;
    return jobq__error_set_driver(error_map[i].code, error_map[i].flags, "postgresql",
                                  encode_state(state), "postgresql: %s (%s)%s", message, state,
                                  remedy);
}

/* Reports a connection that was lost. The driver also gives up a connection on which the server has
 * stopped waiting for its synchronous standbys (store->unreplicated). */
int jobq__pgsql_connection_error(pgsql_store *store, bool in_doubt)
{
    const char *message = PQerrorMessage(store->conn); /* only the first line is used */

    store->broken = true;
    if (store->unreplicated)
        return jobq__error_set_driver(
            in_doubt ? JOBQ_EUNKNOWN : JOBQ_EIO, in_doubt ? 0 : JOBQ__RETRYABLE, "postgresql", 0,
            "postgresql: no synchronous standby confirmed the commit; it may "
            "not survive a failover");
    if (in_doubt)
        return jobq__error_set_driver(
            JOBQ_EUNKNOWN, 0, "postgresql", 0,
            "postgresql: the connection was lost before the reply arrived; the write may or "
            "may not have been committed");
    return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: the connection was lost: %.*s",
                                  (int)strcspn(message, "\n"), message);
}

int jobq__pgsql_timeout_error(pgsql_store *store, bool in_doubt)
{
    store->broken = true;
    if (in_doubt)
        return jobq__error_set_driver(
            JOBQ_EUNKNOWN, 0, "postgresql", 0,
            "postgresql: no reply within %lld ms; the write may or may not have been committed",
            (long long)store->read_timeout_ms);
    return jobq__error_set_driver(JOBQ_ETIMEOUT, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: no reply within %lld ms (read_timeout)",
                                  (long long)store->read_timeout_ms);
}

/* ---- connecting ------------------------------------------------------------------------------ */

/* Connection errors have no SQLSTATE field, so this finds it in libpq's verbose message:
 *
 *     connection to server at "db" failed: FATAL:  28P01: password authentication failed
 *
 * Returns the text after the SQLSTATE, or NULL if there is none. */
static const char *find_state(const char *message, char state[6])
{
    const char *p = message;

    while ((p = strstr(p, ":  ")) != NULL) {
        p += 3;
        if (strspn(p, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && p[5] == ':') {
            memcpy(state, p, 5);
            state[5] = '\0';
            return p + strlen("28P01: ");
        }
    }
    return NULL;
}

/* Copies a message as one line, and returns its length. For example, "refused\n\tIs it running?\n"
 * becomes "refused. Is it running?". */
static size_t join_lines(const char *message, char *line, size_t size)
{
    size_t n = 0;

    for (; *message && n < size - 1; message++) {
        if (*message != '\n' && *message != '\t') {
            line[n++] = *message;
        } else if (n && line[n - 1] != ' ') {
            /* libpq puts a hint on its own line, without ending the previous sentence. */
            if (*message == '\n' && message[1] && !strchr(".?!:", line[n - 1]))
                line[n++] = '.';
            line[n++] = ' ';
        }
    }
    while (n > 0 && line[n - 1] == ' ')
        n--;
    return n;
}

/* Reports an error from libpq itself. A missing password and an invalid option value (the message
 * starts with "invalid") are fatal. */
static int client_error(const char *message, bool needs_password)
{
    const bool fatal = needs_password || strncmp(message, "invalid ", 8) == 0;
    char line[512];
    const size_t n = join_lines(message, line, sizeof(line));

    return jobq__error_set_driver(fatal ? JOBQ_ECONF : JOBQ_ECONNECT,
                                  fatal ? JOBQ__FATAL : JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: %.*s", (int)n, line);
}

/* PgBouncer gives all of its own errors one SQLSTATE, so only their text, which it does not
 * translate, tells a wrong login from an outage. */
static bool is_wrong_login_at_pooler(const char *state, const char *message)
{
    static const char *const causes[] = {"authentication failed", "no such user",
                                         "no such database", "does not exist"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(causes); i++)
        if (strcmp(state, "08P01") == 0 && strstr(message, causes[i]))
            return true;
    return false;
}

/* Of an error from the server only the first line is kept, because the others give details such as
 * the location in the server's source code. */
int jobq__pgsql_dial_error(const char *message, bool needs_password)
{
    char state[6] = "";
    const char *server_message = find_state(message, state);
    /* The server names a missing CONNECT privilege only in the details. */
    const char *remedy = strstr(message, "CONNECT") ? ": grant the role CONNECT" : "";
    size_t n = strcspn(server_message ? server_message : message, "\n");

    if (!server_message)
        return client_error(message, needs_password);
    if ((error_map[find_mapping(state)].flags & JOBQ__FATAL) ||
        is_wrong_login_at_pooler(state, server_message))
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "postgresql", encode_state(state),
                                      "postgresql: %.*s (%s)%s", (int)n, server_message, state,
                                      remedy);
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "postgresql", encode_state(state),
                                  "postgresql: %.*s (%s)", (int)n, server_message, state);
}

int jobq__pgsql_result_error(const char *function)
{
    return jobq__error_set_driver(JOBQ_EPROTO, 0, "postgresql", 0,
                                  "postgresql: the function %s() returned unexpected rows",
                                  function);
}
