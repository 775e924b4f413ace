<?php

// SPDX-License-Identifier: MIT
// Shows the order form, and places the order.

declare(strict_types=1);

require __DIR__ . '/../vendor/autoload.php';

$email = filter_input(INPUT_POST, 'email', FILTER_VALIDATE_EMAIL);
$cents = filter_input(INPUT_POST, 'cents', FILTER_VALIDATE_INT, ['options' => ['min_range' => 1]]);
if ($email && $cents) {
    $checkout = Shop\Services::create()->get(Shop\Checkout::class);
    echo "Order {$checkout->place($email, $cents)} is placed.\n";
} else {
    echo <<<HTML
    <!doctype html><title>Shop</title>
    <form method="post">
      <label>Email <input name="email" type="email" required></label>
      <label>Cents <input name="cents" type="number" min="1" required></label>
      <button>Order</button>
    </form>
    HTML;
}
