<?php

// A Laravel route that fails as the event's member "fault" says. The error page is Laravel's own, with APP_DEBUG.
// Debian packages only the framework, so this file replaces the skeleton.

use Illuminate\Foundation;

require 'Illuminate/autoload.php';

class OutOfStock extends Exception
{
}

class Routes extends Illuminate\Support\ServiceProvider
{
    public function boot(): void
    {
        $this->app['router']->post('/stripe', function (Illuminate\Http\Request $request) {
            $message = 'nothing left for ' . $request->json('order');
            throw $request->json('fault') === 'stock' ? new OutOfStock($message) : new RangeException($message);
        });
    }
}

foreach (['bootstrap/cache', 'config'] as $directory) {
    is_dir($directory) || mkdir($directory, recursive: true);
}
$providers = [Illuminate\Filesystem\FilesystemServiceProvider::class, Illuminate\View\ViewServiceProvider::class, Routes::class];
$config = [
    'app' => ['env' => 'local', 'debug' => true, 'providers' => $providers],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => [], 'compiled' => 'bootstrap/cache'],
];
foreach ($config as $name => $values) {
    file_put_contents("config/$name.php", '<?php return ' . var_export($values, true) . ';');
}

$app = new Foundation\Application(getcwd());
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->make(Foundation\Http\Kernel::class)->handle(Illuminate\Http\Request::capture())->send();
