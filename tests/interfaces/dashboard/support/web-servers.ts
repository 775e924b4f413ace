// Deploys a shop of applications/ behind nginx, as its framework's documentation recommends.
//
// Each shop has the users customer, support and admin, whose passwords are their names. Its job
// SendInvoice fails until `site.repair()`, and ShipOrder waits for the signal "approved". Both
// append a line to the file `ledger`.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "@playwright/test";
import { freePort } from "./proxies";
import type { Site } from "./site";

const ROOT = process.env.JOBQ_SRCDIR ?? "../../..";
const BUILD = process.env.JOBQUEUE_BUILD ?? join(ROOT, "build");
const APPLICATIONS = fileURLToPath(new URL("applications", import.meta.url));
const DJANGO_PYTHON = join(ROOT, "build/frameworks/bin/python");
const PHP = process.env.TEST_PHP_EXECUTABLE ?? "php";
const EXTENSION = `-dextension=${process.env.JOBQUEUE_EXTENSION}`;

export interface Framework {
    name: "Laravel" | "Symfony" | "Django";
    /** The dashboard's path, without a final slash. */
    path: string;
    /** The program that runs the three kinds of command below. */
    console: string[];
    setUp: string[][];
    dispatch: string;
    work: string[];
    env?: Record<string, string>;
    /** Adds the framework itself to a directory, before the shop's own files. */
    install?: (directory: string) => void;
    /** Returns the command that serves the shop on the socket application.sock. */
    server: (directory: string) => string[];
    /** The file that receives the log of changes. */
    log: string;
}

/** Installs the application of a framework's own suite unless it exists, and returns its path. */
function installSuiteApplication(suite: "laravel" | "symfony"): string {
    const installer = join(ROOT, "integrations", suite, "tests/install-app");
    return execFileSync(installer, [BUILD], { encoding: "utf8" }).trim();
}

function phpFpm(directory: string): string[] {
    const version = execFileSync(PHP, ["-nr", "echo PHP_VERSION;"], { encoding: "utf8" });
    const program = `/usr/sbin/php-fpm${version.split(".", 2).join(".")}`;
    const configuration = join(APPLICATIONS, "php-fpm.conf");
    return [program, EXTENSION, "--allow-to-run-as-root", "-p", directory, "-y", configuration];
}

export const LARAVEL: Framework = {
    name: "Laravel",
    path: "/jobqueue",
    console: [PHP, EXTENSION, "artisan"],
    setUp: [["jobqueue:install"], ["optimize"], ["shop:users"]],
    dispatch: "shop:dispatch",
    work: ["jobqueue:work"],
    env: { APP_ENV: "production", APP_DEBUG: "false", BCRYPT_ROUNDS: "4" },
    install(directory) {
        const skeleton = installSuiteApplication("laravel");
        const filter = (path: string) => !["vendor", "opcache"].includes(basename(path));
        cpSync(skeleton, directory, { recursive: true, filter });
        symlinkSync(join(skeleton, "vendor"), join(directory, "vendor"));
    },
    server: phpFpm,
    log: "storage/logs/laravel.log",
};

const SYMFONY: Framework = {
    name: "Symfony",
    path: "/jobqueue",
    console: [PHP, EXTENSION, "bin/console"],
    setUp: [["cache:warmup"]],
    dispatch: "shop:dispatch",
    work: ["jobqueue:work", "async"],
    install: (directory) =>
        symlinkSync(join(installSuiteApplication("symfony"), "vendor"), join(directory, "vendor")),
    server: phpFpm,
    log: "server.log",
};

const DJANGO: Framework = {
    name: "Django",
    path: "/jobs",
    console: [DJANGO_PYTHON, "-m", "django"],
    setUp: [["migrate"], ["users"]],
    dispatch: "dispatch",
    work: ["jobqueue", "work"],
    env: { DJANGO_SETTINGS_MODULE: "settings" },
    server: () => [
        DJANGO_PYTHON,
        "-m",
        "uvicorn",
        "--factory",
        "django.core.asgi:get_asgi_application",
        "--uds=application.sock",
        "--log-level=error",
    ],
    log: "server.log",
};

export const FRAMEWORKS = [LARAVEL, SYMFONY, DJANGO];

export class Shop {
    /** The dashboard's address, without a final slash. */
    url = "";
    private readonly directory: string;

    constructor(
        private readonly site: Site,
        private readonly framework: Framework,
    ) {
        this.directory = join(site.directory, "shop");
    }

    async deploy() {
        const { directory, framework } = this;
        mkdirSync(directory);
        framework.install?.(directory);
        cpSync(join(APPLICATIONS, framework.name.toLowerCase()), directory, { recursive: true });
        for (const command of framework.setUp) this.run(...command);
        this.start(framework.server(directory));

        const port = await freePort();
        const values: Record<string, unknown> = { directory, port, user: userInfo().username };
        const template = readFileSync(join(APPLICATIONS, "nginx.conf"), "utf8");
        const configuration = template.replace(/{(\w+)}/g, (_, name) => String(values[name]));
        writeFileSync(join(directory, "nginx.conf"), configuration);
        this.start(["/usr/sbin/nginx", "-p", directory, "-c", "nginx.conf", "-e", "server.log"]);

        this.url = `http://127.0.0.1:${port}${framework.path}`;
        await expect(async () => {
            const { status } = await fetch(this.url, { redirect: "manual" });
            expect(status, this.lines("server.log").join("\n")).toBeLessThan(500);
        }).toPass({ intervals: [100], timeout: 45_000 });
    }

    /** Runs a command of the framework's console, and returns its output. */
    run(...args: string[]): string {
        const [program, ...options] = this.framework.console;
        const env = { ...process.env, JOBQUEUE_DSN: this.site.dsn, ...this.framework.env };
        return execFileSync(program, [...options, ...args], {
            cwd: this.directory,
            env,
        }).toString();
    }

    dispatch(job: "SendInvoice" | "ShipOrder", customer: number) {
        this.run(this.framework.dispatch, job, String(customer));
    }

    startWorker() {
        this.start([...this.framework.console, ...this.framework.work]);
    }

    ledger = () => this.lines("ledger");

    /** Returns the lines of the log of changes. */
    changes = () => this.lines(this.framework.log).filter((line) => /dashboard.*POST/.test(line));

    private start(command: string[]) {
        const options = { cwd: this.directory, env: this.framework.env };
        this.site.start("sh", ["-c", 'exec "$@" >>server.log 2>&1', "sh", ...command], options);
    }

    private lines(file: string): string[] {
        const path = join(this.directory, file);
        return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
    }
}
