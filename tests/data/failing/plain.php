<?php

// A PHP script that fails as the event's member "fault" says. The error text is PHP's own.

class OutOfStock extends Exception
{
}

$event = json_decode(file_get_contents('php://input'));
$message = "nothing left for $event->order";
throw $event->fault === 'stock' ? new OutOfStock($message) : new RangeException($message);
