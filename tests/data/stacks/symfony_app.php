<?php

// A Symfony application with the guide's controller in src. Debian does not package DoctrineBundle, so a factory replaces it.

use Doctrine\ORM\EntityManagerInterface;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'vendor/autoload.php';
require 'doctrine_model.php';
require 'src/StripeController.php';

class_alias(Order::class, App\Entity\Order::class);

class Kernel extends Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle()];
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', ['secret' => 'test']);
        $services = $container->services()->defaults()->autowire()->autoconfigure();
        $services->set(App\Controller\StripeController::class);
        $services->set(EntityManagerInterface::class)->factory('entity_manager')->args([['driver' => 'pdo_sqlite', 'path' => 'var/data.db']]);
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->import('src/', 'annotation');
    }
}

$_SERVER += getenv(); // as under php-fpm
$kernel = new Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
