<?php

/** @generate-class-entries */

namespace JobQueue;

/** The state of a job. */
enum State: string
{
    case Ready = "ready";
    case Delayed = "delayed";
    case Reserved = "reserved";
    case Done = "done";
    case Dead = "dead";
}
