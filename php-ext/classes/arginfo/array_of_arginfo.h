/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: 933456bea5fe77b7f261bb66ee00552ba50ace8c */

ZEND_BEGIN_ARG_INFO_EX(arginfo_class_JobQueue_ArrayOf___construct, 0, 0, 1)
	ZEND_ARG_TYPE_INFO(0, class, IS_STRING, 0)
ZEND_END_ARG_INFO()


ZEND_METHOD(JobQueue_ArrayOf, __construct);


static const zend_function_entry class_JobQueue_ArrayOf_methods[] = {
	ZEND_ME(JobQueue_ArrayOf, __construct, arginfo_class_JobQueue_ArrayOf___construct, ZEND_ACC_PUBLIC)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_ArrayOf(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "ArrayOf", class_JobQueue_ArrayOf_methods);
	class_entry = zend_register_internal_class_ex(&ce, NULL);
	class_entry->ce_flags |= ZEND_ACC_FINAL|ZEND_ACC_NO_DYNAMIC_PROPERTIES;

	zval property_class_default_value;
	ZVAL_UNDEF(&property_class_default_value);
	zend_string *property_class_name = zend_string_init("class", sizeof("class") - 1, 1);
	zend_declare_typed_property(class_entry, property_class_name, &property_class_default_value, ZEND_ACC_PUBLIC|ZEND_ACC_READONLY, NULL, (zend_type) ZEND_TYPE_INIT_MASK(MAY_BE_STRING));
	zend_string_release(property_class_name);

	return class_entry;
}
