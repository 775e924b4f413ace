/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: c2c995bfda855110c7e8d6f2556dbb3f80006dbb */

ZEND_BEGIN_ARG_INFO_EX(arginfo_class_JobQueue_Pools___construct, 0, 0, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Pools_run, 0, 2, IS_LONG, 0)
	ZEND_ARG_TYPE_INFO(0, pools, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, run, IS_CALLABLE, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Pools_check, 0, 1, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO(0, pools, IS_ARRAY, 0)
ZEND_END_ARG_INFO()


ZEND_METHOD(JobQueue_Pools, __construct);
ZEND_METHOD(JobQueue_Pools, run);
ZEND_METHOD(JobQueue_Pools, check);


static const zend_function_entry class_JobQueue_Pools_methods[] = {
	ZEND_ME(JobQueue_Pools, __construct, arginfo_class_JobQueue_Pools___construct, ZEND_ACC_PRIVATE)
	ZEND_ME(JobQueue_Pools, run, arginfo_class_JobQueue_Pools_run, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC)
	ZEND_ME(JobQueue_Pools, check, arginfo_class_JobQueue_Pools_check, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_Pools(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "Pools", class_JobQueue_Pools_methods);
	class_entry = zend_register_internal_class_ex(&ce, NULL);
	class_entry->ce_flags |= ZEND_ACC_FINAL;

	return class_entry;
}
