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
    }
}
