// SPDX-License-Identifier: MIT
// steps.js DSN JOBS STEPS CONCURRENCY POOL_SIZE
// Runs workflows of trivial steps with DBOS, and prints the steps per second from the first start to the last end.
// The workflows are called directly, because the polling of a DBOS queue would limit the rate.
const { DBOS } = require("@dbos-inc/dbos-sdk");

const dsn = process.argv[2];
const [jobs, steps, concurrency, poolSize] = process.argv.slice(3).map(Number);
let firstMs, lastMs;

async function handler() {
  firstMs ??= performance.now();
  for (let id = 0; id < steps; id++) {
    await DBOS.runStep(async () => ({ id, email: `user${id}@example.com`, n: 3.14 }), { name: "step" });
  }
  lastMs = performance.now();
}

async function main() {
  const workflow = DBOS.registerWorkflow(handler, { name: "bench" });
  DBOS.setConfig({
    name: "bench",
    systemDatabaseUrl: dsn,
    systemDatabaseSchemaName: "bench_peer",
    systemDatabasePoolSize: poolSize,
    logLevel: "error",
  });
  await DBOS.launch();
  let started = 0;
  const loop = async () => {
    while (started++ < jobs) await workflow();
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
  await DBOS.shutdown();
  console.log((jobs * steps * 1000) / (lastMs - firstMs));
}

main();
