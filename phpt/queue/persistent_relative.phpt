--TEST--
A persistent connection to a relative path is reused only in the same working directory (rule K9)
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php if (PHP_ZTS) die('xfail relative paths ignore chdir() in thread-safe PHP'); ?>
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

foreach ([store(), store()] as $dsn) {
    chdir(test_dir($dsn));
    (new Queue('sqlite:relative.db'))->push('job');
    echo 'relative path: ', (new Queue('sqlite:relative.db'))->stats('default')->ready, "\n";
}
?>
--EXPECT--
relative path: 1
relative path: 1
