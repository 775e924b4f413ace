--TEST--
A job object is rejected if a property that is not stored would silently return to its default (rule B2)
--EXTENSIONS--
jobqueue
--FILE--
<?php
#[JobQueue\AsJob('mail')]
final class Mail
{
    public string $locale = 'en';
    private string $subject;

    public function __construct(private int $invoice) { $this->subject = "Invoice $invoice"; }
}

$queue = new JobQueue\Queue('memory:');
$queue->push($job = new Mail(7));
$job->locale = 'de';
try {
    $queue->push($job);
} catch (JobQueue\PayloadException $e) {
    echo $e->getMessage(), "\n";
}
echo $queue->stats('default')->ready, "\n";
--EXPECT--
payload: property $locale of Mail is not a constructor parameter and would be lost; make it one, or give it a type and no default if the constructor computes it
1
