/* SPDX-License-Identifier: MIT
 *
 * Fuzzes statement validation and placeholder rewriting. The first byte selects the number
 * of parameters.
 *
 * A statement is a Lua script with parameters, which the application gives the store to execute.
 */
#include "core/job/statement.h"
#include "util/error.h"

#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

enum { MAX_PARAMS = 110 };

/* Derives the parameters' types and lengths from the input. */
static void make_params(jobq_param *params, size_t n, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < n; i++) {
        const size_t length = size ? data[i % size] % (size + 1) : 0;

        params[i] = (jobq_param){
            .type = size ? data[i % size] % 5 : 0, .integer = (int64_t)i, .bytes = {data, length}};
    }
}

/* Rewriting must be idempotent, except for the format style, which doubles percent signs. */
static void check_adapt(jobq__arena *arena, const jobq_statement *s)
{
    for (int kind = JOBQ_PLACEHOLDER_NATIVE; kind <= JOBQ_PLACEHOLDER_DOLLAR; kind++) {
        jobq_statement one = *s, two;
        int rc = jobq__statement_adapt(arena, kind, &one);

        require(rc == 0 || rc == JOBQ_EBUG);
        if (rc < 0 || kind == JOBQ_PLACEHOLDER_FORMAT)
            continue;
        two = one;
        require(jobq__statement_adapt(arena, kind, &two) == 0);
        require(one.text.n == two.text.n && !memcmp(one.text.p, two.text.p, one.text.n));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_param params[MAX_PARAMS];
    jobq__arena arena = {0};
    jobq_statement s = {.params = params};
    int rc;

    if (size < 1)
        return 0;
    s.param_count = data[0] % MAX_PARAMS;
    s.text = jobq__slice(data + 1, size - 1);
    make_params(params, s.param_count, data + 1, size - 1);
    rc = jobq__statement_check("guard", &s);
    require(rc == 0 || jobq_error_code(jobq_error_last()) == rc);
    if (rc == 0)
        check_adapt(&arena, &s);
    jobq__arena_free(&arena);
    return 0;
}
