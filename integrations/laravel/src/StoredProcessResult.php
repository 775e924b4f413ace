<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Process\FakeProcessResult;

/**
 * What a step returns in place of the result of Process::run(), which cannot be serialized (see StepValue). It skips
 * its parent's constructor, which would change the line endings of the output. Stored results contain the name of this
 * class.
 *
 * @internal
 */
final class StoredProcessResult extends FakeProcessResult
{
    public function __construct(?int $exitCode, string $output, string $errorOutput)
    {
        // @phpstan-ignore assign.propertyType (as in ProcessResult, the code may be unknown)
        $this->exitCode = $exitCode;
        $this->output = $output;
        $this->errorOutput = $errorOutput;
    }
}
