<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares the adapter with Celery's worker. Without acks_late, jobqueue must store each task's start.
 */
final class Celery extends ApplicationBenchmark
{
    public function run(): array
    {
        return $this->store->name === 'redis' ? parent::run() : [];
    }

    protected function measure(): void
    {
        $celery = ['C_FORCE_ROOT=1', 'PYTHONWARNINGS=ignore', ...$this->python('applications/celery_app.py')];
        foreach (['early', 'late', 'events'] as $mode) {
            for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
                $this->record("against_celery_$mode", $this->scriptRate([...$celery, 'jobqueue', $mode]));
                $this->record("peer_celery_$mode", $this->scriptRate([...$celery, 'celery', $mode], self::PROCESSES));
            }
        }
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->record('against_celery_threads', $this->memoryOfThreads([...$celery, 'jobqueue', 'threads']));
            $this->record('peer_celery_threads', $this->memoryOfThreads([...$celery, 'celery', 'threads']));
        }
    }

    private function memoryOfThreads(array $command): float
    {
        $command = ['env', "BENCH_LEDGER=$this->ledger", 'BENCH_DSN=' . $this->fresh(), ...$command];
        $tasks = $this->scaled(1000);
        $this->execute([...$command, 'push', (string) $tasks, (string) self::JOB_MICROSECONDS]);
        $worker = new Subprocess([...$command, 'work', (string) self::PROCESSES], interactive: false);
        try {
            $this->awaitLedgerLines($tasks + 1, 60);
            return Proc::totalMemory([$worker]);
        } finally {
            $worker->signal(15 /* SIGTERM */);
            $worker->await();
        }
    }
}
