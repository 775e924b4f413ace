/* SPDX-License-Identifier: MIT
 *
 * Validates a body by reading all its tokens. Every push does this, so that workers can decode
 * every accepted job. MessagePack bodies with small maps need no allocation.
 */
#include "payload/reader.h"
#include "util/error.h"

int jobq_payload_check(int format, const void *p, size_t n)
{
    jobq_reader r;
    jobq_token token;
    int rc;

    jobq__error_clear();
    jobq__reader_init(&r);
    jobq_reader_open(&r, format, p, n);
    do
        rc = jobq__reader_step(&r, &token);
    while (rc > 0);
    jobq__reader_fini(&r);
    return rc;
}
