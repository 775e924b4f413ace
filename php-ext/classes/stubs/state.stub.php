<?php

/** @generate-class-entries */

namespace JobQueue;

/** The state of a job. */
enum State: string
{
    /** Can run now. */
    case Ready = "ready";
    /** Waits for a delay or a retry backoff. */
    case Delayed = "delayed";
    /** Waits for a concurrency slot, a rate limit or its group's turn. */
    case Blocked = "blocked";
    /** Is claimed by a worker: running, or about to run. */
    case Reserved = "reserved";
    /** Has succeeded, and is retained because of the track or keepDone option. */
    case Done = "done";
    /** Has failed permanently or was cancelled. */
    case Dead = "dead";
}
