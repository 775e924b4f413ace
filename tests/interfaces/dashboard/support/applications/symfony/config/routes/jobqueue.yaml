jobqueue:
    resource: '@JobQueueSymfonyBundle/config/routes.php'
    prefix: /jobqueue
