"""Guarantees 1 and 2 for what Doctrine adds to the conformance suite: the entity manager's pending changes, and DBAL's connection."""
import pathlib
import shutil

import hook
from example_apps import orders
from php_apps import SHARE, Script
from stack_apps import SOURCES
from stack_signer import KEY


@hook.slow
class Doctrine(Script):
    """The statements also have the entity manager $manager and its connection $dbal."""
    ORDERS = "CREATE TABLE orders (id INTEGER PRIMARY KEY, session_id TEXT UNIQUE)"
    PARAMETERS = "['driver' => 'pdo_sqlite', 'path' => getenv('DATABASE')]"

    def setUp(self):
        super().setUp()
        shutil.copy(SOURCES / "doctrine_model.php", self.directory)

    def once(self, work, before="", after="", db="$manager", parameters=PARAMETERS):
        """Returns the confirmation, or the exception's message."""
        return self.php("""require 'doctrine_model.php';
            $manager = entity_manager(%s);
            $dbal = $manager->getConnection();
            $add = fn (string $name) => $manager->persist(new Order($name));
            $try = function (callable $call) { try { $call(); } catch (Exception) {} };
            %s
            try {
                echo Hookonce\\once($_SERVER, %s, function () use ($manager, $dbal, $add, $try) { %s })['Hookonce-Applied'];
            } catch (Exception $error) {
                echo $error->getMessage();
            }
            %s""" % (parameters, before, db, work, after))

    def test_work_that_commits(self):
        cases = {"$add('a');": "a", "$add('a'); $manager->flush(); $manager->clear(); $add('b');": "ab",
                 "$manager->wrapInTransaction(fn () => $add('a')); $add('b');": "ab",
                 "$add('a'); $try(fn () => $dbal->transactional(fn () => $dbal->insert('orders', ['session_id' => 'b']) && throw new Exception()));": "a",
                 "$add('a'); $manager->flush(); $try(fn () => $dbal->insert('orders', ['session_id' => 'a'])); $add('b');": "ab",
                 "$add('a'); $manager->flush(); $manager->getRepository(Order::class)->findOneBy([])->sessionId = 'b'; $manager->flush();": "b",
                 "$add('a'); $manager->flush(); $manager->getRepository(Order::class)->findOneBy([])->sessionId = 'b'; $manager->clear();": "a",
                 "$dbal->executeQuery('BEGIN'); $add('a'); $manager->flush(); $dbal->prepare('ROLLBACK')->executeStatement(); $manager->clear(); $add('b');": "b"}
        for work, rows in cases.items():
            self.assertEqual((self.once(work), orders(self.store)), (KEY, list(rows)), work)
            self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")

    def test_work_that_fails(self):
        cases = {"$add('b'); $manager->clear();": "cleared or closed before", "$manager->close();": "closed or reset",
                 "$manager->remove($manager->getRepository(Order::class)->findOneBy([])); $manager->clear();": "cleared or closed before",
                 "$add('a'); $try(fn () => $manager->flush());": "cleared or closed", "$add('a');": "UNIQUE constraint",
                 "$manager->beginTransaction(); $add('b'); $try(fn () => $manager->rollback());": "entities were not flushed",
                 "$manager->getRepository(Order::class)->findOneBy([])->sessionId = 'invalid'; $add('b');": "changed a Order without flush()",
                 "$dbal->beginTransaction(); $manager->getRepository(Order::class)->findOneBy([])->sessionId = 'b'; $dbal->rollBack();": "without flush()",
                 "$manager->beginTransaction();": "left a transaction open", "$dbal->setRollbackOnly();": "marked for rollback only",
                 "$try(fn () => $dbal->commit());": "must not end", "$try(fn () => $dbal->rollBack());": "must not end",
                 "$try(fn () => $dbal->fetchOne('SELECT no'));": "caught a database error",
                 "$dbal->transactional(fn () => $dbal->executeStatement('COMMIT'));": "inside another transaction",
                 "$dbal->close(); $try(fn () => $dbal->insert('orders', ['session_id' => 'b']));": "closed or lost"}
        for work, error in cases.items():
            printed = self.once("$add('a'); $manager->flush(); " + work, after="$dbal->transactional(fn () => $dbal->insert('orders', ['session_id' => 'later']));")
            self.assertIn(error, printed, work)
            self.assertEqual(self.store.sql("SELECT session_id FROM orders; SELECT id FROM webhook_marks"), [("later",)], work)
            self.store.sql("DELETE FROM orders")

    def test_only_the_collection_of_a_new_entity_is_flushed(self):
        self.store.sql("CREATE TABLE carts (id INTEGER PRIMARY KEY); CREATE TABLE cart_order (cart_id INTEGER, order_id INTEGER)")
        new = "$manager->persist($order = new Order('a')); $manager->persist($cart = new Cart(new Doctrine\\Common\\Collections\\ArrayCollection([$order])));"
        for change in "clear()", "removeElement($order)":
            self.assertIn("Cart without flush()", self.once(new + "$manager->flush(); $cart->orders->%s;" % change))
            self.assertNothingStored()
        self.assertEqual((self.once(new), len(self.store.sql("SELECT 1 FROM cart_order"))), (KEY, 1))

    def test_a_later_flush_writes_nothing_of_failed_work(self):
        self.assertEqual(self.once("$add('a'); throw new Exception('failed');", after="$add('later'); $manager->flush();"), "failed")
        self.assertEqual(orders(self.store), ["later"])

    def test_what_once_cannot_use(self):
        self.assertIn("already open", self.once("", "$dbal->beginTransaction();"))
        self.assertIn("is closed", self.once("", "$manager->close();"))
        self.assertIn("PDO drivers", self.once("", parameters=self.PARAMETERS.replace("pdo_sqlite", "sqlite3")))
        self.assertNothingStored()

    def test_exit_rolls_back(self):
        self.once("$add('a'); $manager->flush(); exit;")
        self.assertNothingStored()

    def test_a_connection_with_replicas(self):
        """The replica has no tables."""
        parameters = ("['driver' => 'pdo_sqlite', 'wrapperClass' => Doctrine\\DBAL\\Connections\\PrimaryReadReplicaConnection::class,"
                      "'keepReplica' => true, 'primary' => %s, 'replica' => [['memory' => true]]]" % self.PARAMETERS)
        self.assertIn("caught a database error", self.once("$try(fn () => $dbal->executeStatement('DELETE FROM no'));", db="$dbal", parameters=parameters))
        self.assertEqual(self.once("$add('a');", after="$add('b'); $manager->flush();", parameters=parameters), KEY)
        self.assertEqual(orders(self.store), ["a", "b"])

    def test_a_version_without_a_private_property_is_refused(self):
        source = pathlib.Path(SHARE, "php/Doctrine/DBAL/Connection.php").read_text()
        pathlib.Path(self.directory, "Connection.php").write_text(source.replace("transactionNestingLevel", "depth"))
        self.PRELUDE += "require 'Doctrine/DBAL/autoload.php'; require 'Connection.php';"
        self.assertIn("it lacks transactionNestingLevel", self.once("$add('cs');"))
        self.assertNothingStored()
