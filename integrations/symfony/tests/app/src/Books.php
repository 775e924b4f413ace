<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\ORM\EntityManagerInterface;

/** The books of tests/saga/saga.php. */
final class Books
{
    public function __construct(private readonly EntityManagerInterface $entities) {}

    /** A fault leaves either a closed entity manager, or an entity that the next flush would store. */
    public function book(string $row, \Closure $fault): void
    {
        $this->entities->persist(new Entry($row));
        if (preg_match('/(charge|refund)$/', $row)) {
            $this->entities->wrapInTransaction(function () use ($fault): void {
                $this->entities->flush();
                $fault();
            });
        } else {
            $fault();
            $this->entities->flush();
        }
    }
}
