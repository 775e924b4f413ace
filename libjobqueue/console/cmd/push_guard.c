/* SPDX-License-Identifier: MIT
 *
 * Parses a guard (a query that must be true for a push to proceed) from --guard and --guard-param,
 * or from an input line of "push -".
 */
#include "console/cmd/push_guard.h"

#include <string.h>

#include "util/alloc.h"
#include "util/error.h"

enum { PARAMS_MAX = 100 };

/* Copies a scalar token into a parameter. Returns 1 on success, 0 for an unsupported value
 * (container, timestamp or integer above INT64_MAX), or a negative error code. */
static int copy_scalar(const jobq_token *token, jobq__arena *arena, jobq_param *out)
{
    *out = (jobq_param){.type = JOBQ_PARAM_NULL};
    switch (token->kind) {
    case JOBQ_NIL:
        return 1;
    case JOBQ_BOOL:
        out->type = JOBQ_PARAM_INT;
        out->integer = token->as.boolean;
        return 1;
    case JOBQ_INT:
        out->type = JOBQ_PARAM_INT;
        out->integer = token->as.integer;
        return 1;
    case JOBQ_DOUBLE:
        out->type = JOBQ_PARAM_DOUBLE;
        out->real = token->as.number;
        return 1;
    case JOBQ_STR:
    case JOBQ_BYTES:
        out->type = token->kind == JOBQ_STR ? JOBQ_PARAM_TEXT : JOBQ_PARAM_BYTES;
        out->bytes = jobq__arena_slice(arena, token->as.text.p, token->as.text.n);
        return out->bytes.p ? 1 : jobq__error_nomem();
    default:
        return 0;
    }
}

/* ---- from the command line ------------------------------------------------------------------- */

static int parse_param(jobq_reader *reader, const char *arg, jobq__arena *arena, jobq_param *out)
{
    const size_t n = strlen(arg);
    jobq_token token, extra;
    int rc = 0;

    jobq_reader_open(reader, JOBQ_FORMAT_JSON, arg, n);
    if (jobq_payload_check(JOBQ_FORMAT_JSON, arg, n) == 0 && jobq_reader_next(reader, &token) == 1)
        rc = copy_scalar(&token, arena, out);
    while (rc > 0 && jobq_reader_next(reader, &extra) > 0)
        rc = 0;
    if (rc != 0)
        return rc < 0 ? rc : 0;
    jobq__error_clear();
    *out = (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {arg, n}};
    return 0;
}

int jobq__guard_from_args(const char *statement, const char *const *args, size_t count,
                          jobq__arena *arena, jobq_message *m)
{
    jobq_param *params = jobq__arena_alloc(arena, (count + 1) * sizeof(*params));
    jobq_reader *reader = jobq_reader_new();
    int rc = 0;

    if (!params || !reader) {
        jobq_reader_free(reader);
        return jobq__error_nomem();
    }
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = parse_param(reader, args[i], arena, &params[i]);
    if (rc == 0)
        rc = jobq_message_set_guard(
            m, &(jobq_statement){{statement, strlen(statement)}, params, count});
    jobq_reader_free(reader);
    return rc;
}

/* ---- from JSON ------------------------------------------------------------------------------- */

typedef struct {
    jobq_reader *reader;
    jobq__arena arena;
    jobq_param params[PARAMS_MAX];
    jobq_statement statement;
} guard_parser;

static int malformed(void)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "\"guard\" must be a statement, or a list of a statement "
                                          "and its parameters: [\"SELECT ?\", [1]]");
}

static int read_statement(guard_parser *parser, const jobq_token *token)
{
    if (token->kind != JOBQ_STR)
        return malformed();
    parser->statement.text = jobq__arena_slice(&parser->arena, token->as.text.p, token->as.text.n);
    return parser->statement.text.p ? 0 : jobq__error_nomem();
}

/* Reads the parameters. The caller has consumed the list's opening token. */
static int read_params(guard_parser *parser, size_t count)
{
    jobq_token token;
    int rc = 1;

    if (count > PARAMS_MAX)
        return malformed();
    for (size_t i = 0; i < count && rc > 0; i++) {
        rc = jobq_reader_next(parser->reader, &token);
        rc = rc == 1 ? copy_scalar(&token, &parser->arena, &parser->params[i]) : rc;
        if (rc == 0)
            return malformed();
    }
    parser->statement.params = parser->params;
    parser->statement.param_count = count;
    return rc < 0 ? rc : 0;
}

static int read_guard(guard_parser *parser)
{
    jobq_token token;
    size_t parts;
    int rc = jobq_reader_next(parser->reader, &token);

    if (rc != 1)
        return rc < 0 ? rc : malformed();
    if (token.kind != JOBQ_LIST)
        return read_statement(parser, &token);
    parts = token.as.count;
    if (parts < 1 || parts > 2)
        return malformed();
    rc = jobq_reader_next(parser->reader, &token);
    rc = rc == 1 ? read_statement(parser, &token) : rc < 0 ? rc : malformed();
    if (rc < 0 || parts == 1)
        return rc;
    rc = jobq_reader_next(parser->reader, &token);
    if (rc < 0)
        return rc;
    return token.kind == JOBQ_LIST ? read_params(parser, token.as.count) : malformed();
}

int jobq__guard_from_json(const char *p, size_t n, jobq_message *m)
{
    guard_parser *parser = jobq__zalloc(sizeof(*parser));
    int rc;

    if (!parser)
        return jobq__error_nomem();
    parser->reader = jobq_reader_new();
    rc = parser->reader ? jobq_payload_check(JOBQ_FORMAT_JSON, p, n) : jobq__error_nomem();
    if (rc == 0) {
        jobq_reader_open(parser->reader, JOBQ_FORMAT_JSON, p, n);
        rc = read_guard(parser);
    }
    rc = rc ? rc : jobq_message_set_guard(m, &parser->statement);
    jobq_reader_free(parser->reader);
    jobq__arena_free(&parser->arena);
    jobq__free(parser);
    return rc;
}
