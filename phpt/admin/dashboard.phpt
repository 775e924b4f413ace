--TEST--
Dashboard serves the API in this process, and respects readOnly and hidePayloads
--EXTENSIONS--
jobqueue
--FILE--
<?php

use JobQueue\{Dashboard, Queue};

function call(Dashboard $dashboard, string $method, string $target, string $sent = ''): array
{
    [$status, $headers, $body] = $dashboard->handle($method, $target, '/jobs', 'X-CSRF-TOKEN', 'secret', $sent);
    return ['status' => $status, 'frames' => $headers['X-Frame-Options']] + json_decode($body, true);
}

$queue = new Queue('memory:');
$id = $queue->push('mail', 'private', tags: ['user:7']);
$full = new Dashboard($queue);
$limited = new Dashboard($queue, readOnly: true, hidePayloads: true);

echo 'ready: ', call($full, 'GET', 'api/overview')['totals']['ready'], "\n";
echo 'frames: ', call($full, 'GET', '/api/info')['frames'], "\n";
echo 'found by tag: ', count(call($limited, 'GET', '/api/jobs?search=user:7')['jobs']), "\n";
echo 'payload: ', json_encode(call($full, 'GET', "/api/jobs/$id")['payload']), "\n";
echo 'hidden payload: ', json_encode(call($limited, 'GET', "/api/jobs/$id")['payload']), "\n";
echo 'read-only pause: ', call($limited, 'POST', '/api/queues/default/pause')['status'], "\n";
echo 'pause: ', call($full, 'POST', '/api/queues/default/pause')['status'], "\n";
call($full, 'POST', "/api/jobs/$id/signal?name=go", '"from the body"');
echo 'signal: ', $queue->steps($id)[0]['value'], "\n";
?>
--EXPECT--
ready: 1
frames: DENY
found by tag: 1
payload: "private"
hidden payload: null
read-only pause: 403
pause: 200
signal: from the body
