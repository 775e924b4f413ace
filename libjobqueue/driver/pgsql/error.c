/* SPDX-License-Identifier: MIT
 *
 * Translates PostgreSQL errors by SQLSTATE. Messages quote one line from the server or libpq, which
 * never contains the password.
 */
#include <stdio.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/error.h"

enum { R = JOBQ__RETRYABLE, F = JOBQ__FATAL };

/* The first matching prefix applies, so specific states precede their class. `drop` closes the
 * connection after the call. */
static const struct {
    const char *state;
    int code, flags;
    bool drop;
} error_map[] = {
    {"25006", JOBQ_EIO, R, true}, /* read-only: perhaps demoted, so find the new primary */
    {"42501", JOBQ_ECONF, F, false},
    {"42P01", JOBQ_EIO, R, true}, /* objects were dropped; reconnect and check the schema */
    {"42883", JOBQ_EIO, R, true},
    {"3F000", JOBQ_EIO, R, true},
    {"26000", JOBQ_EIO, R, true}, /* our prepared statements are gone */
    {"0A000", JOBQ_EIO, R, true},
    {"57014", JOBQ_ETIMEOUT, R, false},
    {"55P03", JOBQ_EBUSY, R, false},
    {"08", JOBQ_EIO, R, true},
    {"22", JOBQ_EINVAL, 0, false},
    {"23", JOBQ_EINVAL, 0, false},
    {"25", JOBQ_EIO, R, true},
    {"28", JOBQ_ECONF, F, true},
    {"3D", JOBQ_ECONF, F, true},
    {"40", JOBQ_EBUSY, R, false},
    {"42", JOBQ_ECONF, F, false},
    {"53", JOBQ_EIO, R, false}, /* disk full, out of memory, too many connections */
    {"54", JOBQ_EINVAL, 0, false},
    {"57", JOBQ_EIO, R, true},
    {"", JOBQ_EIO, R, false},
};

static size_t find_mapping(const char *state)
{
    size_t i = 0;

    while (strncmp(state, error_map[i].state, strlen(error_map[i].state)) != 0)
        i++;
    return i;
}

/* Encodes an SQLSTATE as a base-36 number. */
static int64_t native_of(const char *state)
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
    return error.native == native_of(state);
}

bool jobq__pgsql_state_is(const PGresult *res, const char *state)
{
    const char *got = PQresultErrorField(res, PG_DIAG_SQLSTATE);

    return got && strcmp(got, state) == 0;
}

bool jobq__pgsql_is_transient(const PGresult *res)
{
    return jobq__pgsql_state_is(res, "40001") || jobq__pgsql_state_is(res, "40P01");
}

int jobq__pgsql_server_error(pgsql_store *store, const PGresult *res, bool in_doubt)
{
    const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
    const char *text = PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY);
    size_t i;

    if (!state) /* an error from libpq itself means that the connection was lost */
        return jobq__pgsql_connection_error(store, in_doubt);
    i = find_mapping(state);
    store->broken |= error_map[i].drop || PQstatus(store->conn) == CONNECTION_BAD;
    return jobq__error_set_driver(error_map[i].code, error_map[i].flags, "postgresql",
                                  native_of(state), "postgresql: %s (%s)", text ? text : "refused",
                                  state);
}

/* Returns whether the SQLSTATE indicates a server problem rather than an invalid statement. */
static bool is_server_problem(const char *state)
{
    static const char *const classes[] = {"08", "40", "53", "55P03", "57", "25006", "58", "XX"};

    if (strcmp(state, "08P01") == 0) /* wrong number of parameters */
        return false;
    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++)
        if (strncmp(state, classes[i], strlen(classes[i])) == 0)
            return true;
    return false;
}

int jobq__pgsql_user_sql_error(pgsql_store *store, const PGresult *res, const char *what,
                               bool in_doubt)
{
    const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
    const char *text = PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY);

    if (!state || is_server_problem(state))
        return jobq__pgsql_server_error(store, res, in_doubt);
    return jobq__error_set_driver(JOBQ_EINVAL, 0, "postgresql", native_of(state),
                                  "postgresql: the %s is refused: %s (%s)", what,
                                  text ? text : "refused", state);
}

int jobq__pgsql_connection_error(pgsql_store *store, bool in_doubt)
{
    const char *text = PQerrorMessage(store->conn); /* only the first line is used */

    store->broken = true;
    if (store->unreplicated)
        return jobq__error_set_driver(in_doubt ? JOBQ_EUNKNOWN : JOBQ_EIO,
                                      in_doubt ? 0 : JOBQ__RETRYABLE, "postgresql", 0,
                                      "postgresql: no synchronous standby confirmed the commit: "
                                      "whether it will survive a failover is unknown");
    if (in_doubt)
        return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "postgresql", 0,
                                      "postgresql: the connection ended before the answer came: "
                                      "whether it was done is unknown");
    return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: the connection ended: %.*s",
                                  (int)strcspn(text, "\n"), text);
}

int jobq__pgsql_timeout_error(pgsql_store *store, bool in_doubt)
{
    store->broken = true;
    if (in_doubt)
        return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "postgresql", 0,
                                      "postgresql: no answer within %lld ms: whether it was done "
                                      "is unknown",
                                      (long long)store->read_ms);
    return jobq__error_set_driver(JOBQ_ETIMEOUT, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: no answer within %lld ms",
                                  (long long)store->read_ms);
}

/* ---- connecting ------------------------------------------------------------------------------ */

/* Connection errors have no SQLSTATE field, so parse it from the verbose message, as in "FATAL:
 * 28P01: text". Returns the text after it, or NULL. */
static const char *find_state(const char *message, char state[6])
{
    const char *p = message;

    while ((p = strstr(p, ":  ")) != NULL) {
        p += 3;
        if (strspn(p, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && p[5] == ':') {
            memcpy(state, p, 5);
            state[5] = '\0';
            return p + 7;
        }
    }
    return NULL;
}

/* Reports an error from libpq itself as one line. A missing password and an invalid option value
 * (the message starts with "invalid") are fatal. */
static int client_error(const char *message, bool needs_password)
{
    bool permanent = needs_password || strncmp(message, "invalid ", 8) == 0;
    char line[512];
    size_t n = 0;

    for (; *message && n < sizeof(line) - 1; message++)
        if (*message != '\n' && *message != '\t')
            line[n++] = *message;
        else if (n && line[n - 1] != ' ')
            line[n++] = ' ';
    while (n > 0 && line[n - 1] == ' ')
        n--;
    return jobq__error_set_driver(permanent ? JOBQ_ECONF : JOBQ_ECONNECT,
                                  permanent ? JOBQ__FATAL : JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: %.*s", (int)n, line);
}

/* Uses only the first line of a server error, which omits the source location. */
int jobq__pgsql_dial_error(const char *message, bool needs_password)
{
    char state[6] = "";
    const char *server_text = find_state(message, state);
    size_t n = strcspn(server_text ? server_text : message, "\n");

    if (!server_text)
        return client_error(message, needs_password);
    if (error_map[find_mapping(state)].flags & JOBQ__FATAL)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "postgresql", native_of(state),
                                      "postgresql: %.*s (%s)", (int)n, server_text, state);
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "postgresql", native_of(state),
                                  "postgresql: %.*s (%s)", (int)n, server_text, state);
}
