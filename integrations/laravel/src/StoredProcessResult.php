<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Process\FakeProcessResult;

/** @internal A ProcessResult without a process. Its parent class would change the line endings of the output. */
final class StoredProcessResult extends FakeProcessResult
{
    public function __construct(protected $exitCode, protected $output, protected $errorOutput) {}
}
