<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/** Runs PHP code from the tests, and prints its result as JSON. */
#[AsCommand('app:run')]
final class RunCommand extends Command
{
    public function __construct(private readonly Script $script)
    {
        parent::__construct();
        $this->addArgument('code');
    }

    protected function execute(InputInterface $input, OutputInterface $output): int
    {
        echo json_encode($this->script->run($input->getArgument('code')));

        return 0;
    }
}
