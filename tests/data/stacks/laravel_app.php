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
        if (file_exists('routes.php')) {
            require 'routes.php';
        } elseif (getenv('EXPLICIT')) {
            Route::post('/stripe', $this->callOnce(...));
        } else {
            Route::post('/stripe', fn () => response('from the route', work(new Database())))->middleware(ApplyOnce::class);
        }
    }

    private function callOnce(Illuminate\Http\Request $request): Illuminate\Http\Response
    {
        abort_unless(has_valid_signature(), 400);
        return response()->noContent(headers: ApplyOnce::once($request, DB::connection(), fn () => work(new Database())));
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

    public function __call(string $name, array $arguments): void
    {
        DB::$name();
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
