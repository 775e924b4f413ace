/* SPDX-License-Identifier: MIT
 *
 * Validates and copies the SQL or Lua statements that applications supply, and converts the
 * placeholders of generated SQL to the style of the application's database client.
 */
#include "core/job/statement.h"

#include <string.h>

#include "util/error.h"

enum { STATEMENT_MAX = 65536, PARAMS_MAX = 100 };

/* ---- user statements ------------------------------------------------------------------------- */

static int fail_statement(const char *subject, const char *problem)
{
    return jobq__error_invalid(subject, "%s: %s", subject, problem);
}

int jobq__statement_check(const char *subject, const jobq_statement *statement)
{
    if (!statement->text.p || statement->text.n < 1 || statement->text.n > STATEMENT_MAX ||
        memchr(statement->text.p, '\0', statement->text.n))
        return fail_statement(subject, "a statement must have 1 to 65536 bytes without NUL");
    if (statement->param_count > PARAMS_MAX || (statement->param_count && !statement->params))
        return fail_statement(subject, "a statement may have at most 100 parameters");
    for (size_t i = 0; i < statement->param_count; i++) {
        const jobq_param *p = &statement->params[i];

        if (p->type < JOBQ_PARAM_NULL || p->type > JOBQ_PARAM_BYTES)
            return fail_statement(subject, "a parameter's type must be one of JOBQ_PARAM_*");
        if (p->type >= JOBQ_PARAM_TEXT && !p->bytes.p && p->bytes.n)
            return fail_statement(subject, "a parameter has a length but a NULL pointer");
    }
    return 0;
}

int jobq__statement_copy(jobq__arena *arena, const jobq_statement *from, jobq_statement *to)
{
    jobq_param *params = jobq__arena_alloc(arena, (from->param_count + 1) * sizeof(*params));

    *to = *from;
    to->params = params;
    to->text = jobq__arena_slice(arena, from->text.p, from->text.n);
    if (!params || !to->text.p)
        return jobq__error_nomem();
    for (size_t i = 0; i < from->param_count; i++) {
        params[i] = from->params[i];
        if (params[i].type < JOBQ_PARAM_TEXT)
            continue;
        params[i].bytes = jobq__arena_slice(arena, params[i].bytes.p, params[i].bytes.n);
        if (!params[i].bytes.p)
            return jobq__error_nomem();
    }
    return 0;
}

/* ---- generated statements -------------------------------------------------------------------- */

int jobq__placeholders_check(int placeholders)
{
    if (placeholders >= JOBQ_PLACEHOLDER_NATIVE && placeholders <= JOBQ_PLACEHOLDER_DOLLAR)
        return 0;
    return jobq__error_invalid(
        "placeholders", "placeholders must be one of JOBQ_PLACEHOLDER_*, got %d", placeholders);
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Returns the length of the quoted string at `p`, including its quotes, or 1 for any other byte. A
 * doubled quote is treated as two adjacent strings. */
static size_t literal_length(const char *p, size_t n)
{
    const char *end;

    if (*p != '\'' && *p != '"' && *p != '`')
        return 1;
    end = memchr(p + 1, *p, n - 1);
    return end ? (size_t)(end - p) + 1 : n;
}

/* Returns the length of the placeholder at `p` ("?", "?12", "$12"), or 0 if there is none. */
static size_t placeholder_length(const char *p, size_t n)
{
    size_t length = 1;

    if (*p != '?' && !(*p == '$' && n > 1 && is_digit(p[1])))
        return 0;
    while (length < n && is_digit(p[length]))
        length++;
    return length;
}

static void put_placeholder(jobq__buf *out, int placeholders, size_t position)
{
    if (placeholders == JOBQ_PLACEHOLDER_QUESTION)
        jobq__buf_addc(out, '?');
    else if (placeholders == JOBQ_PLACEHOLDER_FORMAT)
        jobq__buf_adds(out, "%s");
    else
        jobq__buf_addf(out, "$%zu", position);
}

static void put_text(jobq__buf *out, int placeholders, const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '%' && placeholders == JOBQ_PLACEHOLDER_FORMAT)
            jobq__buf_addc(out, '%');
        jobq__buf_addc(out, p[i]);
    }
}

/* Returns the number of placeholders. */
static size_t rewrite_placeholders(jobq__buf *out, int placeholders, const char *p, size_t n)
{
    size_t count = 0, length;

    for (size_t i = 0; i < n; i += length) {
        length = placeholder_length(p + i, n - i);
        if (length) {
            put_placeholder(out, placeholders, ++count);
            continue;
        }
        length = literal_length(p + i, n - i);
        put_text(out, placeholders, p + i, length);
    }
    return count;
}

int jobq__statement_adapt(jobq__arena *arena, int placeholders, jobq_statement *statement)
{
    jobq__buf buf = {0};
    size_t found;
    int rc = 0;

    if (placeholders == JOBQ_PLACEHOLDER_NATIVE)
        return 0;
    found = rewrite_placeholders(&buf, placeholders, statement->text.p, statement->text.n);
    if (found != statement->param_count)
        rc = jobq__error_set(JOBQ_EBUG,
                             "the store's statement has %zu placeholders but %zu parameters", found,
                             statement->param_count);
    else if (buf.failed ||
             !(statement->text.p = jobq__arena_copy(arena, jobq__buf_text(&buf), buf.n)))
        rc = jobq__error_nomem();
    statement->text.n = buf.n;
    jobq__buf_free(&buf);
    return rc;
}
