/* SPDX-License-Identifier: MIT
 *
 * Secret: a string in a payload that is encrypted with AES-256-GCM by PHP's openssl extension.
 * doc/reference/payload.md specifies the ciphertext, which Python shares:
 *
 *     "jq1." KEY_ID "." base64(nonce, encrypted bytes, authentication tag)
 *
 * KEY_ID is the first 8 hexadecimal digits of the key's SHA-256. The first key in $JOBQUEUE_KEYS
 * encrypts, and any of them decrypts. No error message may quote a key or a value.
 */
#include "php_jobqueue.h"

#include <ext/hash/php_hash.h>
#include <ext/hash/php_hash_sha.h>
#include <ext/random/php_random.h>
#include <ext/standard/base64.h>

#include "classes/arginfo/secret_arginfo.h"

#define KEY_SEPARATORS ", \t\r\n"
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
#define throw_configuration(...) \
    php_jobq_throw_coded(php_jobq_ce_queue_exception, "configuration", __VA_ARGS__)
#define throw_invalid(text) php_jobq_throw_coded(php_jobq_ce_invalid_secret, "invalid_secret", text)

enum { KEY_ID_OFFSET = 4, KEY_ID_SIZE = 8, PREFIX_SIZE = 13 }; /* of the prefix "jq1.KEY_ID." */
enum { KEY_SIZE = 32, NONCE_SIZE = 12, TAG_SIZE = 16 };
enum { RAW_DATA = 1 }; /* PHP's OPENSSL_RAW_DATA */

typedef struct {
    char bytes[KEY_SIZE];
    char prefix[PREFIX_SIZE + 1]; /* with which this key's ciphertexts begin */
} secret_key;

zend_class_entry *php_jobq_ce_secret;

bool php_jobq_is_ciphertext(const zval *value)
{
    const char *text = Z_TYPE_P(value) == IS_STRING ? Z_STRVAL_P(value) : "";
    const bool has_prefix = strncmp(text, "jq1.", KEY_ID_OFFSET) == 0 &&
                            strspn(text + KEY_ID_OFFSET, "0123456789abcdef") == KEY_ID_SIZE &&
                            text[PREFIX_SIZE - 1] == '.';
    return has_prefix && PREFIX_SIZE + strspn(text + PREFIX_SIZE, BASE64) == Z_STRLEN_P(value);
}

/* Returns an empty string if the text is not Base64. */
static zend_string *decode_base64(const char *text, size_t n)
{
    zend_string *bytes = n % 4 ? NULL : php_base64_decode_ex((const unsigned char *)text, n, true);
    return bytes ? bytes : ZSTR_EMPTY_ALLOC();
}

static bool parse_key(const char *text, size_t n, secret_key *out)
{
    zend_string *bytes = decode_base64(text, n);
    const bool is_valid = ZSTR_LEN(bytes) == KEY_SIZE;
    if (is_valid) {
        PHP_SHA256_CTX hash;
        unsigned char id[32];
        memcpy(out->bytes, ZSTR_VAL(bytes), KEY_SIZE);
        PHP_SHA256Init(&hash);
        PHP_SHA256Update(&hash, (const unsigned char *)out->bytes, KEY_SIZE);
        PHP_SHA256Final(id, &hash);
        snprintf(out->prefix, PREFIX_SIZE + 1, "jq1.%02x%02x%02x%02x.", id[0], id[1], id[2], id[3]);
    }
    zend_string_release(bytes);
    return is_valid;
}

/* Finds the key of a ciphertext, or the first key for NULL. Returns false after throwing. It checks
 * all keys, so that a mistake in a new one shows before anything is encrypted with it. */
static bool find_key(const char *ciphertext, secret_key *out)
{
    const char *text =
        JQG(secret_keys) ? ZSTR_VAL(JQG(secret_keys)) : php_jobq_environment_get("JOBQUEUE_KEYS");
    bool is_found = false;
    text = text ? text + strspn(text, KEY_SEPARATORS) : "";
    do { /* at least once, so that an empty list fails like an invalid key */
        secret_key key;
        const size_t n = strcspn(text, KEY_SEPARATORS);
        if (!parse_key(text, n, &key)) {
            throw_configuration("Secret: JOBQUEUE_KEYS is missing or invalid; set it to "
                                "comma-separated keys from `openssl rand -base64 32`");
            return false;
        }
        if (!is_found && (!ciphertext || memcmp(ciphertext, key.prefix, PREFIX_SIZE) == 0)) {
            *out = key;
            is_found = true;
        }
        text += n + strspn(text + n, KEY_SEPARATORS);
    } while (*text);
    if (!is_found) {
        throw_configuration("Secret: JOBQUEUE_KEYS lacks the key with the id %.8s",
                            ciphertext + KEY_ID_OFFSET);
    }
    return is_found;
}

/* Calls openssl_encrypt() or openssl_decrypt(), which have the same parameters. */
static void call_openssl(const char *name, const char *data, size_t n, const secret_key *key,
                         const char *nonce, zval *tag, zval *out)
{
    zend_function *function = zend_hash_str_find_ptr(EG(function_table), name, strlen(name));
    zval arguments;
    if (!function) {
        throw_configuration("Secret: %s() is missing; enable PHP's openssl extension", name);
        return;
    }

    array_init(&arguments);
    add_next_index_stringl(&arguments, data, n);
    add_next_index_string(&arguments, "aes-256-gcm");
    add_next_index_stringl(&arguments, key->bytes, KEY_SIZE);
    add_next_index_long(&arguments, RAW_DATA);
    add_next_index_stringl(&arguments, nonce, NONCE_SIZE);
    Z_ADDREF_P(tag);
    add_next_index_zval(&arguments, tag);
    add_next_index_string(&arguments, key->prefix); /* the additional authenticated data */
    zend_call_known_function(function, NULL, NULL, out, 0, NULL, Z_ARRVAL(arguments));
    zval_ptr_dtor(&arguments);
}

static bool check_ciphertext(const zval *value)
{
    if (!php_jobq_is_ciphertext(value)) {
        throw_invalid("Secret: the value is not a ciphertext; encrypt it with Secret::of()");
    }
    return !EG(exception);
}

ZEND_METHOD(JobQueue_Secret, __construct)
{
    zval value;
    zend_string *ciphertext;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "S", &ciphertext) == FAILURE) {
        RETURN_THROWS();
    }
    ZVAL_STR(&value, ciphertext);
    if (check_ciphertext(&value)) {
        zend_update_property(php_jobq_ce_secret, Z_OBJ(EX(This)), ZEND_STRL("ciphertext"), &value);
    }
}

ZEND_METHOD(JobQueue_Secret, of)
{
    char *plaintext, nonce[NONCE_SIZE];
    size_t n;
    secret_key key;
    zval tag, encrypted = {0};
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "s", &plaintext, &n) == FAILURE ||
        !find_key(/* ciphertext */ NULL, &key) ||
        php_random_bytes_throw(nonce, NONCE_SIZE) == FAILURE) {
        RETURN_THROWS();
    }

    ZVAL_NEW_REF(&tag, &EG(uninitialized_zval)); /* an output parameter */
    call_openssl("openssl_encrypt", plaintext, n, &key, nonce, &tag, &encrypted);
    if (Z_TYPE(encrypted) == IS_STRING) {
        zend_string *bytes =
            zend_string_concat3(nonce, NONCE_SIZE, Z_STRVAL(encrypted), Z_STRLEN(encrypted),
                                Z_STRVAL_P(Z_REFVAL(tag)), TAG_SIZE);
        zend_string *text = php_base64_encode_str(bytes);
        php_jobq_value_type_make(return_value, php_jobq_ce_secret,
                                 zend_strpprintf(0, "%s%s", key.prefix, ZSTR_VAL(text)));
        zend_string_release(text);
        zend_string_release(bytes);
    } else if (!EG(exception)) {
        throw_configuration("Secret: OpenSSL cannot encrypt with AES-256-GCM");
    }
    zval_ptr_dtor(&encrypted);
    zval_ptr_dtor(&tag);
}

void php_jobq_secret_keys_replace(zend_string *keys)
{
    if (JQG(secret_keys)) {
        zend_string_release(JQG(secret_keys));
    }
    JQG(secret_keys) = keys ? zend_string_copy(keys) : NULL;
}

ZEND_METHOD(JobQueue_Secret, useKeys)
{
    zend_string *keys;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "S!", &keys) == SUCCESS) {
        php_jobq_secret_keys_replace(keys);
    }
}

ZEND_METHOD(JobQueue_Secret, reveal)
{
    const zval *text = php_jobq_wrapped_string(Z_OBJ_P(ZEND_THIS));
    secret_key key;
    ZEND_PARSE_PARAMETERS_NONE();
    /* The ciphertext is checked again, because unserialize() bypasses the constructor. */
    if (!check_ciphertext(text) || !find_key(Z_STRVAL_P(text), &key)) {
        RETURN_THROWS();
    }

    zend_string *raw =
        decode_base64(Z_STRVAL_P(text) + PREFIX_SIZE, Z_STRLEN_P(text) - PREFIX_SIZE);
    if (ZSTR_LEN(raw) >= NONCE_SIZE + TAG_SIZE) {
        const char *nonce = ZSTR_VAL(raw), *encrypted = nonce + NONCE_SIZE;
        const size_t n = ZSTR_LEN(raw) - NONCE_SIZE - TAG_SIZE;
        zval tag;
        ZVAL_STRINGL(&tag, encrypted + n, TAG_SIZE);
        call_openssl("openssl_decrypt", encrypted, n, &key, nonce, &tag, return_value);
        zval_ptr_dtor(&tag);
    }

    zend_string_release(raw);
    if (Z_TYPE_P(return_value) == IS_STRING) {
        /* From now on, the library masks this plaintext in the running job's errors and log. */
        php_jobq_check(jobq_secret_register(Z_STRVAL_P(return_value), Z_STRLEN_P(return_value)));
    } else if (!EG(exception)) {
        throw_invalid("Secret: authentication failed, because the ciphertext was changed");
    }
}

void php_jobq_register_secret(void)
{
    php_jobq_ce_secret = register_class_JobQueue_Secret(zend_ce_stringable);
}
