<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;
use JobQueue\JobInfo;
use JobQueue\Queue as Native;

/**
 * Applies the filter of an erasure to jobs that are not in the store: failed jobs, and the later members of chains.
 *
 * @internal
 */
final class ErasureFilter
{
    private readonly Native $scratch;

    /** @param array<string, string> $criteria named arguments of JobQueue\Queue::jobs() */
    public function __construct(public readonly array $criteria, private readonly Queue $driver)
    {
        $this->scratch = new Native('memory:', ['maxPayload' => Connector::MAX_PAYLOAD_BYTES]);
    }

    public function includesQueue(string $queue): bool
    {
        return ($this->criteria['queue'] ?? $queue) === $queue;
    }

    public function matchesFailedJob(object $row): bool
    {
        $fields = json_decode($envelope = $row->payload, true);
        if (isset($fields['data']['commandName']) && !isset($fields[Payload::ARGUMENTS_FIELD])) {
            $fields += SerializedJob::payloadFields(SerializedJob::commandOf($fields), Payload::isHidden($fields));
            $envelope = self::encode($fields);
        }
        $message = $this->driver->message($envelope, queue: null, delay: 0);
        $message['payload']['exception'] = (string) $row->exception;

        return $this->matches($message);
    }

    public function matchesLaterMember(string $envelope): bool
    {
        return array_filter($this->laterMembers($envelope), $this->matches(...)) !== [];
    }

    /** @return list<string> describes the later members of an erased job's chain that may be someone else's */
    public function unrelatedMembers(JobInfo $erased): array
    {
        $descriptions = [];
        foreach ($this->laterMembers(Payload::envelopeOf($erased) ?? '') as $member) {
            if (!$this->matches($member) && !$this->derivesFrom($member, $erased)) {
                $details = implode(', ', $member['tags'] ?? ['no tags']);
                $descriptions[] = substr($member['job'], strlen(Queue::PREFIX)) . " ($details)";
            }
        }

        return $descriptions;
    }

    /** Whether the erasure would have reached the member if it had been pushed already (rules F9, F10). */
    private function derivesFrom(array $member, JobInfo $erased): bool
    {
        if (isset($this->criteria['tag'])) {
            $kinds = array_map(JobOptions::kindOf(...), $member['tags'] ?? []);

            return !in_array(JobOptions::kindOf($this->criteria['tag']), $kinds, true);
        }
        $isSearched = fn($value) => is_scalar($value) && strcasecmp("$value", $this->criteria['search']) === 0;
        $names = match (true) {
            isset($this->criteria['arg']) => [strstr($this->criteria['arg'], '=', before_needle: true)],
            isset($this->criteria['search']) => array_keys(array_filter($erased->arguments, $isSearched)),
            default => [],
        };
        $arguments = Arr::whereNotNull((array) $member['payload']['$arguments']);
        if ($names) {
            return !Arr::only($arguments, $names);
        }

        // A job that was erased because of its origin lacks the person's argument, which may have any other name.
        return isset($erased->context['$origin']) &&
            !array_diff_key($arguments, $erased->arguments) &&
            !$this->matches($this->driver->message(Payload::envelopeOf($erased), queue: null, delay: 0));
    }

    /** @return list<array<string, mixed>> the result of Queue::message() for each */
    private function laterMembers(string $envelope): array
    {
        $holder = json_decode($envelope, true);
        $members = [];
        foreach (SerializedJob::chainOf(SerializedJob::commandOf($holder)) as $command) {
            $class = explode('"', $command, 3)[1] ?? '';
            $fields = ['displayName' => $class, 'data' => ['commandName' => $class, 'command' => $command]];
            $fields += SerializedJob::payloadFields($command, Payload::isHidden($holder));
            $members[] = $this->driver->message(self::encode($fields), queue: null, delay: 0);
        }

        return $members;
    }

    /** Pushes the job to an empty store in memory, so that the library compares it like any other. */
    private function matches(array $message): bool
    {
        $id = $this->scratch->push(...Arr::only($message, ['job', 'payload', 'sensitive', 'tags', 'group']));
        $matches = $this->scratch->jobs(...Arr::except($this->criteria, 'queue')) !== [];
        $this->scratch->forget($id, state: 'waiting');

        return $matches;
    }

    private static function encode(mixed $value): string
    {
        return json_encode($value, JSON_UNESCAPED_UNICODE | JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR);
    }
}
