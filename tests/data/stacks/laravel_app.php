<?php

// A Laravel application with ApplyOnce in app/Http/Middleware; on the command line, its artisan, or it runs a script.
// Debian packages only the framework, so this file replaces the skeleton.

use App\Http\Middleware\ApplyOnce;
use Illuminate\Contracts;
use Illuminate\Foundation;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php';
require 'php_route.php';
require file_exists('vendor') ? 'vendor/autoload.php' : 'app/Http/Middleware/ApplyOnce.php';

class Routes extends Illuminate\Support\ServiceProvider
{
    public function boot(): void
    {
        $this->app->make(Contracts\Debug\ExceptionHandler::class)->renderable(fn (DomainException $e) => response(''));
        getenv('APP_USER') && config(['database.connections.shop.username' => getenv('APP_USER')]);
        getenv('APP_ISOLATION') && config(['database.connections.shop.isolation_level' => getenv('APP_ISOLATION')]);
        if (file_exists('routes.php')) {
            require 'routes.php';
        } elseif (getenv('EXPLICIT')) {
            Route::post('/stripe', $this->callOnce(...));
        } else {
            Route::post('/stripe', $this->unchanged(...))->middleware(ApplyOnce::class);
        }
    }

    private function unchanged(): Illuminate\Http\Response
    {
        $status = work(new Database());
        call_again($this->once(...), new Database());
        return response('from the route', $status);
    }

    private function callOnce(): Illuminate\Http\Response
    {
        abort_unless(has_valid_signature(), 400);
        return response()->noContent(headers: call_explicitly($this->once(...), new Database()));
    }

    private function once(callable $work): array
    {
        return ApplyOnce::once(request(), DB::connection(), fn () => $work(new Database()));
    }
}

class Order extends Illuminate\Database\Eloquent\Model
{
    public $timestamps = false;
    protected $guarded = [];
}

class InvalidOrder extends Order
{
    protected static function booted(): void
    {
        self::saving(fn (self $order) => !Order::create(['session_id' => $order->session_id]));
    }
}

class Database
{
    public function run(string $sql): void
    {
        match ($sql) {
            'commit()' => DB::commit(),
            'rollBack()' => DB::rollBack(),
            'purge()' => DB::purge(),
            default => DB::statement($sql),
        };
    }

    public function begin(): void
    {
        DB::beginTransaction();
        if (file_exists(app_file('with callback'))) { // It adds the flag deferred-jobs.
            DB::afterCommit(fn () => touch(app_file('committed')));
        }
    }

    public function insert(string $name): void
    {
        Order::create(['session_id' => $name]);
    }

    public function invalid(string $name): void
    {
        InvalidOrder::create(['session_id' => $name]);
    }

    public function close(): void
    {
        DB::disconnect();
    }

    public function nested(Closure $block): void
    {
        DB::transaction($block);
    }

    public function __call(string $name, array $arguments): void
    {
        DB::$name(...$arguments);
    }
}

$app = new Foundation\Application(__DIR__);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
if (PHP_SAPI === 'cli' && str_ends_with($argv[1], '.php')) {
    return require $argv[1];
}
if (PHP_SAPI === 'cli') {
    $kernel = $app->make(Foundation\Console\Kernel::class);
    $app->instance(Contracts\Console\Kernel::class, $kernel);
    exit($kernel->handle(new Symfony\Component\Console\Input\ArgvInput(), new Symfony\Component\Console\Output\ConsoleOutput()));
}
record_key();
$kernel = $app->make(Foundation\Http\Kernel::class);
$request = Illuminate\Http\Request::capture();
$request->headers->set('Accept', 'application/json'); // error pages need no views
$kernel->terminate($request, $kernel->handle($request)->send());
