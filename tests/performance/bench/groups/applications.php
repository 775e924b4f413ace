<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares whole applications that use default options with the ideal rate, at which the queue takes no time.
 */
final class Applications extends ApplicationBenchmark
{
    protected function measure(): void
    {
        $this->log('applications');
        $this->record('app_ideal', (self::PROCESSES * 1e6) / self::JOB_MICROSECONDS);
        $this->record('app_laravel', $this->laravelRate('jobqueue:work'));
        $this->record('app_laravel_tries', $this->laravelRate('jobqueue:work', '--tries=3'));
        $this->record('app_python', $this->scriptRate($this->python('applications/python_app.py')));
        $this->record('app_symfony', $this->symfonyRate('jobqueue'));
        if (is_file($interpreter = "$this->build/frameworks/bin/python")) {
            $this->record('app_django', $this->scriptRate($this->python('applications/django_app.py', $interpreter)));
        } else {
            $this->log('applications: django is not measured, because installing Django 6 needs micromamba');
        }
    }
}
