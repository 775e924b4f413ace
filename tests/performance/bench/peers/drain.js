// SPDX-License-Identifier: MIT
// drain.js DSN graphile JOBS LOCAL_QUEUE_SIZE
// drain.js DSN bullmq JOBS CONCURRENCY
// Pushes trivial jobs with another library and drains them with one process. Like Benchmark::timeDrain(), it measures
// jobs per second between the first and the last start of a handler.
const [dsn, peer] = process.argv.slice(2);
const [jobs, setting] = process.argv.slice(4).map(Number);
const CHUNK = 1000;

function* payloadChunks() {
  const payload = (id) => ({ id, email: `user${id}@example.com`, n: 3.14 });
  for (let first = 0; first < jobs; first += CHUNK) {
    yield Array.from({ length: Math.min(CHUNK, jobs - first) }, (_, i) => payload(first + i));
  }
}

async function graphile(handler, finished) {
  const { Logger, makeWorkerUtils, run } = require("graphile-worker");
  const options = { connectionString: dsn, schema: "bench_peer", logger: new Logger(() => () => {}) };
  const utils = await makeWorkerUtils(options);
  await utils.migrate();
  for (const chunk of payloadChunks()) {
    await utils.addJobs(chunk.map((payload) => ({ identifier: "noop", payload })));
  }
  await utils.withPgClient((client) => client.query("ANALYZE"));
  await utils.release();
  const worker = { concurrentJobs: 24, maxPoolSize: 25, localQueue: { size: setting }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
  const runner = await run({ ...options, taskList: { noop: handler }, preset: { worker } });
  await finished;
  await runner.stop();
}

async function bullmq(handler, finished) {
  const { Queue, Worker } = require("bullmq");
  const url = new URL(dsn);
  const connection = { host: url.hostname, port: Number(url.port), db: Number(url.pathname.slice(1)) };
  const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
  for (const chunk of payloadChunks()) {
    await queue.addBulk(chunk.map((data) => ({ name: "noop", data })));
  }
  await queue.close();
  const worker = new Worker("bench", handler, { connection, concurrency: setting });
  await finished;
  await worker.close();
}

async function main() {
  let started = 0, firstMs, finish;
  const rate = new Promise((resolve) => (finish = resolve));
  const handler = async () => {
    firstMs ??= performance.now();
    if (++started === jobs) finish(((jobs - 1) * 1000) / (performance.now() - firstMs));
  };
  await { graphile, bullmq }[peer](handler, rate);
  console.log(await rate);
}

main();
