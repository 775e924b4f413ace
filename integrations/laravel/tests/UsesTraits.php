<?php

// SPDX-License-Identifier: MIT
// A job that uses the adapter's traits, so that PHPStan analyses them.

declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\InteractsWithQueue;

final class UsesTraits
{
    use CanThrottle;
    use HasCost;
    use HasPriority;
    use HasSteps;
    use InteractsWithQueue;
}
