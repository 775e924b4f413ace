/* SPDX-License-Identifier: MIT
 *
 * Collects the messages of a bulk push into chunks of the size that jobq_queue_push_many
 * recommends. For each job, fill jobq_bulk_next and call jobq_bulk_add. When that returns true, and
 * after the last job, call jobq_bulk_send and read the results.
 */
#ifndef JOBQUEUE_SYS_BULK_H
#define JOBQUEUE_SYS_BULK_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_bulk jobq_bulk;

/* Returns NULL if out of memory. @since 0.1 */
JOBQ_API jobq_bulk *jobq_bulk_new(void);
/* Discards unsent messages. Accepts NULL. @since 0.1 */
JOBQ_API void jobq_bulk_free(jobq_bulk *bulk);
/* Returns an empty message that `bulk` owns. It is discarded unless jobq_bulk_add follows. Returns
 * NULL and sets the error if out of memory or if the chunk has JOBQ_PUSH_CHUNK messages.
 * @since 0.1 */
JOBQ_API jobq_message *jobq_bulk_next(jobq_bulk *bulk);
/* Adds the message that jobq_bulk_next returned. `tag` identifies it to the caller, for example by
 * its line number. Returns true if the chunk is full. @since 0.1 */
JOBQ_API bool jobq_bulk_add(jobq_bulk *bulk, int64_t tag);
/* Pushes the chunk, which may be empty, and starts a new one. Returns what jobq_queue_push_many
 * returns. It calls no callback, so a binding can release its interpreter's lock around it.
 * @since 0.1 */
JOBQ_API int jobq_bulk_send(jobq_bulk *bulk, jobq_queue *queue);
/* Returns each message of the sent chunk in turn, with its tag, and then NULL. The messages are
 * valid until jobq_bulk_next is called. @since 0.1 */
JOBQ_API const jobq_message *jobq_bulk_result(jobq_bulk *bulk, int64_t *tag_out);

JOBQ_END_DECLS

#endif
