/* SPDX-License-Identifier: MIT
 *
 * Tests base64, especially where OpenSSL's functions behave differently from ours.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "harness/harness.h"
#include "util/base64.h"

static void test_encodes_with_padding(void **state)
{
    static const struct {
        const char *bytes, *text;
    } cases[] = {{"", ""},        {"f", "Zg=="},        {"fo", "Zm8="},
                 {"foo", "Zm9v"}, {"foob", "Zm9vYg=="}, {"\xfb\xff\xbf", "+/+/"}};
    jobq__buf text = {0};

    (void)state;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(cases); i++) {
        jobq__buf_reset(&text);
        jobq__base64_add(&text, cases[i].bytes, strlen(cases[i].bytes));
        assert_string_equal(jobq__buf_text(&text), cases[i].text);
    }
    jobq__buf_free(&text);
}

/* Some of these encodings are as long as a buffer's capacity, and many exceed a line of PEM. */
static void test_encodes_one_line_with_room_for_the_nul(void **state)
{
    char bytes[400], decoded[sizeof(bytes)];

    (void)state;
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (char)i;
    for (size_t n = 1; n <= sizeof(bytes); n++) {
        jobq__buf text = {0};
        size_t decoded_n;

        jobq__base64_add(&text, bytes, n);
        assert_int_equal(text.n, jobq__base64_length(n));
        assert_true(text.cap > text.n);
        assert_true(jobq__base64_decode(decoded, text.p, text.n, &decoded_n));
        assert_int_equal(decoded_n, n);
        assert_memory_equal(decoded, bytes, n);
        jobq__buf_free(&text);
    }
}

static void test_rejects_text_that_openssl_accepts(void **state)
{
    static const char *const texts[] = {"YWJ=", "Y=I=", "YQ==YQ==", "    YWI=", "YWI=\r\n\r\n"};
    char bytes[16];
    size_t n;

    (void)state;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(texts); i++)
        assert_false(jobq__base64_decode(bytes, texts[i], strlen(texts[i]), &n));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_encodes_with_padding),
        cmocka_unit_test(test_encodes_one_line_with_room_for_the_nul),
        cmocka_unit_test(test_rejects_text_that_openssl_accepts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
