<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The dashboard's routes. The application imports them with a prefix.

use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

return static function (RoutingConfigurator $routes): void {
    $routes
        ->add('jobqueue_dashboard_home', '/')
        ->controller('jobqueue.dashboard_controller')
        ->defaults(['path' => '']);
    $routes
        ->add('jobqueue_dashboard', '/{path}')
        ->controller('jobqueue.dashboard_controller')
        ->requirements(['path' => '.+']);
};
