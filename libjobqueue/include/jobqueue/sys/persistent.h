/* SPDX-License-Identifier: MIT
 *
 * Persistent connections, for runtimes such as php-fpm that create a queue handle per request.
 *
 * A cache holds up to 8 idle connections, keyed by DSN and options. A connection belongs either to
 * the cache or to one handle. It is not reused if it has been idle in the cache for 60 seconds, if
 * it first entered the cache 5 minutes ago or more, or in a forked child. A cache is not
 * thread-safe: use one per thread.
 */
#ifndef JOBQUEUE_SYS_PERSISTENT_H
#define JOBQUEUE_SYS_PERSISTENT_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_connection_cache jobq_connection_cache;

/* Returns an empty cache, or NULL if out of memory. All other functions accept NULL as a cache that
 * keeps nothing. @since 0.1 */
JOBQ_API jobq_connection_cache *jobq_connection_cache_new(void);
/* Closes the idle connections and frees the cache. Handles are not affected. @since 0.1 */
JOBQ_API void jobq_connection_cache_free(jobq_connection_cache *cache);
/* Closes the idle connections. Call this before starting a worker. @since 0.1 */
JOBQ_API void jobq_connection_cache_clear(jobq_connection_cache *cache);

/* Gives a matching idle connection, if there is one, to a handle that has not been used yet. Does
 * nothing for the memory store or if the option `persistent` is false. The handle replaces a broken
 * connection on first use. @since 0.1 */
JOBQ_API void jobq_connection_cache_acquire(jobq_connection_cache *cache, jobq_queue *queue);
/* Frees the handle like jobq_queue_free, but keeps its connection if the handle was passed to
 * jobq_connection_cache_acquire. A full cache closes its least recently used one. @since 0.1 */
JOBQ_API void jobq_connection_cache_release(jobq_connection_cache *cache, jobq_queue *queue);

/* Attaches data to the handle's connection, so that a later handle that reuses the connection finds
 * it. `destroy` is called when the connection is freed. Call it only once for a connection. The
 * dashboard uses it to keep its job counts between requests. */
JOBQ_API void jobq_queue_attach(jobq_queue *queue, void *data, void (*destroy)(void *data));
/* Returns the attached data, or NULL. */
JOBQ_API void *jobq_queue_attachment(const jobq_queue *queue);

JOBQ_END_DECLS
#endif
