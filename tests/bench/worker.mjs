// The job queues of worker.py. Each job has a Stripe event, and books its payment with one statement.
//   node worker.mjs QUEUE DATABASE_URL CONCURRENCY [--install]
// With --install, it exits once the queue has created its tables.

const BOOK = "SELECT book($1, $2, $3, $4, $5)";
const [queue, connectionString, jobs, option] = process.argv.slice(2);
const concurrency = Number(jobs);

function paymentOf(event) {
  const invoice = event.data.object;
  return [event.id, invoice.id, invoice.customer, invoice.amount_paid, invoice.currency];
}

// Completes up to batchSize jobs in the transaction of their effects. With one job, pg-boss pauses between two fetches
// unless its cached statistics show a backlog, so these are refreshed every second.
async function startPgBoss(batchSize) {
  const { PgBoss } = await import("pg-boss");
  const statistics = batchSize === 1 ? { superviseIntervalSeconds: 1, monitorIntervalSeconds: 1, queueCacheIntervalSeconds: 1 } : {};
  const burst = batchSize === 1 ? { burstWhenReadyExceeds: 1 } : { burstWhenBatchFull: true };
  const boss = new PgBoss({ connectionString, max: concurrency + 4, ...statistics }).on("error", console.error);
  const workers = { batchSize, localConcurrency: concurrency, pollingIntervalSeconds: 0.5, transactional: true, ...burst };
  await boss.start();
  await boss.createQueue("events");
  await boss.work("events", workers, async (jobs, transaction) => {
    for (const job of jobs) await transaction.executeSql(BOOK, paymentOf(job.data));
  });
}

// Fetches and completes jobs in batches. An effect commits before its job does, so a crash can repeat it.
async function startGraphileWorker() {
  const { Logger, run } = await import("graphile-worker");
  const logger = new Logger(() => (level, message) => level === "error" && console.error(message));
  const batching = { localQueue: { size: 100 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
  await run({
    noHandleSignals: true,
    preset: { worker: { connectionString, logger, concurrentJobs: concurrency, maxPoolSize: concurrency + 4, ...batching } },
    taskList: {
      book: async (event, { withPgClient }) => {
        await withPgClient((client) => client.query({ name: "book", text: BOOK, values: paymentOf(event) }));
      },
    },
  });
}

await { "pg-boss": () => startPgBoss(20), "pg-boss-single": () => startPgBoss(1), "graphile-worker": startGraphileWorker }[queue]();
if (option === "--install") process.exit(0);
