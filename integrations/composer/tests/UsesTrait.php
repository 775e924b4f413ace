<?php

// SPDX-License-Identifier: MIT
// A class that uses InteractsWithJobs, so that PHPStan analyses the trait.

declare(strict_types=1);

namespace JobQueue\Testing;

abstract class UsesTrait extends \PHPUnit\Framework\TestCase
{
    use InteractsWithJobs;
}
