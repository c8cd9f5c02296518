<?php

// The entities of the Doctrine applications.

use Doctrine\Common\Collections\Collection;
use Doctrine\DBAL\DriverManager;
use Doctrine\ORM\EntityManager;
use Doctrine\ORM\Event\PrePersistEventArgs;
use Doctrine\ORM\Mapping as ORM;
use Doctrine\ORM\ORMSetup;

require_once 'Doctrine/ORM/autoload.php';
require_once 'Symfony/Component/Cache/autoload.php';

#[ORM\Entity, ORM\Table(name: 'orders'), ORM\HasLifecycleCallbacks]
class Order
{
    #[ORM\Id, ORM\Column, ORM\GeneratedValue(strategy: 'IDENTITY')]
    public ?int $id = null;

    public function __construct(#[ORM\Column(name: 'session_id')] public string $sessionId, private bool $isValid = true)
    {
    }

    #[ORM\PrePersist]
    public function validate(PrePersistEventArgs $event): void
    {
        if (!$this->isValid) {
            $event->getObjectManager()->getConnection()->insert('orders', ['session_id' => $this->sessionId]);
            throw new DomainException('invalid');
        }
    }
}

#[ORM\Entity, ORM\Table(name: 'carts')]
class Cart
{
    #[ORM\Id, ORM\Column, ORM\GeneratedValue(strategy: 'IDENTITY')]
    public ?int $id = null;

    public function __construct(#[ORM\ManyToMany(targetEntity: Order::class)] public Collection $orders)
    {
    }
}

function entity_manager(array $parameters): EntityManager
{
    return new EntityManager(DriverManager::getConnection($parameters), ORMSetup::createAttributeMetadataConfiguration([], true));
}
