<?php

// SPDX-License-Identifier: MIT
// Usage: call.php DSN METHOD JSON_ARGUMENTS
// Calls a method of Queue and prints the result or the exception as JSON with snake_case keys.

function normalize(mixed $value): mixed
{
    if ($value instanceof DateTimeInterface) {
        return gmdate('Y-m-d\TH:i:s', $value->getTimestamp()) . $value->format('.v\Z');
    }
    if ($value === null || is_scalar($value) || $value instanceof BackedEnum) {
        return $value;
    }
    $result = [];
    foreach ($value as $key => $item) {
        $result[strtolower(preg_replace('/[A-Z]/', '_$0', (string) $key))] = normalize($item);
    }
    return $result;
}

[, $dsn, $method, $arguments] = $argv;
try {
    echo json_encode(normalize((new JobQueue\Queue($dsn))->$method(...json_decode($arguments, true))));
} catch (JobQueue\PushIncomplete $e) {
    echo json_encode(['results' => normalize($e->results)]);
} catch (Throwable $e) {
    echo json_encode(['error' => (new ReflectionClass($e))->getShortName(), 'message' => $e->getMessage()]);
}
