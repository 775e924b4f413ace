/* SPDX-License-Identifier: MIT
 *
 * Ids are derived from each other, so that no lookup table is needed. A flow's id is a prefix
 * and a UUID, and a member's job id is a variation of that UUID:
 *
 *     flow:     prefix | time and random digits | tag of the home queue     | number
 *     member:            the same digits        | tag of the member's queue | number + 1 + index
 *
 * A tag is a hash of a queue's name, and the number has 32 bits. The 1 keeps the first member's
 * id from ending like that of the flow. With the tags aaaa and bbbb, for example:
 *
 *     flow:      flow~01912d68-783e-7a03-8467-aaaa00000100
 *     member 2:       01912d68-783e-7a03-8467-bbbb00000103
 */
#include "orchestration/flows/format/ids.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/record/id.h"
#include "driver/common/queue_tag.h"
#include "util/str.h"

enum { NUMBER_OFFSET = JOBQ__QUEUE_TAG_OFFSET + JOBQ__QUEUE_TAG_LENGTH };
enum { TIME_LENGTH = 13 }; /* "01912d68-783e" is the Unix time in milliseconds */

/* The mask keeps an invalid digit, which gives -1, within four bits. */
static uint32_t digit_value(char c)
{
    return (uint32_t)jobq__hex_digit(c) & 0xf;
}

static uint32_t number_of(const char *uuid)
{
    uint32_t number = 0;

    for (int i = NUMBER_OFFSET; i < JOBQ__TAGGED_ID_LENGTH; i++)
        number = number << 4 | digit_value(uuid[i]);
    return number;
}

void jobq__flow_id_new(jobq_slice home, char out[JOBQ_FLOW_ID_SIZE])
{
    memcpy(out, JOBQ__FLOW_ID_PREFIX, sizeof(JOBQ__FLOW_ID_PREFIX));
    jobq__id_new_in_queue(home, out + JOBQ__FLOW_PREFIX_LENGTH);
}

int64_t jobq__flow_id_time_ms(jobq_slice flow)
{
    const char *uuid = jobq__flow_uuid(flow);
    int64_t ms = 0;

    for (size_t i = 0; i < TIME_LENGTH; i++)
        if (uuid[i] != '-')
            ms = ms << 4 | digit_value(uuid[i]);
    return ms;
}

bool jobq__flow_may_be_in(jobq_slice flow, jobq_slice queue)
{
    return jobq__id_has_queue_tag(jobq__slice(jobq__flow_uuid(flow), JOBQ__TAGGED_ID_LENGTH),
                                  queue);
}

void jobq__member_id(jobq_slice flow, int64_t index, jobq_slice queue,
                     char out[JOBQ__MEMBER_ID_SIZE])
{
    memcpy(out, jobq__flow_uuid(flow), JOBQ__QUEUE_TAG_OFFSET);
    jobq__queue_tag(queue, out + JOBQ__QUEUE_TAG_OFFSET);
    snprintf(out + NUMBER_OFFSET, JOBQ__MEMBER_ID_SIZE - NUMBER_OFFSET, "%08" PRIx32,
             number_of(jobq__flow_uuid(flow)) + 1 + (uint32_t)index);
}

int64_t jobq__member_index(jobq_slice flow, jobq_slice job_id)
{
    if (!jobq_id_is_flow(flow.p, flow.n) || job_id.n != JOBQ__TAGGED_ID_LENGTH ||
        memcmp(job_id.p, jobq__flow_uuid(flow), JOBQ__QUEUE_TAG_OFFSET) != 0)
        return -1;
    return (uint32_t)(number_of(job_id.p) - number_of(jobq__flow_uuid(flow)) - 1);
}

jobq_slice jobq__member_default_label(jobq__txn *txn, int64_t index)
{
    if (index < JOBQ__FIRST_ADDED_INDEX)
        jobq__buf_addf(jobq__txn_encoder(txn), "%" PRId64, index);
    else
        jobq__buf_addf(jobq__txn_encoder(txn), "#%" PRId64, index - JOBQ__FIRST_ADDED_INDEX);
    return jobq__txn_encoded(txn);
}
