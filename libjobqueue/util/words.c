/* SPDX-License-Identifier: MIT
 *
 * Finds whole words in text, for searching jobs: "42" matches "order 42", but not "1425". The
 * caller names the joiners, which are characters that do not end a word if they stand between two
 * letters. With "@" and ".", an email address is one word.
 */
#include "util/words.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/str.h"

/* A word is a run of LETTER (which includes digits) or of EAST_ASIAN characters. The two are
 * separate because East Asian text puts no spaces around a number or a Latin word. */
typedef enum { SEPARATOR, LETTER, EAST_ASIAN } character_class;

typedef struct {
    const char *start, *end;
    const char *joiners;
} searched_text;

static character_class classify(uint32_t code_point)
{
    static const struct {
        uint32_t first, last;
        character_class class;
    } ranges[] = {{'0', '9', LETTER},
                  {'A', 'Z', LETTER},
                  {'_', '_', LETTER},
                  {'a', 'z', LETTER},
                  {0xc0, 0x1fff, LETTER},       /* accented Latin, Greek, Cyrillic, Arabic, ... */
                  {0x3040, 0xd7ff, EAST_ASIAN}, /* kana, CJK ideographs, Hangul */
                  {0x20000, 0x3ffff, EAST_ASIAN}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(ranges); i++)
        if (code_point >= ranges[i].first && code_point <= ranges[i].last)
            return ranges[i].class;
    return SEPARATOR;
}

static character_class classify_at(const searched_text *text, const char *p)
{
    const size_t n = p < text->end ? jobq__utf8_step(p, (size_t)(text->end - p)) : 0;
    uint32_t code_point;

    if (n == 0)
        return SEPARATOR;
    code_point = (unsigned char)*p & (0xffU >> n);
    for (size_t i = 1; i < n; i++)
        code_point = code_point << 6 | ((unsigned char)p[i] & 0x3f);
    return classify(code_point);
}

static character_class classify_before(const searched_text *text, const char *p)
{
    for (size_t n = 1; n <= 4 && n <= (size_t)(p - text->start); n++)
        if (jobq__utf8_step(p - n, n) == n)
            return classify_at(text, p - n);
    return SEPARATOR;
}

static bool is_one_of(char c, const char *characters)
{
    return c && strchr(characters, c);
}

/* Whether `p` is the letter of \n, \r or \t, as in the quoted strings of errors and logs. */
static bool is_escaped_space(const searched_text *text, const char *p)
{
    return p > text->start && p[-1] == '\\' && is_one_of(*p, "nrt");
}

/* Whether a match that starts at `p` would start in the middle of a word, or of an escape such as
 * \n. Such an escape separates words as a space does. */
static bool begins_inside_word(const searched_text *text, const char *p)
{
    const character_class first = classify_at(text, p);

    if (first == SEPARATOR || p == text->start || is_escaped_space(text, p - 1))
        return false;
    if (is_escaped_space(text, p))
        return true;
    /* An apostrophe is a joiner before a match, but not after it: "brien" is not found in
     * "o'brien", but "Ada" is found in "Ada's". */
    if (is_one_of(p[-1], text->joiners) || p[-1] == '\'')
        p--;
    return classify_before(text, p) == first;
}

static bool ends_inside_word(const searched_text *text, const char *p)
{
    const character_class last = classify_before(text, p);

    if (last == SEPARATOR || p == text->end)
        return false;
    return classify_at(text, is_one_of(*p, text->joiners) ? p + 1 : p) == last;
}

/* Whether a number is part of a time such as 10:42:07, or a length in PHP's serialized s:42:"...".
 * A search for the id 42 should find neither. */
static bool is_time_or_length(const searched_text *text, const char *start, const char *end)
{
    const bool follows_colon = start - text->start >= 2 && start[-1] == ':';
    const bool precedes_colon = text->end - end >= 2 && end[0] == ':';

    if (follows_colon && precedes_colon && is_one_of(end[1], "\"{"))
        return true;
    return end - start <= 2 && ((follows_colon && jobq__is_digit(start[-2])) ||
                                (precedes_colon && jobq__is_digit(end[1])));
}

bool jobq__contains_words(const char *p, size_t n, const char *words, const char *joiners)
{
    const searched_text text = {p, p + n, joiners};
    const size_t length = strlen(words);
    const bool is_number = strspn(words, "0123456789") == length;

    for (; (size_t)(text.end - p) >= length; p++)
        if (jobq__to_lower(*p) == jobq__to_lower(*words) && jobq__str_icontains(p, length, words) &&
            !begins_inside_word(&text, p) && !ends_inside_word(&text, p + length) &&
            !(is_number && is_time_or_length(&text, p, p + length)))
            return true;
    return false;
}
