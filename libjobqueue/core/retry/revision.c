/* SPDX-License-Identifier: MIT */
#include "core/retry/revision.h"

#include "driver/common/codec.h"

void jobq__revision_write(jobq__buf *out, const jobq_push *item)
{
    jobq__buf_addc(out, (char)item->priority);
    jobq__encode_bytes(out, item->group);
    jobq__encode_bytes(out, item->header);
    jobq__encode_bytes(out, item->body);
}

/* If the bytes are malformed, the body is absent, and drivers then ignore the other members. */
void jobq__revision_apply(jobq_slice encoded, jobq_settlement *settlement)
{
    jobq__decoder in = jobq__decoder_of(encoded);

    settlement->priority = jobq__decode_byte(&in);
    settlement->group = jobq__decode_bytes(&in);
    settlement->header = jobq__decode_bytes(&in);
    settlement->body = jobq__decode_bytes(&in);
}
