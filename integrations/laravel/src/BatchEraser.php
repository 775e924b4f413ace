<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Queue\ShouldQueue;
use JobQueue\ActionIncomplete;

/**
 * Deletes one person's data from the callbacks of batches, when `jobqueue forget` erases that person's jobs. Eraser
 * calls it.
 *
 * Laravel serializes then(), catch() and the other callbacks into the table job_batches, together with the variables
 * that they use and the rest of a chain. This class searches that data without loading its models.
 *
 * @internal
 */
final class BatchEraser
{
    /** Ends the recursion for objects that refer to each other. */
    private const MAX_DEPTH = 12;

    public function __construct(private readonly ErasureFilter $filter) {}

    /**
     * Deletes the callbacks of each finished or cancelled batch in which one of them matches.
     *
     * @return list<string> the ids of the unfinished batches in which one matches
     */
    public function erase(bool $dryRun): array
    {
        $batches = app(BatchRepository::class);
        if (!($batches instanceof Batches)) {
            return [];
        }

        $unfinished = [];
        foreach ($batches->rowsWithCallbacks() as $row) {
            if (!$this->callbacksMatch($row->options)) {
                continue;
            }
            if ($row->finished_at === null) {
                $unfinished[] = $row->id;
            } elseif (!$dryRun) {
                $batches->deleteCallbacks($row);
            }
        }

        return $unfinished;
    }

    /** Whether the filter selects any job, closure or text in a batch's column `options`, which holds its callbacks. */
    private function callbacksMatch(string $serializedOptions): bool
    {
        $options = SerializedJob::propertiesOf($serializedOptions);
        $queue = is_string($options['queue'] ?? null) ? $options['queue'] : null;

        $payloads = self::payloadsIn($options, depth: 0);
        $payloads[] = ['text' => $serializedOptions]; // for a filter that searches for text
        try {
            foreach ($payloads as $fields) {
                if ($this->filter->matches($queue, $fields)) {
                    return true;
                }
            }
        } catch (ActionIncomplete) {
            return true; // The filter throws this if only some jobs of a chain match, which is enough here.
        }

        return false;
    }

    /**
     * Finds the jobs and closures in a value, and builds a Laravel job payload for each, because the filter can test
     * only those. For a closure, the payload holds its captured variables.
     *
     * @return list<array>
     */
    private static function payloadsIn(mixed $value, int $depth): array
    {
        $isSerialized = is_string($value) && str_starts_with($value, 'O:'); // such as a signed closure
        if ($depth > self::MAX_DEPTH || (is_scalar($value) && !$isSerialized)) {
            return [];
        }
        $parts = $isSerialized ? SerializedJob::propertiesOf($value) : (array) $value;
        // The objects were unserialized without their classes, so PHP has put the class name into this property.
        $class = $parts['__PHP_Incomplete_Class_Name'] ?? '';
        if (is_subclass_of($class, ShouldQueue::class)) {
            $command = $isSerialized ? $value : serialize($value);

            return [['displayName' => $class, 'data' => ['commandName' => $class, 'command' => $command]]];
        }

        $isClosure = isset($parts['function']) && is_array($parts['use'] ?? null);
        $payloads = $isClosure ? [SerializedJob::closureFields($parts['use'])] : [];
        foreach ($parts as $part) {
            array_push($payloads, ...self::payloadsIn($part, $depth + 1));
        }

        return $payloads;
    }
}
