<?php

declare(strict_types=1);

namespace Hookonce;

use Doctrine\ORM\EntityManagerInterface;

/**
 * @internal once() with an entity manager of Doctrine ORM. After the work, it flushes what persist() and remove() have
 * left, so it must know whether the work has discarded or rolled that back. The public methods below rollBack() are
 * listeners.
 */
final class OrmAdapter implements Adapter
{
    private const EVENTS = ['prePersist', 'preRemove', 'onFlush', 'postFlush', 'onClear'];

    private DbalAdapter $connection;
    private Guard $guard;
    /** The deepest level at which the work has called persist() or remove() since the last flush; 0 if it has not. */
    private int $pendingLevel = 0;
    private bool $hasWorked = false;
    private bool $isLastFlush = false;

    public function __construct(private EntityManagerInterface $manager)
    {
        $this->connection = new DbalAdapter($manager->getConnection(), fn (string $sql) => $this->noteRollback($sql));
    }

    public function begin(Forward $forward): Guard
    {
        $this->manager->isOpen() || throw new \LogicException('hookonce: the entity manager is closed');
        return $this->guard = $this->connection->begin($forward);
    }

    public function perform(Forward $forward, callable $work): mixed
    {
        $this->hasWorked = true;
        $events = $this->manager->getEventManager();
        $events->addEventListener(self::EVENTS, $this);
        try {
            return $this->connection->perform($forward, fn (): mixed => $this->runAndFlush($work));
        } finally {
            $events->removeEventListener(self::EVENTS, $this);
        }
    }

    private function runAndFlush(callable $work): mixed
    {
        $unitOfWork = $this->manager->getUnitOfWork();
        $result = $work($this->manager);
        if (!$this->manager->isOpen() || $this->manager->getUnitOfWork() !== $unitOfWork) {
            $this->guard->fail('the entity manager has been closed or reset, as it is after a failed flush()');
        }
        $this->isLastFlush = true;
        $this->guard->fault() === null && $this->manager->flush();
        return $result;
    }

    public function commit(): void
    {
        $this->connection->commit();
    }

    /** Detaches the entities, so that a later flush() cannot write what the work has left in them. */
    public function rollBack(): void
    {
        try {
            $this->connection->rollBack();
        } finally {
            $this->hasWorked && $this->manager->clear();
        }
    }

    public function prePersist(object $event): void
    {
        if ($this->isOwn($event)) {
            $this->pendingLevel = max($this->pendingLevel, $this->level());
        }
    }

    public function preRemove(object $event): void
    {
        $this->prePersist($event);
    }

    /** Code drops a change to a loaded entity by not flushing it, as after a failed validation or a rollback. */
    public function onFlush(object $event): void
    {
        if (!$this->isLastFlush || !$this->isOwn($event)) {
            return;
        }
        $this->isLastFlush = false; // A listener may change entities, and flush them itself.
        $unit = $this->manager->getUnitOfWork();
        $collections = [...$unit->getScheduledCollectionUpdates(), ...$unit->getScheduledCollectionDeletions()];
        $owners = array_map(fn (object $collection): ?object => $collection->getOwner(), $collections);
        foreach (array_filter([...$unit->getScheduledEntityUpdates(), ...$owners]) as $entity) {
            $unit->isScheduledForInsert($entity) || $unit->isScheduledForDelete($entity) || $this->guard->refuse(
                'the work has changed a ' . $entity::class . ' without flush(). To discard the change, call clear()',
            );
        }
    }

    public function postFlush(object $event): void
    {
        if ($this->isOwn($event)) {
            $this->pendingLevel = 0;
        }
    }

    public function onClear(object $event): void
    {
        if ($this->isOwn($event) && $this->pendingLevel > 0) {
            $this->guard->fail('the entity manager has been cleared or closed before its changes were flushed');
        }
    }

    /** A rollback leaves the entities of its block in the entity manager, and the last flush would write them. */
    private function noteRollback(string $sql): void
    {
        if ($this->pendingLevel > 1 && $this->pendingLevel >= $this->level() && preg_match('/^\s*ROLLBACK\b/i', $sql)) {
            $this->guard->fail('the work has rolled back a transaction whose entities were not flushed');
        }
    }

    /** 1 in the work itself, and more inside its own transactions. */
    private function level(): int
    {
        return $this->manager->getConnection()->getTransactionNestingLevel() + (int) $this->guard->isNested;
    }

    /** Several entity managers may share the listeners. Ours may be a decorator or a proxy of the event's. */
    private function isOwn(object $event): bool
    {
        $manager = method_exists($event, 'getObjectManager') ? $event->getObjectManager() : $event->getEntityManager();
        return $manager->getUnitOfWork() === $this->manager->getUnitOfWork();
    }
}
