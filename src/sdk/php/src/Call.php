<?php

declare(strict_types=1);

namespace Hookonce;

/** @internal One call of once(). */
final class Call
{
    /** @var ?array<int, self> the calls whose work is running */
    private static ?array $running = null;
    private Guard|MysqliGuard $guard;

    public function __construct(private Forward $forward, private Adapter $db)
    {
    }

    /** @param array<string, mixed>|object $request */
    public static function accept(
        string $library,
        array|object $request,
        #[\SensitiveParameter] ?string $secret,
    ): Forward {
        [$header, $body] = self::readers($request);
        try {
            $forward = Forward::accept($library, 'function', $header, $body, $secret) ?? Forward::withoutKey();
        } catch (\UnexpectedValueException $error) {
            throw new RejectedKey($error->getMessage(), $error->getCode());
        }
        match (true) {
            is_array($request) => $forward->claim($request),
            $request instanceof \Symfony\Component\HttpFoundation\Request =>
                $forward->claim($request->server->all(), $request),
            default => $forward->claim( // The copies of a PSR-7 request share its body.
                $request instanceof \Psr\Http\Message\ServerRequestInterface ? $request->getServerParams() : [],
                $request->getBody(),
            ),
        };
        return $forward;
    }

    /**
     * @param array<string, mixed>|object $request
     * @return array{callable(string): ?string, callable(): ?string} the readers of a header and of the body
     */
    private static function readers(array|object $request): array
    {
        if ($request instanceof \Psr\Http\Message\RequestInterface) {
            return [
                fn (string $name): ?string => $request->hasHeader($name) ? $request->getHeaderLine($name) : null,
                fn (): ?string => $request->getBody()->isSeekable() ? self::peek($request->getBody()) : null,
            ];
        }
        if ($request instanceof \Symfony\Component\HttpFoundation\Request) {
            return [fn (string $name): ?string => $request->headers->get($name), fn () => $request->getContent()];
        }
        if (!is_array($request) || !isset($request['REQUEST_METHOD'])) { // Another array would never have a key.
            throw new \TypeError('hookonce: the request must be $_SERVER, a PSR-7 request or a Symfony request');
        }
        $header = fn (string $name): ?string => Forward::header($request, $name);
        return [$header, fn (): ?string => PHP_SAPI === 'cli' ? null : file_get_contents('php://input')];
    }

    /** Reads the whole body, and leaves its position for the work as it was. */
    private static function peek(\Psr\Http\Message\StreamInterface $body): string
    {
        $position = $body->tell();
        $text = (string) $body;
        $body->seek($position);
        return $text;
    }

    /** @return array<string, string> */
    public function run(callable $work): array
    {
        try {
            $this->guard = $this->db->begin($this->forward);
        } catch (\Throwable $error) {
            $this->forward->unclaim();
            throw $error;
        }
        try {
            $this->forward->insertMark() && $this->perform($work);
        } catch (\Throwable $error) {
            $this->forward->rollBack([$this->db, 'rollBack']);
            throw $error;
        }
        return $this->finish();
    }

    /** @return array<string, string> */
    private function finish(): array
    {
        try {
            return $this->forward->finish([$this->db, 'commit'], [$this->db, 'rollBack']);
        } catch (\Throwable $error) {
            // A retry would be skipped as a duplicate, so the flag must go out with this response.
            $headers = $this->forward->hasFlag('failed-after-commit') ? $this->forward->confirmationIfMarked() : [];
            $headers === [] ? throw $error : error_log("hookonce: failed after the commit: $error");
            return $headers;
        }
    }

    private function perform(callable $work): void
    {
        $status = http_response_code();
        $this->watchForExit();
        ob_start();
        try {
            $result = $this->db->perform($this->forward, $work);
        } catch (ConnectionLost $lost) {
            throw $lost->getPrevious() ?? new \RuntimeException("hookonce: rolled back: {$lost->getMessage()}");
        } finally {
            $output = (string) ob_get_clean();
            $this->guard->isActive = false;
            unset(self::$running[spl_object_id($this)]);
        }
        $isResponse = $result instanceof \Psr\Http\Message\ResponseInterface
            || $result instanceof \Symfony\Component\HttpFoundation\Response;
        if ($isResponse || $output !== '' || (http_response_code() !== $status && http_response_code() >= 300)) {
            $printed = $output === '' ? '' : '; it printed ' . json_encode(substr($output, 0, 200));
            throw new \LogicException("hookonce: the work must not respond; throw to roll back$printed");
        }
        if ($result instanceof \Generator) {
            throw new \LogicException('hookonce: the work must not be a generator, because nothing would run it');
        }
        if ($this->guard->fault() !== null) {
            throw new \RuntimeException("hookonce: rolled back, because {$this->guard->fault()}");
        }
    }

    /** PHP would otherwise respond to an exit in the work with 200. */
    private function watchForExit(): void
    {
        if (self::$running === null) {
            self::$running = [];
            register_shutdown_function(static function (): void {
                foreach (self::$running as $call) {
                    $call->afterExit();
                }
            });
        }
        self::$running[spl_object_id($this)] = $this;
    }

    private function afterExit(): void
    {
        $this->guard->isActive = false;
        $this->forward->noteExit();
        $this->forward->rollBack([$this->db, 'rollBack']);
        error_log('hookonce: rolled back, because the script ended inside the work');
        if (!headers_sent() && http_response_code() < 300) {
            header('HTTP/1.1 500 Internal Server Error');
        }
    }
}
