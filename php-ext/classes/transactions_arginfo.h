/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: a857a76b50656e1e61ace178c62cbd675df7f5be */

ZEND_BEGIN_ARG_INFO_EX(arginfo_class_JobQueue_Transactions___construct, 0, 0, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Transactions_open, 0, 0, IS_ARRAY, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Transactions_rollBack, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, connection, IS_OBJECT, 0)
ZEND_END_ARG_INFO()


ZEND_METHOD(JobQueue_Transactions, __construct);
ZEND_METHOD(JobQueue_Transactions, open);
ZEND_METHOD(JobQueue_Transactions, rollBack);


static const zend_function_entry class_JobQueue_Transactions_methods[] = {
	ZEND_ME(JobQueue_Transactions, __construct, arginfo_class_JobQueue_Transactions___construct, ZEND_ACC_PRIVATE)
	ZEND_ME(JobQueue_Transactions, open, arginfo_class_JobQueue_Transactions_open, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC)
	ZEND_ME(JobQueue_Transactions, rollBack, arginfo_class_JobQueue_Transactions_rollBack, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_Transactions(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "Transactions", class_JobQueue_Transactions_methods);
	class_entry = zend_register_internal_class_ex(&ce, NULL);
	class_entry->ce_flags |= ZEND_ACC_FINAL;

	return class_entry;
}
