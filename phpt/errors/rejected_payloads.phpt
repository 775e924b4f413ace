--TEST--
Unserializable values are rejected with their path, and nothing is stored (rule A4)
--DESCRIPTION--
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{BigInt, Queue};

enum Plain { case One; }
class Other { public $x = 1; }
class UninitializedDate extends DateTime { public function __construct() {} }

$queue = new Queue('memory:');
$cycle = ['a' => 1];
$cycle['me'] = &$cycle;
$object = new stdClass;
$object->self = $object;
$deep = 1;
for ($i = 0; $i < 65; $i++) {
    $deep = [$deep];
}
$values = [
    ['user' => ['callback' => fn () => 1]], fopen('php://memory', 'r'), ['rows' => (fn () => yield 1)()], [1, [2, new Other]], $cycle, $object,
    ['n' => new BigInt('18446744073709551616')], [new BigInt('-9223372036854775809')], ['s' => Plain::One], ["\xff" => 1],
    ['when' => new UninitializedDate], ["line\nbreak" => fopen('php://memory', 'r')], new DateInterval('P1D'), new ArrayObject([1]),
];
foreach ($values as $value) {
    print_exception(fn () => $queue->push('x', $value));
}
try {
    $queue->push('x', $deep);
} catch (JobQueue\PayloadException $e) {
    echo preg_replace('/(\.0){64}/', '(.0 x 64)', $e->getMessage()), ' ', substr_count($e->path, '.'), ' ', $e->errorCode, "\n";
}
$deep = $deep[0];
show('length of the id', strlen($queue->push('x', $deep)));
$queue->reserve()->done();
// unserialize() bypasses the constructor's validation
foreach (['12x', '', "5\0"] as $digits) {
    print_exception(fn () => $queue->push('x', ['n' => unserialize(sprintf('O:15:"JobQueue\BigInt":1:{s:5:"value";%s}', serialize($digits)))]));
}
$small = new Queue('memory:', ['maxPayload' => 1024]);
print_exception(fn () => $small->push('x', str_repeat('x', 2000)));
print_exception(fn () => new BigInt('12x'));
print_exception(fn () => new BigInt('007'));
show('backlog', $queue->stats('default')->backlog);
?>
--EXPECTF--
JobQueue\PayloadException: payload.user.callback: cannot serialize a Closure
JobQueue\PayloadException: payload: cannot serialize a resource
JobQueue\PayloadException: payload.rows: cannot serialize an object of class Generator
JobQueue\PayloadException: payload.1.1: cannot serialize an object of class Other
JobQueue\PayloadException: payload.me%S: cannot serialize a recursive structure
JobQueue\PayloadException: payload.self: cannot serialize a recursive structure
JobQueue\PayloadException: payload.n: cannot serialize 18446744073709551616: it is above 2^64-1
JobQueue\PayloadException: payload.0: cannot serialize -9223372036854775809: it is below -2^63
JobQueue\PayloadException: payload.s: cannot serialize the non-backed enum Plain
JobQueue\PayloadException: payload.?: cannot serialize a key that is not valid UTF-8
JobQueue\PayloadException: payload.when: cannot serialize an uninitialized date
JobQueue\PayloadException: payload.line?break: cannot serialize a resource
JobQueue\PayloadException: payload: cannot serialize an object of class DateInterval
JobQueue\PayloadException: payload: cannot serialize an object of class ArrayObject
payload(.0 x 64): cannot serialize more than 64 levels of nesting 64 payload
length of the id: 36
JobQueue\PayloadException: payload.n: cannot serialize a BigInt that is not a decimal integer
JobQueue\PayloadException: payload.n: cannot serialize a BigInt that is not a decimal integer
JobQueue\PayloadException: payload.n: cannot serialize a BigInt that is not a decimal integer
JobQueue\PayloadException: %s
ValueError: a BigInt must be a decimal integer without spaces or leading zeros
ValueError: a BigInt must be a decimal integer without spaces or leading zeros
backlog: 0
