<?php

/* SPDX-License-Identifier: MIT
 *
 * Shared by the web page and the worker: the database, which also holds the queue, and the paths for emails and
 * pictures.
 */
use JobQueue\Queue;

/** Returns a path in the data directory, which defaults to the current directory. */
function data_path(string $name): string
{
    return (getenv('SIGNUP_DIR') ?: getcwd()) . "/$name";
}

function database(): PDO
{
    static $pdo;
    if (!$pdo) {
        $pdo = new PDO('sqlite:' . data_path('signup.db'), options: [PDO::ATTR_TIMEOUT => 10]);
        $pdo->exec(
            'CREATE TABLE IF NOT EXISTS users (id INTEGER PRIMARY KEY, email TEXT UNIQUE, mail_job TEXT, ' .
                'picture_job TEXT)',
        );
    }
    return $pdo;
}

function queue(): Queue
{
    static $queue;
    return $queue ??= new Queue('sqlite:' . data_path('signup.db'));
}

/** Creates the user and pushes the email and picture jobs in one transaction. */
function sign_up(string $email, string $picture): int
{
    queue()->migrate(); // needed once; enables write-ahead logging, so that open queries block nobody
    $pdo = database();
    $jobs = queue()->using($pdo);
    $pdo->beginTransaction();
    try {
        $pdo->prepare('INSERT INTO users (email) VALUES (?)')->execute([$email]);
        $user = (int) $pdo->lastInsertId();
        $mailJob = $jobs->push('mail.welcome', ['user' => $user], queue: 'mail');
        $pictureJob = $jobs->push(
            'picture.shrink',
            ['user' => $user, 'picture' => new JobQueue\Bytes($picture)],
            track: true,
        );
        $pdo->prepare('UPDATE users SET mail_job = ?, picture_job = ? WHERE id = ?')->execute([
            $mailJob,
            $pictureJob,
            $user,
        ]);
        $pdo->commit();
    } catch (Throwable $e) {
        $pdo->rollBack();
        throw $e;
    }
    return $user;
}
