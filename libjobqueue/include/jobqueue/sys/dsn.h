/* SPDX-License-Identifier: MIT
 *
 * Builds a DSN from separate settings, for framework adapters.
 */
#ifndef JOBQUEUE_SYS_DSN_H
#define JOBQUEUE_SYS_DSN_H

#include <jobqueue/payload.h>

JOBQ_BEGIN_DECLS

/* `base` is a scheme, or a DSN that only needs more options. `settings` has names and unescaped
 * values in turn, and ends with NULL. An empty value counts as not set. These follow a scheme:
 *
 *     user, password
 *     host   a comma-separated list of names, IP addresses or PostgreSQL's socket directories
 *     port   one for all hosts, or a list; a host such as "db:3307" keeps its own
 *     path   the database, SQLite's file, Redis's socket, or Sentinel's "MASTER/DATABASE"
 *
 * Other settings, such as `tls`, `verify` and `ca`, become options. Pass unknown TLS settings too,
 * with names that start with "ssl", so that jobq_queue_new rejects them.
 *
 * Free *dsn_out with jobq_text_free. Returns 0 or JOBQ_ENOMEM. @since 0.1 */
JOBQ_API int jobq_dsn_build(const char *base, const char *const *settings, char **dsn_out);

JOBQ_END_DECLS
#endif
