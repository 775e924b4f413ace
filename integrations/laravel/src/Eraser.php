<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;
use JobQueue\ActionIncomplete;
use JobQueue\JobInfo;

/**
 * The part of an erasure that needs the application. See QueueInternals::setEraser().
 *
 * @internal
 */
final class Eraser
{
    public const FRAMEWORK = 'laravel';

    /** The pages are small, because they include the payloads. */
    private const PAGE_SIZE = 50;

    public function __construct(private readonly Queue $driver) {}

    /** @return list<array> the rest of the job's chain, as items of pushMany() */
    public function listEmbedded(JobInfo $job): array
    {
        $holder = json_decode(Payload::envelopeOf($job) ?? '', true);
        $items = [];
        foreach (SerializedJob::chainOf(SerializedJob::commandOf($holder)) as $command) {
            $class = explode('"', $command, 3)[1] ?? '';
            $fields = ['displayName' => $class, 'data' => ['commandName' => $class, 'command' => $command]];
            $message = $this->messageOf($fields + SerializedJob::payloadFields($command, Payload::isHidden($holder)));
            $items[] = [$message['job'], $message['payload']] + Arr::only($message, ['sensitive', 'tags', 'group']);
        }

        return $items;
    }

    /** Returns the result of Queue::message() for Laravel's decoded payload. */
    public function messageOf(array $fields): array
    {
        $envelope = json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR);

        return $this->driver->message($envelope, queue: null, delay: 0);
    }

    /** @return array{int, string} */
    public function erase(array $criteria, array $erased, bool $dryRun): array
    {
        $filter = new ErasureFilter($criteria, $this);
        [$count, $rows] = (new FailedJobEraser(app(), $this->driver))->erase($filter, $erased, $dryRun);
        $batches = (new BatchEraser($filter))->erase($dryRun);
        $problems = [
            'only some jobs match in the chains of these failed jobs, which queue:forget deletes' => $rows,
            'repeat this when these batches, whose callbacks match, have finished or are cancelled' => $batches,
            'other stores may have matching jobs, so repeat this with' => $this->otherStores($filter, $erased),
        ];
        $describe = static fn(array $items, string $problem) => "$problem: " . implode(', ', $items);

        return [$count, collect($problems)->filter()->map($describe)->implode('; ')];
    }

    /** @return list<string> an option that selects each other store that has matching jobs or cannot be read */
    private function otherStores(ErasureFilter $filter, array $erased): array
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
                $options[] = "--connection=$name";
            } catch (\Exception $e) {
                $options[] = "--connection=$name ({$e->getMessage()})";
            }
        }

        return $options;
    }

    /** Ignores the erased jobs, because two DSNs can still lead to the same store. */
    private static function hasMatches(Queue $other, ErasureFilter $filter, array $erased): bool
    {
        if ($job = $other->native()->jobs(...$filter->criteria + ['state' => 'any', 'limit' => 1])[0] ?? null) {
            return !isset($erased[$job->id]);
        }
        // Unlike a list, an erasure also selects by origins and by the later members of chains.
        $after = null;
        while ($page = $other->native()->jobs(state: 'any', limit: self::PAGE_SIZE, after: $after)) {
            foreach ($page as $job) {
                $envelope = Arr::hasAny($job->context, ['$origin', '$eraser']) ? Payload::envelopeOf($job) : null;
                if ($envelope && !isset($erased[$job->id]) && $filter->matches($job->queue, $envelope)) {
                    return true;
                }
                $after = $job->cursor;
            }
        }

        return false;
    }
}
