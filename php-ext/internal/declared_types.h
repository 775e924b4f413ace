/* SPDX-License-Identifier: MIT
 *
 * Converts objects in a job's arguments and result by their declared PHP types. A payload contains
 * no class names. For a parameter `Money $price`, it has only ['amount' => 5, 'currency' => 'EUR'],
 * and the declaration tells the worker to build a Money from that.
 */
#ifndef PHP_JOBQ_INTERNAL_DECLARED_TYPES_H
#define PHP_JOBQ_INTERNAL_DECLARED_TYPES_H

#include "internal/codec.h"

/* How the objects of a class are stored as constructor arguments of a job. */
typedef enum {
    PHP_JOBQ_CLASS_UNSUPPORTED,
    PHP_JOBQ_CLASS_BUILT_IN,     /* a date, stdClass, BigInt, Bytes or Secret: unchanged */
    PHP_JOBQ_CLASS_ENUM,         /* the case's value, or its name if the enum is not backed */
    PHP_JOBQ_CLASS_VALUE_OBJECT, /* a map of the constructor parameters */
    PHP_JOBQ_CLASS_CUSTOM        /* the result of PayloadValue::toPayload() */
} php_jobq_class_kind;

/* The declared type of a constructor parameter, of a result, or of the elements of either. For
 * `__construct(Money $total, #[ArrayOf(Line::class)] array $lines)`:
 *
 *     for                    type    parameter   array_of
 *     $total                 Money   "total"     NULL
 *     $lines                 array   "lines"     the attribute
 *     an element of $lines   Line    "lines"     NULL
 *     a result `: void`      unset   NULL        NULL */
typedef struct {
    zend_type type;
    zend_string *parameter;
    zend_class_entry *scope, *called_scope; /* `self` and `static` */
    zend_attribute *array_of;
} php_jobq_declared;

/* Which objects may be stored where no class is declared. */
typedef enum {
    PHP_JOBQ_ANY_ENCODABLE,       /* all that the encoder takes; for payloads and results of jobs */
    PHP_JOBQ_LOSSLESS,            /* only those decoded as the same class; for Job::step() */
    PHP_JOBQ_LOSSLESS_OR_STDCLASS /* also stdClass, if the handler has maps decoded as objects */
} php_jobq_object_policy;

/* Replaces the objects in a value by their stored form (see php_jobq_class_kind). `location` is for
 * errors. The caller frees `out`, also after a failure. */
zend_result php_jobq_flatten(const php_jobq_declared *declared, zval *value,
                             const php_jobq_path *location, zval *out,
                             php_jobq_object_policy policy);
/* The inverse: rebuilds the objects that the declared type asks for. The caller always frees
 * `out`. */
zend_result php_jobq_build(const php_jobq_declared *declared, zval *value,
                           const php_jobq_path *location, zval *out);

/* Returns the function's declared return type. It is unset if there is none or `function` is
 * NULL. */
php_jobq_declared php_jobq_return_type(const zend_function *function,
                                       zend_class_entry *called_scope);
/* Returns handle(), or else __invoke(), or NULL. */
const zend_function *php_jobq_handler_method(const zend_class_entry *ce);
/* Returns the return type of a job class's handler if the result must be converted, as for
 * "handle(): Invoice". The type is unset for a plain type such as int, or if `ce` is NULL. */
php_jobq_declared php_jobq_result_type(zend_class_entry *ce);
/* Throws if the return type names a class whose objects can never be stored. */
zend_result php_jobq_check_return_type(const php_jobq_declared *declared, const char *step);
php_jobq_class_kind php_jobq_class_kind_of(const zend_class_entry *ce);

/* These describe the parameters of the class's constructor. */
uint32_t php_jobq_parameter_count(const zend_class_entry *ce);
bool php_jobq_has_parameter(const zend_class_entry *ce, const char *name, size_t n);
php_jobq_declared php_jobq_parameter(const zend_class_entry *ce, uint32_t i);
/* Reads #[ArrayOf]. Without the attribute, out->type is not set. */
zend_result php_jobq_element_type(const php_jobq_declared *array, php_jobq_declared *out);

/* Returns what is stored for an enum's case (borrowed): its value, or else its name. */
zval *php_jobq_enum_scalar(zend_object *enum_case);
/* Returns the case that is stored as `value`, or NULL. */
zend_object *php_jobq_enum_case(zend_class_entry *ce, const zval *value);

/* Returns whether the type accepts the value as it is, so that no object has to be built: the
 * parameter has no type, or its type includes the value's built-in type (such as int or array). */
bool php_jobq_accepts_unchanged(const php_jobq_declared *declared, const zval *value);
/* A type can name several classes, as in "Invoice|Order". Returns the one as which the worker can
 * rebuild `object`, or NULL. */
zend_class_entry *php_jobq_class_for_object(const php_jobq_declared *declared,
                                            const zend_object *object);
/* Returns the class in the type that fits a decoded value best, or NULL if no object is to be
 * built. */
zend_class_entry *php_jobq_class_for_value(const php_jobq_declared *declared, const zval *value);

/* Throws a PayloadException that names the parameter and both types, and returns FAILURE. */
zend_result php_jobq_reject_type(const php_jobq_declared *declared, const zval *value,
                                 const php_jobq_path *location, const char *explanation);

#endif
