// A day of attempts and backlogs. It is written into the store's metrics, and the tests compute
// from the same list what each chart must show.
import type { Site } from "./site";

export interface Attempt {
    minute: number;
    queue: string;
    name: string;
    hasFailed: boolean;
    waitMs: number;
    runMs: number;
}

export interface Day {
    firstMinute: number;
    lastMinute: number;
    attempts: Attempt[];
    backlogs: { minute: number; queue: string; jobs: number }[];
}

const QUEUES = ["mail", "video"];

// The kinds of activity_log.h, and the positions of jobq__metrics_counter.
const [NAME, BACKLOG, METRICS] = [1, 2, 3];
const [RUN_SUM, WAIT_SUM, DONE, FAILED, RUNS, WAITS] = [0, 1, 3, 4, 11, 35];

function makeDay(): Day {
    const lastMinute = Math.floor(Date.now() / 60_000) - 1;
    const day: Day = { firstMinute: lastMinute - 1400, lastMinute, attempts: [], backlogs: [] };
    for (let minute = day.firstMinute; minute <= lastMinute; minute++) {
        const age = lastMinute - minute;
        for (const [q, queue] of QUEUES.entries()) {
            // Each spike lasts one minute, so most are neither first nor last in their interval.
            const jobs = age % 37 === 20 ? 1500 + age : (age * (q + 3)) % 90;
            day.backlogs.push({ minute, queue, jobs });
            for (let i = 0; i < 2 + (age % 5) + 4 * q; i++) {
                day.attempts.push({
                    minute,
                    queue,
                    name: i % 2 ? "index" : "send",
                    hasFailed: (age + i) % 7 === 0,
                    waitMs: 20 + ((age * 13 + i * 170) % 900),
                    runMs: 1100 + q * 3000 + (age % 50) * i * 9,
                });
            }
        }
    }
    return day;
}

const bucketOf = (ms: number) => Math.ceil(Math.log2(ms));

export function seedDay(site: Site): Day {
    const day = makeDay();
    // Maps the first four columns of a row to its four sums.
    const rows = new Map<string, number[]>();
    function add(kind: number, queue: string, minute: number, label: Buffer, i: number, n: number) {
        const key = `${kind}, '${queue}', ${minute * 60_000}, x'${label.toString("hex")}'`;
        if (!rows.has(key)) rows.set(key, [0, 0, 0, 0]);
        rows.get(key)![i] += n;
    }
    for (const { minute, queue, name, hasFailed, waitMs, runMs } of day.attempts) {
        for (const [counter, n] of [
            [hasFailed ? FAILED : DONE, 1],
            [RUN_SUM, runMs * 1000],
            [WAIT_SUM, waitMs * 1000],
            [RUNS + bucketOf(runMs), 1],
            [WAITS + bucketOf(waitMs), 1],
        ]) {
            add(METRICS, queue, minute, Buffer.of(counter >> 2), counter % 4, n);
        }
        [Number(!hasFailed), Number(hasFailed), 1, runMs * 1000].forEach((n, i) =>
            add(NAME, queue, minute - (minute % 10), Buffer.from(name), i, n),
        );
    }
    const values = [
        ...[...rows].map(([key, sums]) => `(${key}, 1, ${sums}, 0, x'')`),
        ...day.backlogs.map(
            ({ minute, queue, jobs }) =>
                `(${BACKLOG}, '${queue}', ${minute * 60_000}, x'', 1, 0, 0, 0, 0, ${jobs}, x'')`,
        ),
    ];
    // The statement is an argument of a command, whose length is limited.
    for (let i = 0; i < values.length; i += 1200) {
        site.sql(`INSERT INTO jobqueue_activity VALUES ${values.slice(i, i + 1200)}`);
    }
    // The server samples only the queues that the store lists.
    site.push(...QUEUES.map((queue) => ({ name: "send", queue, delay: 86_400 })));
    return day;
}
