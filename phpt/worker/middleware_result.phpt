--TEST--
Middleware that returns nothing passes on the result of $next (rule D8)
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{Queue, Worker};

$void = function ($job, $payload, $next): void { $next(); };
$wraps = fn ($job, $payload, $next) => [$next()];
$replaces = fn ($job, $payload, $next) => !$next();
$skips = fn () => null;
$queue = new Queue('memory:');
foreach ([[$void], [$void, $wraps, $void], [$void, $replaces], [$void, $skips]] as $middleware) {
    $id = $queue->push('price', track: true);
    (new Worker($queue, processes: 0))->middleware(...$middleware)->handle('price', fn () => 42)->runNext();
    echo json_encode($queue->wait($id, 0)), "\n";
}
?>
--EXPECT--
42
[42]
false
null
