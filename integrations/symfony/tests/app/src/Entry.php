<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\ORM\Mapping as ORM;

/** The application's only entity. */
#[ORM\Entity]
#[ORM\Table('entries')]
class Entry
{
    public function __construct(
        #[ORM\Column] public string $label,
        #[ORM\Id, ORM\Column(length: 40)] public string $id = '',
    ) {
        $this->id = $id ?: bin2hex(random_bytes(16));
    }
}
