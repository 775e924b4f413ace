--TEST--
A job's name cannot make a resolver run code that is not declared as a job (rule G6)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--CAPTURE_STDIO--
STDOUT
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Queue, Worker};

function not_a_job() { echo "function ran\n"; }
class NotAJob
{
    public static int $constructed = 0;
    public function __construct() { self::$constructed++; }
    public function handle() { echo "handle ran\n"; }
    public function failed() { echo "failed ran\n"; }
    public static function run() { echo "static method ran\n"; }
}
#[AsJob('Declared')]
class Declared
{
    public function handle() { echo "declared job ran\n"; }
}

$autowiring = new class {
    public function has(string $id): bool { return $id === 'service' || class_exists($id); }
    public function get(string $id): object { return $id === 'service' ? new NotAJob() : new $id(); }
};
$resolvers = [
    'container' => $autowiring,
    'name' => fn (string $name) => $name,
    'name and method' => fn (string $name) => $name === 'Declared' ? $name : [$name, 'run'],
    'object' => fn (string $name) => class_exists($name) ? new $name() : null,
];
foreach ($resolvers as $label => $resolver) {
    $queue = new Queue('memory:');
    array_map($queue->push(...), ['NotAJob', '\\notajob', 'NotAJob::run', 'not_a_job', 'service', 'Declared']);
    work((new Worker($queue, processes: 0, unknownHandlerTimeout: 0))->resolver($resolver));
    echo "$label: constructed ", json_encode(NotAJob::$constructed > 0), "\n";
}
--EXPECT--
declared job ran
container: constructed false
declared job ran
name: constructed false
declared job ran
name and method: constructed false
declared job ran
object: constructed true
