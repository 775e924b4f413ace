<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use JobQueue\{Job, Queue, StepFailed};

/** The saga for the orders of saga_cases.py. $book($row, $fault) is the application's transaction. */
final class Saga
{
    /** @param object $steps has the framework's step() and waitFor() */
    public function __construct(private object $steps, private Job $job, private array $order, private Closure $book) {}

    public function placeOrder(): void
    {
        $undo = [];
        try {
            $this->runStep('reserve');
            $undo[] = 'release';
            $this->runStep('charge');
            $undo[] = 'refund';
            $this->order['waits'] && $this->steps->waitFor('approved');
            $this->runStep('ship');
        } catch (StepFailed $failure) {
            foreach (array_reverse($undo) as $action) {
                $this->runStep($action);
            }
            throw $failure;
        }
    }

    public static function undoCancelled(Queue $queue, string $name, Closure $book): void
    {
        foreach ($queue->dead(name: $name, reason: 'cancelled') as $job) {
            $steps = array_filter($queue->steps($job->id), fn($step) => $step['state'] === 'done');
            $done = array_column($steps, null, 'name');
            foreach (['charge' => 'refund', 'reserve' => 'release'] as $step => $action) {
                if (isset($done[$step]) && !isset($done[$action]) && !isset($done['ship'])) {
                    $book("{$done[$step]['value']} $action", fn() => null);
                }
            }
            $queue->forget($job->id);
        }
    }

    private function runStep(string $action): void
    {
        $earlierStarts = substr_count(file_get_contents($this->order['starts']), $action);
        $fault = $this->order['faults'][$action][$earlierStarts] ?? '';
        $function = function () use ($action, $fault): string {
            file_put_contents($this->order['starts'], "$action\n", FILE_APPEND);
            ($this->book)("{$this->order['name']} $action", fn() => $this->inject($fault));

            return $this->order['name'];
        };
        // Only a try that hangs has a short timeout, so that a slow machine fails no other.
        $timeout = $fault === 'hang' ? 0.25 : null;
        $this->steps->step($action, $function, tries: $this->order['tries'], backoff: 0, timeout: $timeout);
    }

    private function inject(string $fault): void
    {
        if (str_contains($fault, 'cancel')) {
            (new Queue($this->order['dsn']))->cancel($this->job->id);
            while (!$this->job->isCancelled()) {
                usleep(20_000);
            }
        }
        str_contains($fault, 'throw') && throw new RuntimeException('refused');
        str_contains($fault, 'crash') && posix_kill(getmypid(), SIGKILL);
        while ($fault === 'hang') {
            sleep(1);
        }
    }
}
