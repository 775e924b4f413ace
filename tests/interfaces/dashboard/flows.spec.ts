// A flow's page, and what its buttons do when they are repeated or another client has acted.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, type Dashboard } from "./support/dashboard";
import { copies, type Job, type Site } from "./support/site";

/** Jobs that append their id to a file at the start of each run. */
function ledgerOf(site: Site) {
    const record = join(site.directory, "ledger");
    return {
        job: (name: string, payload = {}, options = {}) => ({
            name,
            payload: { record, ...payload },
            ...options,
        }),
        runs: () => (existsSync(record) ? readFileSync(record, "utf8").split("\n").length - 1 : 0),
    };
}

const failing = (site: Site) => ({ fail: "refused", unless: site.repairFile });
const toast = (ui: Dashboard) => ui.page.getByRole("status");
const dialogError = (ui: Dashboard) => ui.dialog.getByRole("alert");

/** Lets the next request to `action` reach the server, but loses its reply. */
async function loseReply(ui: Dashboard, action: string) {
    await ui.page.route(
        new RegExp(`/api/flows/[^/]+/${action}`),
        async (route) => {
            await route.fetch();
            await route.abort();
        },
        { times: 1 },
    );
}

test.describe("retrying a flow", () => {
    /** Opens the dialog of a batch with one done and one dead member. */
    async function openRetry(ui: Dashboard, site: Site) {
        const { job, runs } = ledgerOf(site);
        const flow = site.flow("batch", job("resize"), job("upload", failing(site)));
        site.startWorker("default");
        await site.expectState(flow, "failed");
        await ui.open(`flows/${flow}`);
        await ui.button("Retry dead jobs").click();
        const expectRuns = async (count: number, state: string) => {
            await expect.poll(runs).toBeGreaterThanOrEqual(count);
            await site.expectState(flow, state);
            await site.expectQueue("default", { backlog: 0 });
            expect(runs()).toBe(count);
        };
        return { flow, expectRuns, submit: ui.button("Retry 1 job", ui.dialog) };
    }

    test("a double click runs the dead member once", async ({ ui, site }) => {
        const { expectRuns, submit } = await openRetry(ui, site);
        site.repair();
        await submit.dblclick();
        await expect(toast(ui)).toHaveText("Retried 1 job.");
        await expectRuns(3, "done");
    });

    test("a repeated request skips a member that has died again", async ({ ui, site }) => {
        const { expectRuns, submit } = await openRetry(ui, site);
        await loseReply(ui, "retry");
        await submit.click();
        await expect(dialogError(ui)).toContainText("did not respond");
        await expectRuns(3, "failed");

        await submit.click();
        await expect(dialogError(ui)).toContainText("it has died since");
        await expectRuns(3, "failed");
    });

    test("it skips a member that another client has retried in vain", async ({ ui, site }) => {
        const { flow, expectRuns, submit } = await openRetry(ui, site);
        site.run(["retry", flow]);
        await expectRuns(3, "failed");

        await submit.click();
        await expect(dialogError(ui)).toContainText("it has died since");
        await expectRuns(3, "failed");
    });

    test("it says so if another client has completed the flow", async ({ ui, site }) => {
        const { flow, expectRuns, submit } = await openRetry(ui, site);
        site.repair();
        site.run(["retry", flow]);
        await expectRuns(3, "done");

        await submit.click();
        await expect(dialogError(ui)).toContainText("it has no failed jobs");
        await expectRuns(3, "done");
    });
});

test.describe("cancelling a flow", () => {
    /** Opens the dialog of a chain whose second member waits in the queue "slow". */
    async function openCancel(ui: Dashboard, site: Site, secondPayload = {}) {
        const { job, runs } = ledgerOf(site);
        const flow = site.flow(
            "chain",
            job("resize"),
            job("upload", secondPayload, { queue: "slow" }),
            job("cleanup", {}, { callback: "finally_" }),
        );
        site.startWorker("default");
        await site.expectJob(flow, { done: 1 });
        await site.expectQueue("slow", { ready: 1 });
        await ui.open(`flows/${flow}`);
        await ui.button("Cancel flow").click();
        const expectRuns = async (count: number) => {
            await expect.poll(runs).toBeGreaterThanOrEqual(count);
            for (const queue of ["slow", "default"]) await site.expectQueue(queue, { backlog: 0 });
            expect(runs()).toBe(count);
        };
        return { flow, runs, expectRuns, submit: ui.button("Cancel flow", ui.dialog) };
    }

    test("a double click reports the members, and runs finally once", async ({ ui, site }) => {
        const { expectRuns, submit } = await openCancel(ui, site);
        await submit.dblclick();
        await expect(toast(ui)).toHaveText("Cancelled the flow. Members: 1 done, 1 skipped.");
        await expectRuns(2);
    });

    test("a repeated request says that the flow was cancelled already", async ({ ui, site }) => {
        const { flow, expectRuns, submit } = await openCancel(ui, site);
        await loseReply(ui, "cancel");
        await submit.click();
        await expect(dialogError(ui)).toContainText("did not respond");
        await site.expectState(flow, "cancelled");

        await submit.click();
        await expect(toast(ui)).toContainText("The flow was already cancelled.");
        await expectRuns(2);
    });

    test("it says so if another client has cancelled the flow", async ({ ui, site }) => {
        const { flow, expectRuns, submit } = await openCancel(ui, site);
        site.run(["cancel", flow]);

        await submit.click();
        await expect(toast(ui)).toContainText("The flow was already cancelled.");
        await expectRuns(2);
    });

    test("it cancels nothing if the flow has completed meanwhile", async ({ ui, site }) => {
        const { flow, expectRuns, submit } = await openCancel(ui, site);
        site.startWorker("slow");
        await site.expectState(flow, "done");

        await submit.click();
        await expect(dialogError(ui)).toHaveText(/^Nothing was cancelled.*Members: 2 done\.$/);
        await expectRuns(3);
        await site.expectState(flow, "done");
    });

    test("it is only requested while a member keeps running", async ({ ui, site }) => {
        const { runs, submit } = await openCancel(ui, site, { hang: true });
        site.startWorker("slow");
        await expect.poll(runs).toBe(2);

        await submit.click();
        await expect(toast(ui)).toHaveText(/^Requested the cancellation.*1 done, 1 pending\.$/);
    });
});

test("a large flow lists its failed members first", async ({ ui, site }) => {
    const members: Job[] = copies(300, { name: "resize" });
    members[250] = members[280] = { name: "upload", payload: failing(site) };
    const flow = site.flow("batch", ...members);
    site.startWorker("default");
    await site.expectState(flow, "failed");

    await ui.open(`flows/${flow}`);
    await expect(ui.card("Failed members").locator("tbody tr")).toHaveText([
        /^250uploadDead.*refused/,
        /^280uploadDead.*refused/,
    ]);
});

test("a flow's progress is 100% only if all members are done", async ({ ui, site }) => {
    const members = [...copies(2499, { name: "resize" }), { name: "zip", queue: "unserved" }];
    const flow = site.flow("batch", ...members);
    site.startWorker("default");
    await site.expectJob(flow, { done: 2499 });

    await ui.open(`flows/${flow}`);
    await expect(ui.main).toContainText("Progress 99.9%");
});

test("a deleted member of a flow keeps its error, and has no link", async ({ ui, site }) => {
    const flow = site.flow("chain", { name: "upload", payload: failing(site) });
    site.startWorker("default");
    await site.expectState(flow, "failed");
    site.run(["delete", JSON.parse(site.run(["show", flow, "--json"])).failed_job_id]);

    await ui.open(`flows/${flow}`);
    await expect(ui.card("Failed members")).toContainText(/Failed, job deleted.*refused/);
    await expect(ui.main.locator('a[href^="#/jobs/"]')).toHaveCount(0);
});

test("a dead callback shows in the list of flows and on its page", async ({ ui, site }) => {
    const flow = site.flow(
        "batch",
        { name: "resize" },
        { name: "notify", callback: "then", queue: "mail", payload: failing(site) },
        { name: "alert", callback: "catch" },
    );
    site.startWorker("default", "mail");
    await site.expectJob(flow, { state: "done", dead: 1 });

    await ui.open("flows");
    await expect(ui.row("resize")).toContainText("1 dead callback");
    await ui.link("resize").click();
    const callbacks = ui.card("Callbacks").locator("tbody tr");
    await expect(callbacks).toHaveText([/^thennotifyDead.*refused/, /^catchalertSkipped/]);

    site.repair();
    await ui.button("Retry dead jobs").click();
    await ui.confirm("Retry 1 job");
    await expect(callbacks.first()).toHaveText(/^thennotifyDone/);
});

test("the flow of a dead parent has its keys, and leads to the parent", async ({ ui, site }) => {
    const children = { "p-x": {}, "p-y": failing(site) };
    const [parent] = site.push({ name: "order", payload: { children } });
    site.startWorker("default");
    await site.expectState(parent, "dead");

    await ui.open("flows");
    await ui.link("order").click();
    await expect(ui.card("Failed members")).toContainText("p-y");
    await expect(ui.card("Other members")).toContainText(/p-x.*Done/);
    await expect(ui.main).toContainText(`retry job "${parent}"`);
    await expect(ui.button("Retry dead jobs")).toHaveCount(0);
    await ui.link("View parent job").click();
    await expect(ui.page).toHaveURL(new RegExp(`#/jobs/${parent}$`));
});
