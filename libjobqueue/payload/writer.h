/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the payload writer.
 */
#ifndef JOBQ_PAYLOAD_WRITER_H
#define JOBQ_PAYLOAD_WRITER_H

#include <jobqueue/payload.h>

/* Returns true if nothing has been written and no error has occurred. */
bool jobq__writer_is_untouched(const jobq_writer *w);
/* Returns whether jobq_writer_map got a key twice. If not, finished output passes
 * jobq_payload_check. */
bool jobq__writer_has_duplicate_key(const jobq_writer *w);

#endif
