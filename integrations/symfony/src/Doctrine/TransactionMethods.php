<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver\Connection;

// These methods of CommitCallbacks must be void in DBAL 4, but return their success in DBAL 3.
if ((new \ReflectionMethod(Connection::class, 'commit'))->hasReturnType()) {
    /** @internal */
    trait TransactionMethods
    {
        public function beginTransaction(mixed ...$arguments): void
        {
            parent::beginTransaction(...$arguments);
            $this->afterBegin();
        }

        public function commit(mixed ...$arguments): void
        {
            $this->commitWithCallbacks(fn() => parent::commit(...$arguments));
        }

        public function rollBack(mixed ...$arguments): void
        {
            $this->beforeRollBack();
            parent::rollBack(...$arguments);
        }
    }
} else {
    /** @internal */
    trait TransactionMethods
    {
        public function beginTransaction(mixed ...$arguments): bool
        {
            $result = parent::beginTransaction(...$arguments);
            $this->afterBegin();

            return $result !== false;
        }

        public function commit(mixed ...$arguments): bool
        {
            return $this->commitWithCallbacks(fn() => parent::commit(...$arguments));
        }

        public function rollBack(mixed ...$arguments): bool
        {
            $this->beforeRollBack();

            return parent::rollBack(...$arguments) !== false;
        }
    }
}
