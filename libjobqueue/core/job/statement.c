/* SPDX-License-Identifier: MIT */
#include "core/job/statement.h"

#include <string.h>

#include "util/error.h"
#include "util/str.h"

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
        if ((p->type == JOBQ_PARAM_TEXT || p->type == JOBQ_PARAM_BYTES) && !p->bytes.p &&
            p->bytes.n)
            return fail_statement(subject, "a parameter has a length but a NULL pointer");
    }
    return 0;
}

/* Converts a decoded value to a parameter. A container, a timestamp or an integer above INT64_MAX
 * is invalid. The read_* functions return a bare JOBQ_EINVAL for invalid input, to which
 * jobq__statement_decode adds the message. */
static int read_param(jobq__arena *arena, const jobq_token *token, jobq_param *out)
{
    *out = (jobq_param){.type = JOBQ_PARAM_NULL};
    switch (token->kind) {
    case JOBQ_NIL:
        return 0;
    case JOBQ_BOOL:
    case JOBQ_INT:
        out->type = JOBQ_PARAM_INT;
        out->integer = token->kind == JOBQ_BOOL ? token->as.boolean : token->as.integer;
        return 0;
    case JOBQ_DOUBLE:
        *out = (jobq_param){.type = JOBQ_PARAM_DOUBLE, .real = token->as.number};
        return 0;
    case JOBQ_STR:
    case JOBQ_BYTES:
        out->type = token->kind == JOBQ_STR ? JOBQ_PARAM_TEXT : JOBQ_PARAM_BYTES;
        out->bytes = jobq__arena_slice(arena, token->as.text.p, token->as.text.n);
        return out->bytes.p ? 0 : jobq__error_nomem();
    default:
        return JOBQ_EINVAL;
    }
}

static int read_params(jobq__arena *arena, jobq_reader *reader, jobq_statement *out)
{
    jobq_token token;
    jobq_param *params;
    int rc = jobq_reader_next(reader, &token);

    if (rc < 0)
        return rc;
    if (token.kind != JOBQ_LIST || token.as.count > PARAMS_MAX)
        return JOBQ_EINVAL;
    out->param_count = token.as.count;
    params = jobq__arena_alloc(arena, token.as.count * sizeof(*params));
    out->params = params;
    if (!params)
        return jobq__error_nomem();
    for (size_t i = 0; i < out->param_count && rc >= 0; i++) {
        rc = jobq_reader_next(reader, &token);
        if (rc >= 0)
            rc = read_param(arena, &token, &params[i]);
    }
    return rc < 0 ? rc : 0;
}

static int read_statement(jobq__arena *arena, jobq_reader *reader, jobq_statement *out)
{
    jobq_token token;
    size_t parts = 1;
    int rc = jobq_reader_next(reader, &token);

    if (rc > 0 && token.kind == JOBQ_LIST) { /* [script] or [script, parameters] */
        parts = token.as.count;
        if (parts > 0)
            rc = jobq_reader_next(reader, &token);
    }
    if (rc < 0)
        return rc;
    if (token.kind != JOBQ_STR || parts > 2)
        return JOBQ_EINVAL;
    *out = (jobq_statement){.text = jobq__arena_slice(arena, token.as.text.p, token.as.text.n)};
    if (!out->text.p)
        return jobq__error_nomem();
    return parts == 2 ? read_params(arena, reader, out) : 0;
}

int jobq__statement_decode(jobq__arena *arena, const char *subject, int format, jobq_slice encoded,
                           jobq_statement *out)
{
    jobq_reader *reader;
    int rc = jobq_payload_check(format, encoded.p, encoded.n);

    if (rc < 0)
        return rc;
    reader = jobq_reader_new();
    if (!reader)
        return JOBQ_ENOMEM;
    jobq_reader_open(reader, format, encoded.p, encoded.n);
    rc = read_statement(arena, reader, out);
    jobq_reader_free(reader);
    if (rc == JOBQ_EINVAL)
        return fail_statement(subject,
                              "expected a script or [script, [parameter, ...]], with up to "
                              "100 nulls, booleans, numbers or strings as parameters");
    return rc;
}

/* ---- generated statements -------------------------------------------------------------------- */

int jobq__placeholders_check(int placeholders)
{
    if (placeholders >= JOBQ_PLACEHOLDER_NATIVE && placeholders <= JOBQ_PLACEHOLDER_DOLLAR)
        return 0;
    return jobq__error_invalid(
        "placeholders", "placeholders must be one of JOBQ_PLACEHOLDER_*, got %d", placeholders);
}

/* Returns how much to copy before looking for a placeholder again: the whole quoted string at `p`,
 * or else one byte. A doubled quote is treated as two adjacent strings. */
static size_t verbatim_length(const char *p, size_t n)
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

    if (*p != '?' && !(*p == '$' && n > 1 && jobq__is_digit(p[1])))
        return 0;
    while (length < n && jobq__is_digit(p[length]))
        length++;
    return length;
}

static void put_placeholder(jobq__buf *out, int style, size_t position)
{
    if (style == JOBQ_PLACEHOLDER_QUESTION)
        jobq__buf_addc(out, '?');
    else if (style == JOBQ_PLACEHOLDER_FORMAT)
        jobq__buf_adds(out, "%s");
    else
        jobq__buf_addf(out, "$%zu", position);
}

/* Copies SQL. A client whose placeholder is "%s" needs each literal % doubled. */
static void put_text(jobq__buf *out, int style, const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '%' && style == JOBQ_PLACEHOLDER_FORMAT)
            jobq__buf_addc(out, '%');
        jobq__buf_addc(out, p[i]);
    }
}

/* Copies SQL, converting the placeholders that are outside quotes. Returns their number. */
static size_t rewrite_placeholders(jobq__buf *out, int style, const char *p, size_t n)
{
    size_t count = 0, length;

    for (size_t i = 0; i < n; i += length) {
        length = placeholder_length(p + i, n - i);
        if (length) {
            put_placeholder(out, style, ++count);
            continue;
        }
        length = verbatim_length(p + i, n - i);
        put_text(out, style, p + i, length);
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
    if (found != statement->param_count) {
        rc = jobq__error_set(JOBQ_EBUG,
                             "the store's statement has %zu placeholders but %zu parameters", found,
                             statement->param_count);
    } else if (buf.failed) {
        rc = jobq__error_nomem();
    } else {
        statement->text.p = jobq__arena_copy(arena, jobq__buf_text(&buf), buf.n);
        rc = statement->text.p ? 0 : jobq__error_nomem();
    }
    statement->text.n = buf.n;
    jobq__buf_free(&buf);
    return rc;
}
