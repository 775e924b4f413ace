/* SPDX-License-Identifier: MIT
 *
 * Helpers with which drivers build statements for the application's own transaction.
 */
#include "driver/output.h"

#include <string.h>

#include "util/error.h"
#include "util/str.h"

jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory)
{
    char *to = bytes.p ? jobq_batch_alloc(out, bytes.n * 2 + sizeof("\\x")) : NULL;

    *out_of_memory |= bytes.p && !to;
    if (!to)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    to[0] = '\\';
    to[1] = 'x';
    jobq__put_hex(to + 2, bytes.p, bytes.n);
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {to, bytes.n * 2 + 2}};
}

int jobq__tx_set_statement(jobq_tx_params *r, const char *text, const jobq_param *params,
                           size_t count)
{
    jobq_param *copy = jobq_batch_alloc(r->out, (count + 1) * sizeof(*copy));
    const jobq_slice sql = jobq_batch_copy(r->out, text, strlen(text));

    if (!copy || !sql.p)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++) {
        copy[i] = params[i];
        if (!params[i].bytes.p)
            continue;
        copy[i].bytes = jobq_batch_copy(r->out, params[i].bytes.p, params[i].bytes.n);
        if (!copy[i].bytes.p)
            return jobq__error_nomem();
    }
    r->statement = (jobq_statement){.text = sql, .params = copy, .param_count = count};
    return 0;
}
