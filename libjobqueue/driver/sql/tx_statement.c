/* SPDX-License-Identifier: MIT
 *
 * Helps the SQL drivers build the statements that an application runs in its own transaction.
 */
#include "driver/sql/sql.h"

#include <string.h>

#include "util/error.h"
#include "util/str.h"

jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory)
{
    static const char prefix[] = "\\x";
    const size_t length = strlen(prefix) + 2 * bytes.n;
    char *text;

    if (!bytes.p)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    text = jobq_batch_alloc(out, length + 1);
    if (!text) {
        *out_of_memory = true;
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    }
    jobq__put_hex(stpcpy(text, prefix), bytes.p, bytes.n);
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {text, length}};
}

int jobq__tx_set_statement(jobq_tx_params *request, const char *text, const jobq_param *params,
                           size_t count)
{
    jobq_param *copy = jobq_batch_alloc(request->out, (count + 1) * sizeof(*copy));
    const jobq_slice sql = jobq_batch_copy(request->out, text, strlen(text));

    if (!copy || !sql.p)
        return jobq__error_nomem();

    for (size_t i = 0; i < count; i++) {
        copy[i] = params[i];
        if (!params[i].bytes.p)
            continue;
        copy[i].bytes = jobq_batch_copy(request->out, params[i].bytes.p, params[i].bytes.n);
        if (!copy[i].bytes.p)
            return jobq__error_nomem();
    }
    request->statement = (jobq_statement){.text = sql, .params = copy, .param_count = count};
    return 0;
}
