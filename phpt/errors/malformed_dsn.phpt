--TEST--
A malformed DSN is a usage error, not a connection error; an unknown option lists the valid ones (rule J1)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

// These are usage errors even if the driver is not built in.
$malformed = ['', 'foo:bar', 'sqlite:', 'sqlite://o.db', 'sqlite::memory:', 'memory:x', 'mysql://', 'mysql://a,b/d', 'mysql:d',
    'redis://h/x', 'redis://h?prefix=', 'redis://a,b', 'redis+unix://', 'redis-sentinel://h', 'redis-cluster://', 'postgresql:x'];
foreach ($malformed as $dsn) {
    echo str_pad($dsn, 20), exception_class(fn () => (new Queue($dsn))->push('x')), "\n";
}
print_exception(fn () => new Queue('memory:?nope=1'));
print_exception(fn () => new Queue('memory:', ['nope' => 1]));
print_exception(fn () => new Queue('memory:?Track=1'));
print_exception(fn () => new Queue('memory:?READ_TIMOUT=-1'));
print_exception(fn () => (new Queue('memory:'))->pause(','));
?>
--EXPECTF--
                    ValueError
foo:bar             ValueError
sqlite:             ValueError
sqlite://o.db       ValueError
sqlite::memory:     ValueError
memory:x            ValueError
mysql://            ValueError
mysql://a,b/d       ValueError
mysql:d             ValueError
redis://h/x         ValueError
redis://h?prefix=   ValueError
redis://a,b         ValueError
redis+unix://       ValueError
redis-sentinel://h  ValueError
redis-cluster://    ValueError
postgresql:x        ValueError
ValueError: unknown option "nope" (allowed: queue, max_payload, history_size, migrate, persistent, read_timeout, max_crashes, keep_done, keep_dead, job_log)
ValueError: unknown option "nope" (allowed: queue, %s)
ValueError: option "track" belongs to push, not to the connection
ValueError: unknown option "READ_TIMOUT", did you mean "read_timeout"?
ValueError: queue must be %s, got 1 byte ","
