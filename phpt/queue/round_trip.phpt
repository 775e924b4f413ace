--TEST--
Payloads keep their values and types in a round trip (rules A2, A3)
--EXTENSIONS--
jobqueue
--INI--
precision=3
serialize_precision=5
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{BigInt, Bytes, Queue};

enum Suit: string { case Hearts = 'h'; }
enum Level: int { case High = 3; }

$queue = new Queue('memory:');
$same = [
    'null' => null, 'true' => true, 'false' => false, 'zero' => 0, 'min' => PHP_INT_MIN, 'max' => PHP_INT_MAX, '1.0' => 1.0, '-0.0' => -0.0,
    'pi' => 3.141592653589793, 'tiny' => 5e-324, 'inf' => INF, '-inf' => -INF, 'empty' => '', 'nul' => "a\0b", 'utf8' => 'žluťoučký 🐎',
    'bytes' => "\xff\xfe", 'list' => [1, 'two', 3.0, [true]], 'empty list' => [], 'map' => ['b' => 1, 'a' => [2]],
    'int keys' => [5 => 'five', -1 => 'n', 10 => 'ten'], 'hole' => [0 => 'a', 2 => 'c'], 'order' => [2 => 'c', 0 => 'a', 1 => 'b'],
    'numeric' => ['7355750935770677725' => 't', '007' => 1, '-5' => 2, '9223372036854775808' => 3, '1.0' => 4],
    'surrogate bytes' => "\xed\xa0\x80", 'overlong' => "\xc0\xaf", 'long' => str_repeat('x', 70000),
];
foreach ($same as $label => $value) {
    if (round_trip($queue, $value) !== $value) {
        echo "$label: ";
        var_dump(round_trip($queue, $value));
    }
}
show('NAN', is_nan(round_trip($queue, NAN)));
show('subnormal number', 1 / round_trip($queue, 1e-320) > 0);
show('negative zero', fdiv(1, round_trip($queue, -0.0)) === -INF);

$sparse = [1, 2, 3];
unset($sparse[1]);
show('sparse array', round_trip($queue, $sparse) === [0 => 1, 2 => 3]);
show('enums become their values', round_trip($queue, [Suit::Hearts, Level::High]) === ['h', 3]);
show('objects become arrays', round_trip($queue, (object) ['a' => 1, '5' => (object) []]) === ['a' => 1, 5 => []]);
show('Bytes', (string) round_trip($queue, new Bytes('plain')));
show('smallest BigInt becomes an int', round_trip($queue, new BigInt('-9223372036854775808')) === PHP_INT_MIN);
show('small BigInt becomes an int', round_trip($queue, new BigInt(7)) === 7);
$large = round_trip($queue, new BigInt('18446744073709551615'));
show('large BigInt stays one', $large instanceof BigInt);
show('its value', $large->value);
show('as a string', "$large");

foreach ([new DateTime('2026-10-25 02:30:00.190432 Europe/Berlin'), new DateTimeImmutable('@-1.5'), new DateTimeImmutable('0001-01-01 UTC'),
             new DateTimeImmutable('@317368281600.25')] as $date) {
    $decoded = round_trip($queue, $date);
    echo get_class($decoded), ' ', $decoded->format('Y-m-d H:i:s.u e'), ' ', var_export($decoded == $date, true), "\n";
}

// References and shared objects are stored by value.
$a = [1 => ['a' => 'x'], 30 => ['b' => 'y'], 2 => ['c' => 'z']];
$a[0]['children'][2] = &$a[1];
show('references', round_trip($queue, $a) === [1 => ['a' => 'x'], 30 => ['b' => 'y'], 2 => ['c' => 'z'], 0 => ['children' => [2 => ['a' => 'x']]]]);
$object = (object) ['n' => 1];
show('one object twice', round_trip($queue, [$object, $object]) === [['n' => 1], ['n' => 1]]);
?>
--EXPECT--
NAN: true
subnormal number: true
negative zero: true
sparse array: true
enums become their values: true
objects become arrays: true
Bytes: "plain"
smallest BigInt becomes an int: true
small BigInt becomes an int: true
large BigInt stays one: true
its value: "18446744073709551615"
as a string: "18446744073709551615"
DateTimeImmutable 2026-10-25 02:30:00.190432 Europe/Berlin true
DateTimeImmutable 1969-12-31 23:59:58.500000 UTC true
DateTimeImmutable 0001-01-01 00:00:00.000000 UTC true
DateTimeImmutable 12027-01-01 00:00:00.250000 +00:00 true
references: true
one object twice: true
