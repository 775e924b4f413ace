/* SPDX-License-Identifier: MIT
 *
 * Maps the error numbers of the server and the client library to library errors.
 *
 * A proxy that has lost its server replies with an error of its own, although the statement may
 * have been executed. An error that is not listed here therefore counts as a lost reply.
 */
#include <jobqueue/sys/array.h>

#include "driver/mysql/mysql.h"

/* How an error affects the connection and the operation. */
enum {
    RETRY = 1,      /* the statement was rolled back, and a retry may succeed */
    BROKEN = 2,     /* the connection must be closed */
    REPLY_LOST = 4, /* the statement may have been executed */
    DEMOTED = 8     /* the server accepts no writes; its address may lead to a new primary by now */
};

enum { ROW_CHANGED = 1020, TLS_ERROR = 2026 };

typedef struct {
    unsigned int mysql_code;
    int code;         /* JOBQ_E* */
    int effects;      /* the flags above */
    const char *hint; /* appended to the server's message; may be NULL */
} error_mapping;

static const char grant_hint[] =
    "grant the user SELECT, INSERT, UPDATE, DELETE, EXECUTE on the database, and for `jobqueue "
    "migrate` also CREATE, ALTER, INDEX, DROP, CREATE/ALTER ROUTINE";

static const error_mapping error_map[] = {
    /* configuration errors */
    {1044, JOBQ_ECONF, 0, grant_hint}, /* database access denied */
    {1045, JOBQ_ECONF, BROKEN, NULL},  /* access denied */
    {1049, JOBQ_ECONF, BROKEN, NULL},  /* unknown database */
    {1054, JOBQ_ECONF, 0, "the tables do not match this library's schema"},
    {1064, JOBQ_ECONF, 0, "MariaDB 10.6 or MySQL 8 or newer is required"},
    {1130, JOBQ_ECONF, BROKEN, NULL},  /* host not allowed */
    {1142, JOBQ_ECONF, 0, grant_hint}, /* table access denied */
    {1143, JOBQ_ECONF, 0, grant_hint}, /* column access denied */
    {1146, JOBQ_ECONF, BROKEN, "run `jobqueue migrate`, or set migrate=true in the DSN"},
    {1227, JOBQ_ECONF, 0, NULL},      /* missing privilege */
    {1251, JOBQ_ECONF, BROKEN, NULL}, /* authentication protocol not supported */
    {1286, JOBQ_ECONF, 0, "the InnoDB engine is required"},
    {1524, JOBQ_ECONF, BROKEN, NULL}, /* authentication plugin */
    {1665, JOBQ_ECONF, 0, "set binlog_format to ROW or MIXED"},
    {1698, JOBQ_ECONF, BROKEN, NULL}, /* access denied without a password */
    {1820, JOBQ_ECONF, BROKEN, NULL}, /* password expired */
    {1862, JOBQ_ECONF, BROKEN, NULL}, /* password expired */
    {2054, JOBQ_ECONF, BROKEN, NULL}, /* protocol feature not implemented */
    {2058, JOBQ_ECONF, BROKEN, NULL}, /* authentication plugin error */
    {2059, JOBQ_ECONF, BROKEN, NULL}, /* authentication plugin of the client */
    {3159, JOBQ_ECONF, BROKEN, "the server requires TLS; add tls=on to the DSN"},
    /* temporary errors */
    {1040, JOBQ_ECONNECT, BROKEN, NULL},              /* too many connections */
    {1129, JOBQ_ECONNECT, BROKEN, NULL},              /* host blocked */
    {1203, JOBQ_ECONNECT, BROKEN, NULL},              /* too many connections for the user */
    {1226, JOBQ_ECONNECT, BROKEN, NULL},              /* user resource limit */
    {2002, JOBQ_ECONNECT, BROKEN | REPLY_LOST, NULL}, /* cannot connect */
    {2003, JOBQ_ECONNECT, BROKEN | REPLY_LOST, NULL}, /* cannot connect over TCP */
    {2005, JOBQ_ECONNECT, BROKEN | REPLY_LOST, NULL}, /* unknown host */
    {2012, JOBQ_ECONNECT, BROKEN | REPLY_LOST, NULL}, /* handshake failed */
    {2026, JOBQ_ECONNECT, BROKEN | REPLY_LOST, NULL}, /* TLS */
    {1461, JOBQ_EBUSY, BROKEN, NULL},                 /* max_prepared_stmt_count */
    {ROW_CHANGED, JOBQ_EBUSY, BROKEN | RETRY, NULL},  /* row changed since the snapshot */
    {1205, JOBQ_EBUSY, RETRY, NULL},                  /* lock wait timeout */
    {1213, JOBQ_EBUSY, RETRY, NULL},                  /* deadlock; Galera: certification failed */
    {MYSQL_LOCK_NOWAIT, JOBQ_EBUSY, RETRY, NULL},     /* locked, with NOWAIT */
    {1615, JOBQ_EBUSY, BROKEN | RETRY, NULL},         /* statement must be prepared again */
    {1637, JOBQ_EBUSY, 0, NULL},                      /* too many concurrent transactions */
    {1243, JOBQ_EIO, BROKEN | RETRY, NULL},           /* unknown statement */
    /* connection failures */
    {1053, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* shutdown */
    {1080, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* forced close */
    {1152, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* connection aborted */
    {1158, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* read error */
    {1159, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* read timeout */
    {1160, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* write error */
    {1161, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* write timeout */
    {1184, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* connection aborted */
    {1927, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* connection killed */
    {4031, JOBQ_EIO, BROKEN, NULL},              /* idle too long */
    {2006, JOBQ_EIO, BROKEN, NULL},              /* the request could not be sent */
    {2013, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* connection lost */
    {2014, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* commands out of sync */
    {2027, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* malformed packet */
    {2055, JOBQ_EIO, BROKEN | REPLY_LOST, NULL}, /* connection lost */
    /* failures that can also happen during or after the commit */
    {1030, JOBQ_EIO, REPLY_LOST, NULL}, /* storage engine error */
    {1317, JOBQ_EIO, REPLY_LOST, NULL}, /* KILL QUERY, or a timeout in Vitess */
    {1969, JOBQ_EIO, REPLY_LOST, NULL}, /* max_statement_time */
    /* rejected statements */
    {MYSQL_NULL_NOT_ALLOWED, JOBQ_EIO, 0, NULL}, /* see jobq__mysql_handle_insert_error */
    {MYSQL_CANNOT_PREPARE, JOBQ_EIO, 0, NULL},   /* see jobq__mysql_handle_compound_error */
    {1644, JOBQ_EIO, 0, NULL},                   /* SIGNAL, for example in a trigger */
    {3101, JOBQ_EIO, 0, NULL},                   /* rolled back by Group Replication */
    /* full, read-only, not in the cluster: nothing was changed */
    {1021, JOBQ_EIO, 0, NULL},       /* disk full */
    {1047, JOBQ_EIO, DEMOTED, NULL}, /* Galera node not ready */
    {1114, JOBQ_EIO, 0, NULL},       /* table full */
    {1290, JOBQ_EIO, DEMOTED, NULL}, /* read_only */
    {1792, JOBQ_EIO, DEMOTED, NULL}, /* read-only transaction */
    {1836, JOBQ_EIO, DEMOTED, NULL}, /* read-only mode */
    {1874, JOBQ_EIO, DEMOTED, NULL}, /* innodb_read_only */
    /* invalid or oversized values */
    {MYSQL_DUPLICATE_ENTRY, JOBQ_EEXISTS, 0, NULL},
    {1118, JOBQ_EINVAL, 0, NULL}, /* row too large */
    {1264, JOBQ_EINVAL, 0, NULL}, /* value out of range */
    {1292, JOBQ_EINVAL, 0, NULL}, /* incorrect value */
    {1301, JOBQ_ELIMIT, 0, NULL}, /* result exceeds max_allowed_packet */
    {1366, JOBQ_EINVAL, 0, NULL}, /* incorrect value for a column */
    {1406, JOBQ_EINVAL, 0, NULL}, /* value too long */
    {1690, JOBQ_EINVAL, 0, NULL}, /* arithmetic overflow */
    {1153, JOBQ_ELIMIT, BROKEN, "max_allowed_packet is too small"},
    {2020, JOBQ_ELIMIT, BROKEN, "max_allowed_packet is too small"},
    {2008, JOBQ_ENOMEM, BROKEN, NULL}, /* out of memory in the client */
};

static const error_mapping *find_mapping(unsigned int mysql_code)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(error_map); i++)
        if (error_map[i].mysql_code == mysql_code)
            return &error_map[i];
    return NULL;
}

static int error_flags(int code)
{
    if (code == JOBQ_ECONNECT || code == JOBQ_EBUSY || code == JOBQ_EIO)
        return JOBQ__RETRYABLE;
    return code == JOBQ_ECONF ? JOBQ__FATAL : 0;
}

/* Certificate and setup errors are not worth retrying. */
static bool is_permanent_tls_error(const char *message)
{
    return strstr(message, "certif") || strstr(message, "verif") ||
           strstr(message, "No such file") || strstr(message, "does not support");
}

static int unknown_outcome_error(unsigned int mysql_code, const char *cause)
{
    return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "mysql", mysql_code,
                                  "mysql: no reply from the server (%s); the write may or may not "
                                  "have been committed",
                                  cause);
}

static int timeout_error(const mysql_store *store)
{
    if (!store->db)
        return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "mysql", 0,
                                      "mysql: could not connect within %lld ms",
                                      (long long)store->config->connect_timeout_ms);
    if (store->in_doubt && store->report_unknown)
        return unknown_outcome_error(0, "read_timeout expired");
    return jobq__error_set_driver(JOBQ_ETIMEOUT, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: the server did not respond within %lld ms",
                                  (long long)store->config->read_timeout_ms);
}

int jobq__mysql_lost_reply_error(mysql_store *store)
{
    struct jobq_error saved;

    if (!store->in_doubt || !store->report_unknown)
        return jobq__error_code();
    jobq__error_save(&saved);
    store->broken = true;
    return unknown_outcome_error((unsigned int)jobq_error_native(&saved),
                                 jobq_error_message(&saved));
}

int jobq__mysql_missing_result_error(void)
{
    return jobq__error_set_driver(JOBQ_EPROTO, 0, "mysql", 0,
                                  "mysql: protocol error: the status query returned no row");
}

/* Updates the connection's flags. Returns whether the failed statement's write may have been
 * committed. */
static bool apply_effects(mysql_store *store, int effects)
{
    /* If a reused connection reports that the server is read-only, a failover may have happened:
     * reconnect and retry, because the address may now lead to the new primary. If a new connection
     * is read-only too, there is no primary yet, so the error is returned. */
    if ((effects & DEMOTED) && store->was_connected)
        effects |= RETRY;
    store->should_retry = (effects & RETRY) && !store->timed_out;
    store->broken |= (effects & (BROKEN | DEMOTED)) || store->timed_out;
    return (effects & REPLY_LOST) && store->in_doubt;
}

int jobq__mysql_fail(mysql_store *store, unsigned int mysql_code, const char *message)
{
    const error_mapping *known = find_mapping(mysql_code);
    error_mapping mapping =
        known ? *known : (error_mapping){.code = JOBQ_EIO, .effects = REPLY_LOST};
    const bool may_be_committed = apply_effects(store, mapping.effects);

    /* MariaDB's innodb_snapshot_isolation causes this error. The next connection turns it off. */
    store->hit_snapshot_conflict |= mysql_code == ROW_CHANGED;
    if (store->timed_out)
        return timeout_error(store);
    if (may_be_committed && store->report_unknown) {
        store->broken = true;
        return unknown_outcome_error(mysql_code, message);
    }
    if (mysql_code == TLS_ERROR && is_permanent_tls_error(message))
        mapping.code = JOBQ_ECONF;
    return jobq__error_set_driver(mapping.code, error_flags(mapping.code), "mysql", mysql_code,
                                  "mysql: %s%s%s (%u)", message, mapping.hint ? ": " : "",
                                  mapping.hint ? mapping.hint : "", mysql_code);
}

int jobq__mysql_fail_statement(mysql_store *store, MYSQL_STMT *stmt)
{
    return jobq__mysql_fail(store, mysql_stmt_errno(stmt), mysql_stmt_error(stmt));
}

int jobq__mysql_fail_read_only(mysql_store *store)
{
    return jobq__mysql_fail(store, MYSQL_READ_ONLY, "the server is read-only");
}

bool jobq__mysql_last_error_is(int mysql_code)
{
    return jobq_error_native(jobq_error_last()) == mysql_code;
}

int jobq__mysql_handle_compound_error(mysql_store *store, int error)
{
    if (error == JOBQ_ENOMEM || error == JOBQ_EPROTO)
        store->broken = true; /* unread results may remain */
    if (store->broken || !(jobq__mysql_last_error_is(MYSQL_PARSE_ERROR) ||
                           jobq__mysql_last_error_is(MYSQL_CANNOT_PREPARE)))
        return error;
    store->supports_compound = store->in_transaction = store->in_doubt = false;
    jobq__error_clear();
    return 0;
}
