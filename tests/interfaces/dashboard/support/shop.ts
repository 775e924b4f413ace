// Jobs whose handlers record their effects in a ledger, and ways to act on an outdated page.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Dashboard } from "./dashboard";
import type { Site } from "./site";

let count = 0;

/** A job that does the listed things, which worker.py describes. */
export class Order {
    readonly id: string;
    readonly payload: { does: string[]; ledger: string; unless: string };

    constructor(
        private readonly site: Site,
        does: string[],
        options: Record<string, unknown> = {},
    ) {
        const ledger = join(site.directory, `ledger-${count++}`);
        this.payload = { does, ledger, unless: `${ledger}.repaired` };
        [this.id] = site.push({ name: "order", track: true, payload: this.payload, ...options });
    }

    effects(): string[] {
        const { ledger } = this.payload;
        return existsSync(ledger) ? readFileSync(ledger, "utf8").trimEnd().split("\n") : [];
    }

    /** Ends the failures of "bug" and "charge badly". */
    repair() {
        this.site.repair(this.payload.unless);
    }

    /** Runs a command on the job, as a colleague would. */
    run(command: string, ...args: string[]) {
        this.site.run([command, this.id, ...args]);
    }

    /** Waits until the job has had exactly these effects, and is in this state. */
    async expect(state: string, effects: string[]) {
        await expect.poll(() => this.effects()).toEqual(effects);
        await this.site.expectState(this.id, state);
        expect(this.effects()).toEqual(effects);
    }
}

/** Keeps the page as it is, like one that has not polled yet. Its actions still reach the server. */
export async function freeze({ page }: Dashboard) {
    await page.route("**/api/**", (route) => {
        if (route.request().method() !== "GET") return route.fallback();
    });
}

/** Lets the next change reach the server, and loses its reply. */
export async function loseNextReply({ page }: Dashboard) {
    const isChange = (url: URL) =>
        /\/(rerun|run|signal|retry|cancel|move|delete)$/.test(url.pathname);
    await page.route(
        (url) => isChange(url) && !url.searchParams.has("dry_run"),
        (route) => route.fetch().then(() => route.abort()),
        { times: 1 },
    );
}
