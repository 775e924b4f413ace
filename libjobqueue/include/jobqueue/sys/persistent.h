/* SPDX-License-Identifier: MIT
 *
 * Persistent connections, for runtimes such as php-fpm that create a queue handle per request.
 *
 * A cache holds up to 8 connections, each shared by the handles with the same DSN and the same
 * options for connecting. One without a handle is not reused if it has been idle for 60 seconds or
 * is 5 minutes old. A forked child opens its own. Only one thread may use a cache and its handles.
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
/* Closes the idle connections, and leaves the others to their handles. Call this before starting a
 * worker. @since 0.1 */
JOBQ_API void jobq_connection_cache_clear(jobq_connection_cache *cache);

/* Makes a handle that has not been used yet share the cache's connection. Does nothing for the
 * memory store. The handle replaces a broken connection on first use. A full cache drops its least
 * recently used entry. @since 0.1 */
JOBQ_API void jobq_connection_cache_acquire(jobq_connection_cache *cache, jobq_queue *queue);
/* Frees a handle that was passed to jobq_connection_cache_acquire. The connection stays open after
 * its last handle, unless the option `persistent` is false. @since 0.1 */
JOBQ_API void jobq_connection_cache_release(jobq_connection_cache *cache, jobq_queue *queue);

/* Attaches data to the handle's connection, where the handles that share it find the data, even
 * after a disconnect. `destroy` is called when the connection is freed. Call it only once for a
 * connection. The dashboard uses it to keep its job counts between requests. */
JOBQ_API void jobq_queue_attach(jobq_queue *queue, void *data, void (*destroy)(void *data));
/* Returns the attached data, or NULL. */
JOBQ_API void *jobq_queue_attachment(const jobq_queue *queue);

JOBQ_END_DECLS
#endif
