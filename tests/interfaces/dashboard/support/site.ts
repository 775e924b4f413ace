// A "site" is one installation under test: an empty store, and the workers and servers that use it.
import { execFileSync, spawn, type ChildProcess, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect } from "@playwright/test";

const PROGRAM = process.env.JOBQUEUE_BIN ?? "jobqueue";
export const PYTHON = process.env.PYTHON ?? "/usr/bin/python3";
const WORKER = fileURLToPath(new URL("worker.py", import.meta.url));
const CREATE_FLOW = fileURLToPath(new URL("create_flow.py", import.meta.url));
const DJANGO_PYTHON = join(process.env.JOBQ_SRCDIR ?? "../../..", "build/frameworks/bin/python");
const DJANGO_SITE = fileURLToPath(new URL("django_site.py", import.meta.url));
const ASSETS = join(process.env.JOBQ_SRCDIR ?? "../../..", "dashboard/dist");

export const TOKEN = "token+of/the=browser-tests";

/** A line for `jobqueue push -`, or a flow's member. worker.py describes the payload. */
export type Job = { name: string; payload?: unknown; [option: string]: unknown };

type Fields = Record<string, unknown>;

export const copies = <T = Job>(count: number, item: T): T[] => Array(count).fill(item);

export class Site {
    readonly directory = mkdtempSync(join(tmpdir(), "jobqueue-dashboard-"));
    dsn = `sqlite:${this.directory}/queue.db`;
    /** The address of the server that was started last. */
    url = "";
    /** A job with `unless: site.repairFile` stops failing after `repair()`. */
    readonly repairFile = join(this.directory, "repaired");
    private readonly processes: ChildProcess[] = [];

    constructor() {
        this.run(["migrate", "--quiet"]);
    }

    private get env() {
        return { ...process.env, JOBQUEUE_DSN: this.dsn };
    }

    /** Runs the program and returns its output. */
    run(args: string[], jobs: Job[] = []): string {
        const input = jobs.map((job) => `${JSON.stringify(job)}\n`).join("");
        return execFileSync(PROGRAM, args, { env: this.env, input, encoding: "utf8" }).trim();
    }

    /** Returns the jobs' ids. */
    push(...jobs: Job[]): string[] {
        return this.run(["push", "-"], jobs).split("\n");
    }

    /** Returns the flow's id. */
    flow(kind: "chain" | "batch" | "graph", ...members: Job[]): string {
        const options = { env: this.env, input: JSON.stringify(members) };
        return execFileSync(PYTHON, [CREATE_FLOW, kind], options).toString().trim();
    }

    sql(statement: string) {
        const script =
            "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])";
        execFileSync(PYTHON, ["-c", script, join(this.directory, "queue.db"), statement]);
    }

    repair(file = this.repairFile) {
        writeFileSync(file, "");
    }

    /** Waits until a command's JSON output has these fields. It does not use the server. */
    private async expectOutput(args: string[], fields: Fields) {
        const read = () => JSON.parse(this.run([...args, "--json"]));
        await expect.poll(read, { intervals: [100, 250] }).toMatchObject(fields);
    }

    /** Waits until the list has exactly one entry, which has these fields. */
    expectOnly(list: "limits" | "schedules" | "workers", fields: Fields) {
        const command = { limits: "limit", schedules: "schedule", workers: "workers" }[list];
        return this.expectOutput([command], { [list]: [fields] });
    }

    expectQueue(name: string, fields: Fields) {
        return this.expectOutput(["stats", name], { queues: [fields] });
    }

    expectJob(id: string, fields: Fields) {
        return this.expectOutput(["show", id], fields);
    }

    expectState(id: string, state: string) {
        return this.expectJob(id, { state });
    }

    /** Starts a process that uses the store, and is stopped after the test. */
    start(command: string, args: string[], options: SpawnOptions = {}) {
        const child = spawn(command, args, {
            ...options,
            env: { ...this.env, ...options.env },
            stdio: ["ignore", "pipe", "inherit"],
        });
        this.processes.push(child);
        return child;
    }

    startWorker(...queues: string[]) {
        this.start(PYTHON, [WORKER, ...queues]).stdout.resume();
    }

    async serve(...options: string[]) {
        const tokenFile = join(this.directory, "token");
        writeFileSync(tokenFile, TOKEN);
        const server = this.start(PROGRAM, [
            "serve",
            "--json",
            "--listen=127.0.0.1:0",
            `--token-file=${tokenFile}`,
            `--assets=${ASSETS}`,
            ...options,
        ]);
        const firstLine = await new Promise<string>((resolve, reject) => {
            createInterface(server.stdout).once("line", resolve);
            server.once("exit", (code) => reject(new Error(`serve exited with ${code}`)));
        });
        this.url = JSON.parse(firstLine).url;
    }

    /** Starts django_site.py and returns its origin. */
    async serveDjango(): Promise<string> {
        const server = this.start(DJANGO_PYTHON, [DJANGO_SITE, this.directory]);
        const port = await new Promise<string>((resolve, reject) => {
            createInterface(server.stdout).once("line", resolve);
            server.once("exit", () =>
                reject(new Error(readFileSync(join(this.directory, "django.log"), "utf8"))),
            );
        });
        return `http://127.0.0.1:${port}`;
    }

    async stopProcesses() {
        const running = this.processes.filter((p) => p.exitCode === null && !p.signalCode);
        for (const child of running) child.kill();
        await Promise.all(running.map((child) => once(child, "exit")));
    }

    async close() {
        await this.stopProcesses();
        rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
    }
}
