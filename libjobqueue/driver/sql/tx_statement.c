/* SPDX-License-Identifier: MIT
 *
 * Helps the SQL drivers build the statements that an application runs in its own transaction.
 */
#include "driver/sql/sql.h"

#include <string.h>

#include "util/base64.h"
#include "util/error.h"
#include "util/str.h"

jobq_slice jobq__tx_hex(jobq_batch *out, jobq_slice bytes)
{
    static const char prefix[] = "\\x";
    const size_t length = strlen(prefix) + 2 * bytes.n;
    char *text = jobq_batch_alloc(out, length + 1);

    if (text)
        jobq__put_hex(stpcpy(text, prefix), bytes.p, bytes.n);
    return jobq__slice(text, length);
}

void jobq__tx_add_hex(jobq__buf *out, jobq_slice bytes)
{
    if (bytes.n == 0 || !jobq__buf_reserve(out, 2 * bytes.n))
        return;
    jobq__put_hex(out->p + out->n, bytes.p, bytes.n);
    out->n += 2 * bytes.n;
}

jobq_slice jobq__tx_base64(jobq_batch *out, jobq_slice bytes)
{
    const size_t length = jobq__base64_length(bytes.n);
    char *text;

    /* MariaDB's mode EMPTY_STRING_IS_NULL would turn "" into NULL. Decoding ignores a space. */
    if (length == 0)
        return jobq__slice_text(" ");
    text = jobq_batch_alloc(out, length + 1);
    if (text)
        jobq__base64_encode(text, bytes.p, bytes.n);
    return jobq__slice(text, length);
}

int jobq__tx_set_statement(jobq_tx_params *request, const char *text, const jobq_param *params,
                           size_t count, jobq_tx_encoder encode)
{
    jobq_param *copy = jobq_batch_alloc(request->out, (count + 1) * sizeof(*copy));
    const jobq_slice sql = jobq_batch_copy(request->out, text, strlen(text));

    if (!copy || !sql.p)
        return jobq__error_nomem();

    for (size_t i = 0; i < count; i++) {
        copy[i] = params[i];
        if (!params[i].bytes.p)
            continue;
        if (encode && params[i].type == JOBQ_PARAM_BYTES)
            copy[i] = jobq__sql_string(encode(request->out, params[i].bytes));
        else
            copy[i].bytes = jobq_batch_copy(request->out, params[i].bytes.p, params[i].bytes.n);
        if (!copy[i].bytes.p)
            return jobq__error_nomem();
    }
    request->statement = (jobq_statement){.text = sql, .params = copy, .param_count = count};
    return 0;
}
