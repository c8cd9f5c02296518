<?php

declare(strict_types=1);

namespace Hookonce;

/** The request's Hookonce-Key is malformed or not validly signed. getCode() is the status: 400 or 403. */
final class RejectedKey extends \UnexpectedValueException
{
}
