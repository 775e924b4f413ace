/* SPDX-License-Identifier: MIT
 *
 * Signatures and docstrings of Queue's methods, for help() and the reference.
 */
#ifndef JOBQUEUE_PYTHON_QUEUE_DOC_H
#define JOBQUEUE_PYTHON_QUEUE_DOC_H

#define DOC_QUEUE                                                                  \
    "Queue(dsn=None, **options)\n--\n\n"                                           \
    "A client for a job store, which connects on first use. The DSN defaults to\n" \
    "$JOBQUEUE_DSN, then to sqlite:jobqueue.db. See the connection options in\n"   \
    "doc/reference/configuration.md."

#define DOC_PUSH                                                                               \
    "push($self, /, name, payload=None, *, queue=None, delay=None, at=None, priority=None,\n"  \
    "     id=None, version=None, unique=None, tries=None, timeout=None, backoff=None,\n"       \
    "     retry_until=None, expires=None, on_expire=None, context=None, track=None,\n"         \
    "     unique_scope=None, on_duplicate=None, max_wait=None, guard=None, idempotent=None,\n" \
    "     idempotent_for=None, group=None, tags=None, record_starts_from=None)\n--\n\n"        \
    "Pushes a job and returns its id once the store has confirmed it.\n\n"                     \
    "Durations are seconds or a timedelta. `at` is a timezone-aware datetime; retry_until\n"   \
    "and expires accept either form. priority is 0 to 9, and higher runs first. context is\n"  \
    "a dict of strings stored with the job. track retains the result and progress for at\n"    \
    "least an hour.\n\n"                                                                       \
    "unique allows only one waiting or running job with that key. A second push returns the\n" \
    "existing id (on_duplicate='keep'), replaces the job and postpones it by at most\n"        \
    "max_wait ('replace'), or raises DuplicateJob ('error'). With idempotent, pushing an\n"    \
    "existing id is not an error. guard is a condition, [Lua script, parameters], that\n"      \
    "Redis checks atomically with the push.\n\n"                                               \
    "Raises PayloadError, QueueFull, GuardFailed, DuplicateJob or StoreError, and\n"           \
    "ValueError or TypeError for an invalid option; the job is then not stored.\n"             \
    "OutcomeUnknown means that the reply was lost and the job may have been stored."

#define DOC_USES_DATABASE                                                                    \
    "uses_database($self, dsn, /)\n--\n\n"                                                   \
    "Returns whether the store is in the SQL database that the DSN names. It compares the\n" \
    "driver, host, port and database name, or the SQLite file, and does not connect."

#define DOC_COUNTERS             \
    "counters($self, /)\n--\n\n" \
    "Returns this object's local counters as a dict, without accessing the store."
#define DOC_CLOSE "close($self, /)\n--\n\nCloses the connection; the next call opens it again."

#endif
