<?php

// Run by laravel_app.php: handles a list of requests in one process, as Octane does, and prints what each left behind.
// A request has a path, headers and a body. The body has "steps", which are methods of Steps, and maybe "secret", "inside" and "calls".

use App\Http\Middleware\ApplyOnce;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Http\Request;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;

class Job implements ShouldQueue
{
    use Illuminate\Bus\Queueable;

    public function handle(): void
    {
        DB::table('orders')->insert(['session_id' => 'job']);
    }
}

class UniqueJob extends Job implements ShouldBeUnique
{
}

/** Like the job of a unique listener, it has a lock but not the interface. Laravel 8 has no such job of its own. */
class WrapperJob extends Job
{
}

class WrapperHandler extends CallQueuedHandler
{
    protected function ensureUniqueJobLockIsReleased($command): void
    {
        $command instanceof WrapperJob ? Cache::lock('wrapper')->forceRelease() : parent::ensureUniqueJobLockIsReleased($command);
    }
}

class PatientListener
{
    public bool $afterCommit = true;

    public function handle(): void
    {
        Steps::job('same');
    }
}

class Steps
{
    /** @var list<mixed> */
    public static array $seen;

    public static function run(array $steps): mixed
    {
        DB::table('orders')->insert(['session_id' => 'cs']);
        return array_reduce($steps, fn (mixed $last, string $step) => self::{strtok($step, ' ')}(strtok('') ?: ''));
    }

    public static function job(string $queue): void
    {
        dispatch(new Job())->onConnection($queue);
    }

    public static function beforeCommit(): void
    {
        dispatch(new Job())->onConnection('other')->beforeCommit();
    }

    public static function callback(): void
    {
        DB::afterCommit(fn () => self::job('same'));
    }

    public static function listener(): void
    {
        app('events')->forget('ordered');
        app('events')->listen('ordered', PatientListener::class);
        event('ordered');
    }

    /** Sees the number of orders, which tells whether the job has run already. */
    public static function syncAfterCommit(): void
    {
        dispatch(new Job())->onConnection('sync')->afterCommit();
        self::$seen = [DB::table('orders')->count()];
    }

    public static function savepoint(string $end): void
    {
        DB::beginTransaction();
        self::callback();
        DB::$end();
    }

    public static function unique(): void
    {
        dispatch(new UniqueJob())->onConnection('other');
    }

    public static function uniqueWrapper(): void
    {
        app()->bind(CallQueuedHandler::class, WrapperHandler::class);
        Cache::lock('wrapper')->get() && dispatch(new WrapperJob())->onConnection('same');
    }

    public static function look(): void
    {
        self::$seen = self::jobs();
    }

    public static function isolation(): void
    {
        usleep(110000); // The table is a cache.
        $sql = 'SELECT trx_isolation_level AS level FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = connection_id()';
        self::$seen = [DB::selectOne($sql)->level];
    }

    public static function sql(string $sql): void
    {
        DB::unprepared($sql);
    }

    public static function ignore(string $sql): void
    {
        ignoring_errors(fn () => DB::statement($sql));
    }

    public static function disconnect(): void
    {
        DB::disconnect();
    }

    public static function abort(string $status): void
    {
        abort((int) $status);
    }

    public static function respond(): mixed
    {
        return response('not found', 404);
    }

    /** The numbers of jobs on the mark's connection and on the other one. */
    public static function jobs(): array
    {
        return [DB::table('jobs')->useWritePdo()->count(), DB::connection('broker')->table('jobs')->count()];
    }
}

$kernel = $app->make(Illuminate\Foundation\Http\Kernel::class);
$kernel->bootstrap();
Route::post('/middleware', fn (Request $request) => Steps::run($request['steps']) ?? 'done')->middleware(ApplyOnce::class);
Route::post('/explicit', fn (Request $request) => response('done', 200, ApplyOnce::once(
    $request,
    DB::connection(),
    fn () => Steps::run($request['steps']),
    $request['secret'],
)));
Route::post('/catching', function (Request $request) {
    for ($call = 0; $call < ($request['calls'] ?? 1); $call++) {
        $headers = rescue(fn () => ApplyOnce::once($request, DB::connection(), fn () => Steps::run($request['steps'])), $headers ?? []);
    }
    return response('done', 200, $headers);
});
$results = [];
foreach (json_decode($argv[2], true) as $given) {
    $request = Request::create($given['path'], 'POST', server: ['CONTENT_TYPE' => 'application/json'], content: $given['body']);
    $request->headers->add($given['headers'] + ['Accept' => 'application/json']);
    Steps::$seen = [];
    $request['inside'] && DB::beginTransaction();
    $response = $kernel->handle($request);
    $request['inside'] && DB::rollBack();
    $results[] = [
        'status' => $response->getStatusCode(),
        'body' => $response->getContent(),
        'applied' => $response->headers->has('Hookonce-Applied'),
        'flags' => array_slice(explode('; ', $response->headers->get('Hookonce-Library', '')), 2),
        'seen' => Steps::$seen,
        'jobs' => Steps::jobs(),
        'orders' => DB::table('orders')->useWritePdo()->count(),
    ];
}
echo json_encode($results);
