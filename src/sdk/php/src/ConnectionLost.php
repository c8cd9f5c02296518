<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * @internal Ends work whose connection is lost. Many wrappers catch the driver's exception, reconnect and repeat their
 * statement, which would then be committed without the mark. They do not catch an Error. Outside the work, once()
 * throws the driver's exception, which is the previous one.
 */
final class ConnectionLost extends \Error
{
    /** The errors of MySQL's server and client for a connection that has been shut down, killed or has timed out. */
    public const MYSQL_ERRORS = [1053, 1927, 2006, 2013, 2055, 4031];
}
