/* SPDX-License-Identifier: MIT */
#include "payload/argument_names.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/str.h"

/* Only for comparing with a lower-case ASCII letter. tolower would depend on the locale. */
static inline int fold_case(char c)
{
    return c | ('a' - 'A');
}

static inline bool starts_with(const char *p, const char *end, const char *word)
{
    if ((size_t)(end - p) < strlen(word))
        return false;
    for (; *word; p++, word++)
        if (fold_case(*p) != *word)
            return false;
    return true;
}

/* Whether a word of `name` begins at `p`, as "code" does in "sms_code" and "smsCode". */
static inline bool is_word_start(const char *name, const char *p)
{
    if (p == name || fold_case(p[-1]) < 'a' || fold_case(p[-1]) > 'z')
        return true;
    return p[-1] >= 'a' && *p < 'a';
}

static inline bool ends_with(jobq_slice name, const char *word)
{
    const char *end = (const char *)name.p + name.n;

    return name.n >= strlen(word) && starts_with(end - strlen(word), end, word);
}

static inline bool ends_with_word(jobq_slice name, const char *word)
{
    const char *start = name.p;

    return ends_with(name, word) && is_word_start(start, start + name.n - strlen(word));
}

/* An abbreviation also occurs by chance, as "otp" does in "footprint" and "dsn" in "dsName". */
static inline bool starts_with_abbreviation(const char *name, const char *p, const char *end,
                                            const char *abbreviation)
{
    if (!starts_with(p, end, abbreviation) || !is_word_start(name, p))
        return false;
    for (size_t i = 1; abbreviation[i]; i++)
        if (is_word_start(name, p + i))
            return false;
    return true;
}

/* Whether the word before `p` makes a key a mere name, as in "s3_key" and "sortKey". Masking such a
 * value would garble the errors that an operator needs to read. */
static bool follows_harmless_word(const char *name, const char *p)
{
    static const char *const words[] = {"s3",          "object",  "file",      "storage",
                                        "cache",       "sort",    "partition", "routing",
                                        "shard",       "primary", "foreign",   "unique",
                                        "idempotency", "lock",    "job",       "translation"};
    const jobq_slice before = {name, (size_t)(p - name) - (p[-1] == '_' || p[-1] == '-')};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(words); i++)
        if (ends_with_word(before, words[i]))
            return true;
    return false;
}

/* This runs for each letter of a name in every job, and a switch is much faster than a table. */
static inline bool starts_with_credential_word(const char *name, const char *p, const char *end)
{
    switch (fold_case(*p)) {
    case 'a':
        return starts_with(p, end, "authorization");
    case 'c':
        return starts_with(p, end, "cookie") || starts_with(p, end, "credential") ||
               starts_with_abbreviation(name, p, end, "cvc") ||
               starts_with_abbreviation(name, p, end, "cvv");
    case 'd':
        return starts_with_abbreviation(name, p, end, "dsn");
    case 'k': /* as in Rails, "api_key" is a credential, but "key" and "keyword" are not */
        return p != name && starts_with(p, end, "key") && !starts_with(p, end, "keyword") &&
               !follows_harmless_word(name, p);
    case 'o':
        return starts_with_abbreviation(name, p, end, "otp");
    case 'p':
        return starts_with(p, end, "passw") || starts_with(p, end, "passphrase") ||
               starts_with(p, end, "pwd");
    case 's':
        return starts_with(p, end, "secret") || starts_with(p, end, "signature");
    case 't':
        return starts_with(p, end, "token") || starts_with_abbreviation(name, p, end, "totp");
    default:
        return false;
    }
}

bool jobq__argument_is_credential(jobq_slice name)
{
    enum { SHORTEST_WORD = 3 };
    const char *p = name.p;

    for (size_t at = 0; at + SHORTEST_WORD <= name.n; at++)
        if (starts_with_credential_word(p, p + at, p + name.n))
            return !ends_with_word(name, "type"); /* such as token_type="Bearer" */
    return false;
}

/* Whether a number is the credential itself, as in "sms_token", and not a fact about one, as in
 * "max_tokens" and "otp_id". */
static bool ends_with_credential_word(jobq_slice name)
{
    static const char *const words[] = {"password", "passwd",    "pwd", "passphrase",   "secret",
                                        "token",    "signature", "key", "credential",   "cookie",
                                        "otp",      "cvv",       "cvc", "authorization"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(words); i++)
        if (ends_with(name, words[i]))
            return true;
    return false;
}

bool jobq__argument_is_masked(jobq_slice name, const jobq_token *value)
{
    switch (value->kind) {
    case JOBQ_STR:
    case JOBQ_BYTES:
        return jobq__argument_is_credential(name);
    case JOBQ_INT:
    case JOBQ_UINT:
    case JOBQ_DOUBLE:
        return jobq__argument_is_credential(name) && ends_with_credential_word(name);
    default:
        return false;
    }
}

bool jobq__argument_is_code(jobq_slice name)
{
    return ends_with(name, "code") || ends_with(name, "codes") || ends_with(name, "pin") ||
           ends_with(name, "pins");
}

bool jobq__argument_is_named_id(jobq_slice name)
{
    return ends_with_word(name, "id") || ends_with_word(name, "ids");
}
