<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;
use JobQueue\ActionIncomplete;
use JobQueue\JobInfo;

/**
 * Laravel's part of an erasure, in which `jobqueue forget` deletes all jobs with one person's data. See "Erase one
 * person's jobs" in doc/operations/runbook.md.
 *
 * The library deletes the jobs in its own store, and calls this class for what only Laravel can read. To erase user 42:
 *
 * 1. listEmbedded() looks inside chains. The chain [BuildReport, MailTo(42)] is stored as one job, BuildReport, which
 *    carries MailTo in its "envelope", Laravel's own JSON payload. A search for the user would miss it.
 * 2. erase() deletes the copies of the user's jobs that Laravel keeps in failed_jobs and job_batches.
 * 3. It then tells the operator what remains: failed jobs whose chain matches only in part, unfinished
 *    batches, and the application's other stores that have matching jobs.
 *
 * Queue, this package's queue driver, registers both methods with the library's JobQueue\Queue, its native().
 *
 * @internal
 */
final class Eraser
{
    /** The name under which the callbacks are registered with the library. */
    public const FRAMEWORK = 'laravel';

    /** The pages are small, because they include the payloads. */
    private const PAGE_SIZE = 50;

    /**
     * JobOptions puts "$origin" in the context of a job that follows another, and "$eraser" in that of one that carries
     * later jobs. A job with neither key cannot match through its chain, so its payload need not be parsed.
     */
    private const CHAIN_CONTEXT_KEYS = ['$origin', '$eraser'];

    public function __construct(private readonly Queue $driver) {}

    /**
     * Describes each later job of $job's chain as if it were pushed alone, so that the library can test it against the
     * filter.
     *
     * @return list<array> items for pushMany(): the job's name, its payload and its options
     */
    public function listEmbedded(JobInfo $job): array
    {
        $envelope = json_decode(Payload::envelopeOf($job) ?? '', true);
        $items = [];
        foreach (SerializedJob::chainOf(SerializedJob::commandOf($envelope)) as $command) {
            // A serialized object begins with O:length:"class".
            $class = explode('"', $command, 3)[1] ?? '';
            $fields = ['displayName' => $class, 'data' => ['commandName' => $class, 'command' => $command]];
            $tagsAndArguments = SerializedJob::payloadFields($command, Payload::isHidden($envelope));
            $message = $this->messageOf($fields + $tagsAndArguments);
            $items[] = [$message['job'], $message['payload']] + Arr::only($message, ['sensitive', 'tags', 'group']);
        }

        return $items;
    }

    /** Converts a decoded envelope to the named arguments of JobQueue\Queue::push(). */
    public function messageOf(array $fields): array
    {
        $envelope = json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR);

        return $this->driver->message($envelope, queue: null, delay: 0);
    }

    /**
     * Deletes the matching rows of failed_jobs and the matching callbacks of batches.
     *
     * @param array<string, string> $criteria the filter, as named arguments of JobQueue\Queue::jobs()
     * @param array $erased its keys are the ids of the jobs that the library has erased
     * @return array{int, string} the number of deleted failed jobs, and a message about what remains, or ""
     */
    public function erase(array $criteria, array $erased, bool $dryRun): array
    {
        $filter = new ErasureFilter($criteria, $this);
        [$count, $keptJobIds] = (new FailedJobEraser(app(), $this->driver))->erase($filter, $erased, $dryRun);
        $keptBatchIds = (new BatchEraser($filter))->erase($dryRun);
        $connectionOptions = $this->optionsForOtherStores($filter, $erased);
        $problems = [
            self::problem(
                'only some jobs match in the chains of these failed jobs, which queue:forget deletes',
                $keptJobIds,
            ),
            self::problem(
                'repeat this when these batches, whose callbacks match, have finished or are cancelled',
                $keptBatchIds,
            ),
            self::problem('other stores may have matching jobs, so repeat this with', $connectionOptions),
        ];

        return [$count, implode('; ', array_filter($problems))];
    }

    /** Returns "description: item, item", or null if there are no items. */
    private static function problem(string $description, array $items): ?string
    {
        return $items ? "$description: " . implode(', ', $items) : null;
    }

    /**
     * An erasure covers one store, but the application's other queue connections may hold the person's jobs too.
     *
     * @return list<string> "--connection=NAME" for each other store that has matching jobs or cannot be read
     */
    private function optionsForOtherStores(ErasureFilter $filter, array $erased): array
    {
        $options = [];
        $seen = [$this->driver->location() => true];
        foreach (array_keys(config('queue.connections')) as $name) {
            try {
                $other = Queue::of(app(), (string) $name);
                if (!$other || isset($seen[$other->location()])) {
                    continue;
                }
                $seen[$other->location()] = true;
                if (self::hasMatches($other, $filter, $erased)) {
                    $options[] = "--connection=$name";
                }
            } catch (ActionIncomplete) {
                // The filter throws this for a chain in which only some jobs match, which is a match here too.
                $options[] = "--connection=$name";
            } catch (\Exception $e) {
                // The store cannot be read.
                $options[] = "--connection=$name ({$e->getMessage()})";
            }
        }

        return $options;
    }

    /**
     * Whether the store of $other has a matching job. Those in $erased do not count, because two different DSNs can
     * lead to the same store.
     */
    private static function hasMatches(Queue $other, ErasureFilter $filter, array $erased): bool
    {
        $job = $other->native()->jobs(...$filter->criteria + ['state' => 'any', 'limit' => 1])[0] ?? null;
        if ($job) {
            return !isset($erased[$job->id]);
        }

        return self::hasMatchingChain($other, $filter, $erased);
    }

    /** Whether a job of $other matches through another job of its chain, which the filter of jobs() does not see. */
    private static function hasMatchingChain(Queue $other, ErasureFilter $filter, array $erased): bool
    {
        $after = null;
        while ($page = $other->native()->jobs(state: 'any', limit: self::PAGE_SIZE, after: $after)) {
            foreach ($page as $job) {
                $isInChain = Arr::hasAny($job->context, self::CHAIN_CONTEXT_KEYS);
                $envelope = $isInChain ? Payload::envelopeOf($job) : null;
                if ($envelope && !isset($erased[$job->id]) && $filter->matches($job->queue, $envelope)) {
                    return true;
                }
                $after = $job->cursor;
            }
        }

        return false;
    }
}
