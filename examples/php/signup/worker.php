<?php

/* SPDX-License-Identifier: MIT
 *
 * The jobs of the application: php artisan work --queue=mail,default
 */
use JobQueue\{Job, NotRetryable, Worker};

require_once __DIR__ . '/app.php';

final class InvalidPicture extends RuntimeException implements NotRetryable {}

/** Halves the size of a PPM image by averaging blocks of four pixels. Reports progress after each row. */
function shrink(string $ppm, Job $job): string
{
    if (
        !preg_match('/^P6\s+(\d+)\s+(\d+)\s+255\s/', $ppm, $header) ||
        strlen($ppm) < strlen($header[0]) + 3 * $header[1] * $header[2]
    ) {
        throw new InvalidPicture('not a PPM picture');
    }
    [$width, $height, $offset] = [(int) $header[1], (int) $header[2], strlen($header[0])];
    $small = sprintf("P6\n%d %d\n255\n", intdiv($width, 2), intdiv($height, 2));
    for ($y = 0; $y + 1 < $height; $y += 2) {
        for ($x = 0; $x + 1 < $width; $x += 2) {
            for ($colour = 0; $colour < 3; $colour++) {
                $corner = $offset + 3 * ($y * $width + $x) + $colour;
                $sum =
                    ord($ppm[$corner]) +
                    ord($ppm[$corner + 3]) +
                    ord($ppm[$corner + 3 * $width]) +
                    ord($ppm[$corner + 3 * $width + 3]);
                $small .= chr(intdiv($sum, 4));
            }
        }
        $job->progress((100 * $y) / $height, "row $y of $height");
        $job->checkpoint(); // stop if the job was cancelled or its lease was lost
    }
    return $small;
}

$worker = new Worker(queue(), tries: 3, timeout: 60);

// Each email is written to the outbox for a mail program to send. The file is named after the job, so running the job
// twice does not create a second email.
$worker->handle('mail.welcome', function (Job $job, array $payload): void {
    $user = database()
        ->query('SELECT email FROM users WHERE id = ' . (int) $payload['user'])
        ->fetchColumn();
    @mkdir(data_path('outbox'));
    file_put_contents(
        data_path("outbox/$job->id.eml"),
        "To: $user\r\nSubject: Welcome\r\n\r\nIt is good to have you here.\r\n",
    );
});

$worker->handle('picture.shrink', function (Job $job, array $payload): array {
    $small = shrink($payload['picture'], $job);
    @mkdir(data_path('pictures'));
    file_put_contents(data_path("pictures/{$payload['user']}.ppm"), $small);
    return ['file' => "pictures/{$payload['user']}.ppm", 'bytes' => strlen($small)];
});

// From cron, every night: php artisan push report.nightly --track --id=report-$(date +%F) --idempotent
$worker->handle('report.nightly', function (Job $job): array {
    $users = (int) database()->query('SELECT count(*) FROM users')->fetchColumn();
    $report = ['users' => $users, 'failed' => array_sum(array_map(fn($stats) => $stats->dead, queue()->allStats()))];
    file_put_contents(data_path("$job->id.json"), json_encode($report));
    return $report;
});

return $worker;
