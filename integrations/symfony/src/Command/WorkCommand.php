<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Command;

use Doctrine\DBAL\Connection;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Pools;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Fallback\Consumer;
use JobQueue\Symfony\Pool\ApplicationFiles;
use JobQueue\Symfony\Pool\PoolPlanner;
use JobQueue\Symfony\Pool\PoolRunner;
use JobQueue\Symfony\Pool\PoolSettings;
use JobQueue\Symfony\Pool\UnixSignals;
use JobQueue\Symfony\Transport\TransportFactory;
use JobQueue\Symfony\Transport\Transports;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Command\SignalableCommandInterface;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Exception\InvalidOptionException;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\Console\Style\SymfonyStyle;

/**
 * `bin/console jobqueue:work`: the counterpart of messenger:consume that handles messages in pools of forked processes.
 *
 * @internal
 */
#[AsCommand('jobqueue:work', 'Consume messages in a pool of supervised processes')]
final class WorkCommand extends Command implements SignalableCommandInterface
{
    /** The type and description of each option that sets a property of PoolSettings. */
    private const POOL_OPTIONS = [
        'processes' => ['integer', 'Number of child processes (1 if omitted)'],
        'max-processes' => [
            'integer',
            'Add child processes up to this number while messages are waiting; 0 keeps the number fixed',
        ],
        'scale-down-after' => [
            'duration',
            'Idle seconds after which an added child process is removed (30 if omitted)',
        ],
        'weights' => [
            'string',
            'One weight per transport, such as 3,1, to take messages in that ratio instead of in strict order',
        ],
        'timeout' => ['duration', 'Seconds that one message may take; 0 is unlimited'],
        'limit' => ['integer', 'Stop after this many messages in one child; 0 is unlimited'],
        'failure-limit' => ['integer', 'Stop after this many failures in one child; 0 is unlimited'],
        'time-limit' => ['duration', 'Stop after this many seconds; 0 is unlimited'],
        'memory-limit' => [
            'string',
            'Replace a child whose memory grows by this much (128M if omitted); 0 is unlimited',
        ],
        'max-memory' => [
            'string',
            'Kill a handler whose process uses more than this many megabytes, or a size such as 2G; 0 is unlimited',
        ],
        'stop-when-empty' => ['flag', 'Stop when no message is ready, without waiting for delayed ones'],
        'sleep' => [
            'duration',
            'Seconds between the events of an idle worker, and between polls if the store needs them (1 if omitted)',
        ],
        'drain' => ['duration', 'Seconds that running messages may continue after a stop request; 0 is unlimited'],
        'long-wait' => [
            'duration',
            'Seconds that a message may wait before LongWaitEvent is dispatched (60 if omitted); 0 is never',
        ],
        'lease' => ['duration', 'Seconds after which the messages of a killed worker return (30 if omitted)'],
        'bus' => ['string', 'Dispatch to this bus instead of the one that sent the message'],
        'reset' => ['flag', 'Reset the container\'s services after each message (the default)'],
        'fetch-size' => [
            'integer',
            'Messages to fetch at once from a transport that is not jobqueue\'s (1 if omitted)',
        ],
        'preload' => [
            'negatable',
            'Boot the application once and fork it (if omitted, only if that is safe), ' .
            'instead of booting it in each child',
        ],
        'prefetch' => [
            'negatable',
            'Reserve messages in advance (if omitted, unless the application has a batch handler)',
        ],
        'ready-file' => ['string', 'A file that exists while the worker accepts messages, for readiness probes'],
    ];

    /** As in messenger:consume. */
    private const DEFAULT_KEEPALIVE_SECONDS = 5;

    private const SHORTCUTS = [
        'limit' => 'l',
        'failure-limit' => 'f',
        'time-limit' => 't',
        'memory-limit' => 'm',
        'bus' => 'b',
    ];

    /** @param Consumer|null $fallback runs messenger:consume if the extension is missing; null outside dev and test */
    public function __construct(
        private readonly PoolPlanner $planner,
        private readonly PoolRunner $runner,
        private readonly Transports $transports,
        private readonly Connections $connections,
        private readonly ?Consumer $fallback,
        private readonly ApplicationFiles $files,
        private readonly UnixSignals $signals,
    ) {
        parent::__construct();
        $repeatable = InputOption::VALUE_REQUIRED | InputOption::VALUE_IS_ARRAY;
        $this->addArgument(
            'receivers',
            InputArgument::IS_ARRAY,
            'Names of the transports to consume, or regular expressions for them, highest priority first. ' .
                'Without names, the configured pools are started',
        );
        $this->addOption('transport', null, InputOption::VALUE_REQUIRED, 'Another way to name the first transport');
        $this->addOption('all', description: 'Consume all transports except the failure transports');
        $this->addOption('exclude-receivers', null, $repeatable, 'With --all, a transport to leave out');
        foreach (self::POOL_OPTIONS as $name => [$type, $description]) {
            $mode = match ($type) {
                'flag' => InputOption::VALUE_NONE,
                'negatable' => InputOption::VALUE_NEGATABLE,
                default => InputOption::VALUE_REQUIRED,
            };
            $this->addOption($name, self::SHORTCUTS[$name] ?? null, $mode, $description);
        }
        $this->addOption(
            'no-reset',
            null,
            PoolSettings::hasResetInterval() ? InputOption::VALUE_OPTIONAL : InputOption::VALUE_NONE,
            'Do not reset the services, or since Symfony 8.1, do it only after this many messages',
            PoolSettings::hasResetInterval() ? false : null,
        );
        $this->addOption('concurrency', null, InputOption::VALUE_REQUIRED, 'Another name for --processes');
        $this->addOption(
            'reload',
            description: 'Restart whenever the code or the configuration changes, for development',
        );
        $this->addOption(
            'keepalive',
            null,
            InputOption::VALUE_OPTIONAL,
            'Seconds between the keepalives of a transport that is not jobqueue\'s (5 without a value)',
            false,
        );
        $this->addOption('queues', null, $repeatable, 'Not supported: name one transport for each queue');
    }

    /** @return list<int> */
    public function getSubscribedSignals(mixed ...$arguments): array
    {
        return $this->signals->subscribed();
    }

    public function handleSignal(int $signal, int|false $previousExitCode = 0, mixed ...$arguments): int|false
    {
        return $this->signals->handle($signal, $previousExitCode);
    }

    protected function execute(InputInterface $input, OutputInterface $output, mixed ...$arguments): int
    {
        $io = new SymfonyStyle($input, $output);
        $receivers = $this->givenReceivers($input);
        /** @var list<string> $excludeReceivers */
        $excludeReceivers = $input->getOption('exclude-receivers');
        $all = (bool) $input->getOption('all');
        $reload = (bool) $input->getOption('reload');
        if ($input->getOption('concurrency') !== null) {
            if ($input->getOption('processes') !== null) {
                throw new InvalidOptionException('--concurrency is another name for --processes. Give only one.');
            }
            $input->setOption('processes', $input->getOption('concurrency'));
        }
        $givenOptions = self::givenReset($input) + self::givenKeepalive($input) + self::givenPoolOptions($input);

        $processes = $givenOptions['processes'] ?? 1;
        if ($processes < 1) {
            throw new InvalidOptionException(
                "--processes must be at least 1, got $processes. To avoid forking, use messenger:consume.",
            );
        }
        $fetchSize = $givenOptions['fetchSize'] ?? 1;
        if ($fetchSize < 1) {
            throw new InvalidOptionException("--fetch-size must be at least 1, got $fetchSize.");
        }
        if (($all && $receivers) || (!$all && $excludeReceivers)) {
            throw new InvalidOptionException(
                '--all cannot be combined with names of transports, and --exclude-receivers needs --all.',
            );
        }
        if ($input->getOption('queues')) {
            throw new InvalidOptionException(
                '--queues is not supported. Name one transport for each queue, or use messenger:consume.',
            );
        }

        $console = $this->getApplication();
        if ($console && $this->fallback && !extension_loaded('jobqueue')) {
            if ($reload) {
                $io->getErrorStyle()->note('--reload needs the extension. Restart this command after a change.');
            }
            $selected = $this->planner->select($receivers, $all, $excludeReceivers);
            $names = array_merge(...array_column($selected, 'transports'));

            return $this->fallback->run($console, $output, $names, $givenOptions);
        }
        TransportFactory::requireExtension();

        // Planning creates the transports, which may open Doctrine and Redis connections. They are closed again below.
        $initiallyClosed = array_filter($this->connections->all(), static fn(Connection $db) => !$db->isConnected());

        $usesConfiguration = !$all && !$receivers;
        $selected = $this->planner->select($receivers, $all, $excludeReceivers);
        [$pools, $workerOptions] = $this->planner->configure($selected, $givenOptions, $usesConfiguration);
        if (!$pools) {
            throw new InvalidArgumentException(
                'There is nothing to consume. Name a transport, pass --all, or configure jobqueue.pools.',
            );
        }

        foreach ($this->signals->unsupported() as $signal) {
            $io->getErrorStyle()->warning("Signal $signal of stop_worker_on_signals is not supported. Send SIGTERM.");
        }

        // A process with open connections cannot safely be forked.
        $this->transports->close();
        foreach ($initiallyClosed as $db) {
            $db->close();
        }

        $childEnd = new ConsoleTerminateEvent($this, $input, $output, self::SUCCESS);
        if ($usesConfiguration || count($pools) > 1) {
            // Pools::run() starts this command again for each pool, and calls the callback in that process.
            $run = fn(): int => Pools::run(
                $workerOptions,
                fn(string $name, array $queues, array $options) => $this->runner->run(
                    $io,
                    $pools[$name],
                    $options,
                    $childEnd,
                ),
            );
        } else {
            $onlyPool = reset($pools);
            $run = fn(): int => $this->runner->run($io, $onlyPool, $onlyPool->workerOptions(), $childEnd);
        }

        return $this->runToEnd($run, $reload);
    }

    /** @param \Closure(): int $run */
    private function runToEnd(\Closure $run, bool $reload): int
    {
        try {
            $status = $reload
                ? WorkerInternals::watch($this->files->sources(), $this->files->generated(), $run)
                : $run();
        } catch (\ValueError $e) {
            // The extension has rejected an option, and this command spells one of them differently.
            throw new InvalidOptionException(str_replace('--preload=false', '--no-preload', $e->getMessage()));
        }

        // cache:clear may have deleted the container's files, from which Symfony loads services when it terminates.
        if (!$this->files->containerExists()) {
            exit($status);
        }

        return $status;
    }

    /**
     * Symfony 8.2 runs this command for `jobqueue work` itself, without ConsoleCommand. That command's --transport can
     * come before or after the word "work".
     *
     * @return list<string>
     */
    private function givenReceivers(InputInterface $input): array
    {
        $console = $this->getApplication();
        $chain = $console && method_exists($console, 'getCommandChain') ? $console->getCommandChain() : null;
        /** @var InputInterface|null $outer */
        $outer = $chain?->getInput('jobqueue'); // @phpstan-ignore method.nonObject (PHPStan sees Symfony 7.4)
        $transport = $input->getOption('transport') ?? $outer?->getOption('transport');

        /** @var list<string> */
        return [...(array) $transport, ...(array) $input->getArgument('receivers')];
    }

    /**
     * Returns only the options that are on the command line, because they override a pool's configuration.
     *
     * @return array<string, scalar> by name in camelCase
     */
    private static function givenPoolOptions(InputInterface $input): array
    {
        $given = [];
        foreach (self::POOL_OPTIONS as $name => [$type]) {
            /** @var scalar|null $value */
            $value = $input->getOption($name);
            if ($value === null || ($type === 'flag' && !$value)) {
                continue;
            }
            $given[lcfirst(str_replace('-', '', ucwords($name, '-')))] = match ($type) {
                'integer' => filter_var($value, FILTER_VALIDATE_INT, FILTER_NULL_ON_FAILURE) ??
                    throw new InvalidOptionException("--$name must be an integer, got \"$value\"."),
                'duration' => self::seconds("--$name", (string) $value),
                default => $value,
            };
        }

        return $given;
    }

    /** @return array{reset?: int} the number of messages between resets, or 0 for none */
    private static function givenReset(InputInterface $input): array
    {
        /** @var scalar|null $value */
        $value = $input->getOption('no-reset');
        $interval = filter_var($value, FILTER_VALIDATE_INT, ['options' => ['min_range' => 0]]);

        return match (true) {
            $value === false => [],
            $value === true, $value === null => ['reset' => 0],
            $interval !== false => ['reset' => $interval],
            default => throw new InvalidOptionException(
                "--no-reset takes a number of messages, got \"$value\". Name the transports before this option.",
            ),
        };
    }

    /** @return array{keepalive?: int} */
    private static function givenKeepalive(InputInterface $input): array
    {
        /** @var scalar|null $value */
        $value = $input->getOption('keepalive');

        return $value === false ? [] : ['keepalive' => (int) ($value ?? self::DEFAULT_KEEPALIVE_SECONDS)];
    }

    private static function seconds(string $option, string $duration): float
    {
        try {
            // A plain number also works without the extension.
            return is_numeric($duration) ? (float) $duration : WorkerInternals::parseDuration($option, $duration);
        } catch (\ValueError $e) {
            throw new InvalidOptionException($e->getMessage());
        }
    }
}
