<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use Illuminate\Database\Connection;
use JobQueue\JobInfo;
use JobQueue\Laravel\Database\SharedDatabase;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\StepValue;
use JobQueue\Queue as Native;
use JobQueue\State;

/**
 * Looks up the job to which Queue::signal() sends a signal. The signal's value must be encrypted if the job is.
 *
 * An application may dispatch a job and signal it in the same transaction. The job cannot be read before the commit, so
 * this class remembers until then whether it is encrypted.
 *
 * @internal
 */
final class SignalPreparer
{
    /** @var array<string, bool> by job id */
    private array $uncommittedIsEncrypted = [];

    public function noteDispatch(string $id, bool $isEncrypted): void
    {
        $this->uncommittedIsEncrypted[$id] = $isEncrypted;
    }

    public function forgetDispatch(string $id): void
    {
        unset($this->uncommittedIsEncrypted[$id]);
    }

    /**
     * @param Connection|null $db the application's connection to the store's database, if it has one
     * @return array{mixed, bool} the value to send, and whether the job is unfinished (assumed if it cannot be read)
     */
    public function prepare(Native $store, ?Connection $db, string $id, mixed $value): array
    {
        // find() uses the store's own connection. It cannot read the job while the application's transaction locks
        // SQLite, or while the job's dispatch is uncommitted.
        $isSqliteLocked = $db?->getDriverName() === 'sqlite' && SharedDatabase::isInTransaction($db);
        $isUnreadable = $isSqliteLocked || isset($this->uncommittedIsEncrypted[$id]);
        $job = $isUnreadable ? null : $store->find($id);

        if ($this->mustEncryptSignal($id, $job, $value, $isSqliteLocked)) {
            $value = EncryptedStep::encrypt($value);
        }

        return [$value, $job ? !in_array($job->state, [State::Done, State::Dead]) : $isUnreadable];
    }

    /**
     * If a lock keeps the job from being read, the value is encrypted to be safe, since waitFor() can decrypt it in any
     * job.
     */
    private function mustEncryptSignal(string $id, ?JobInfo $job, mixed $value, bool $isSqliteLocked): bool
    {
        if (Job::isEncrypted(Payload::decode(Payload::envelopeOf($job)))) {
            return true;
        }
        // waitFor() would try to decrypt a plain value that happens to have the marker of encrypted values.
        if (is_array($value) && isset($value[StepValue::ENCRYPTED])) {
            return true;
        }

        return $this->uncommittedIsEncrypted[$id] ?? $isSqliteLocked;
    }
}
