// What a job's page shows, also after the job has left the store.
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Locator, Page } from "@playwright/test";
import { expect, test, type Dashboard } from "./support/dashboard";
import type { Site } from "./support/site";

const GONE = "No longer in the queue.";
const NO_SUMMARY = "Finished or deleted; no summary was kept.";

const timelineTitles = (ui: Dashboard) => ui.card("Timeline").getByRole("heading", { level: 3 });

/** Starts a worker, and returns the id of a dead job that succeeds if it is retried. */
async function pushRepairedDeadJob(site: Site) {
    const payload = { customer: 501, fail: "declined", unless: site.repairFile };
    const [id] = site.push({ name: "pay", payload });
    site.startWorker("default");
    await site.expectState(id, "dead");
    site.repair();
    return id;
}

/** Answers as the server does until a done job's summary is written. Returns what ends that. */
async function withholdSummaries(page: Page) {
    let isWithheld = true;
    await page.route(/\/api\/jobs\/[^/]+$/, async (route) => {
        const response = await route.fetch();
        const isDone = (await response.json()).state === "done";
        const error = { code: "not_found", message: "no such job" };
        await route.fulfill(isDone && isWithheld ? { status: 404, json: { error } } : { response });
    });
    return () => (isWithheld = false);
}

test.afterEach(({ page }) => page.unrouteAll({ behavior: "ignoreErrors" }));

// Rule X2.
test.describe("a job that leaves the store", () => {
    // The page waits for a summary until the test lets its time pass.
    test.beforeEach(({ page }) => page.addInitScript(() => (performance.now = () => 0)));
    const letTimePass = (page: Page) => page.evaluate(() => void (performance.now = () => 10_000));

    test("stays on its page without actions until its summary arrives", async ({
        ui,
        site,
        page,
    }) => {
        const id = await pushRepairedDeadJob(site);
        const releaseSummaries = await withholdSummaries(page);
        await ui.open(`jobs/${id}`);
        await ui.button("Retry").click();

        await ui.expectLoaded(GONE);
        await expect(ui.heading()).toHaveText("pay");
        await expect(ui.card("Arguments")).toContainText("501");
        await expect(timelineTitles(ui).first()).toContainText("Last seen");
        await expect(ui.main.getByRole("button")).toHaveCount(0);
        await ui.expectAccessible("a job that has left the store");

        releaseSummaries();
        await expect(timelineTitles(ui).first()).toHaveText("Done");
        await expect(ui.main).not.toContainText(GONE);
    });

    test("is not called done or requested again without a summary", async ({ ui, site, page }) => {
        const [id] = site.push({ name: "remind" });
        await ui.open(`jobs/${id}`);
        await expect(ui.heading()).toHaveText("remind");
        site.run(["delete", id]);
        await ui.expectLoaded(GONE);
        await letTimePass(page);
        await ui.expectLoaded(NO_SUMMARY);
        await expect(ui.main).not.toContainText("Done");

        // The warnings are polled less often than a job, so they measure the time.
        const nextPoll = () => page.waitForResponse("**/api/workers?*");
        await nextPoll();
        await nextPoll();
        const requests: string[] = [];
        page.on("request", (request) => requests.push(request.url()));
        await nextPoll();
        expect(requests.filter((url) => url.includes(id))).toEqual([]);
    });

    test("keeps its ended steps, without their buttons", async ({ ui, site }) => {
        const [id] = site.push({ name: "ship", payload: { child: { fail: "out of paper" } } });
        site.startWorker("default");
        await site.expectState(id, "dead");
        await ui.open(`jobs/${id}`);
        await ui.step("prepare").click();
        await expect(ui.button("Retry from here")).toBeVisible();

        site.run(["delete", id]);
        await ui.expectLoaded(GONE);
        await expect(ui.step("prepare")).toBeVisible();
        await expect(ui.main.getByRole("button")).toHaveCount(0);
    });

    test("is known to its page if a list has shown it", async ({ ui, site }) => {
        const [id] = site.push({ name: "remind" });
        await ui.open("jobs?name=remind");
        await expect(ui.jobRows()).toHaveCount(1);
        site.run(["delete", id]);
        await ui.main.getByRole("link", { name: "Open job" }).click();
        await ui.expectLoaded(GONE);
    });
});

test("a flow's page notices that its flow is gone", async ({ ui, site, page }) => {
    await ui.open(`flows/${site.flow("batch", { name: "resize" })}`);
    await ui.expectLoaded("resize");
    const error = { code: "not_found", message: "no such flow" };
    await page.route("**/api/flows/*", (route) => route.fulfill({ status: 404, json: { error } }));
    await ui.expectLoaded("Not found");
    await expect(ui.main).not.toContainText("resize");
});

// Rule N9.
test("a summary does not claim that a retried job ran only once", async ({ ui, site }) => {
    const id = await pushRepairedDeadJob(site);
    site.run(["retry", id]);
    await ui.open(`jobs/${id}`);
    await expect(timelineTitles(ui)).toHaveText(["Done", "Attempt", "Enqueued"]);
    await expect(ui.card("Timeline")).toContainText("Only the last attempt is kept");
    await expect(ui.card("Details")).toContainText("only since the last manual retry");
});

// Rule P6.
test("a summary says that it may lack arguments", async ({ ui, site }) => {
    const [id] = site.push({ name: "mail", payload: { customer: 42 } });
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Arguments")).toContainText("some are left out");
});

test("a delayed job's page prints its due time", async ({ ui, site }) => {
    const [id] = site.push({ name: "remind", delay: 176 * 86_400 });
    const dueAt = new Date(JSON.parse(site.run(["show", id, "--json"])).available_at);
    const style = { dateStyle: "medium", timeStyle: "long", timeZone: "UTC" } as const;
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Details")).toContainText(dueAt.toLocaleString("en-US", style));
});

test("a job that was cancelled before it started has no run", async ({ ui, site }) => {
    const [id] = site.push({ name: "remind", delay: 3600 });
    site.run(["cancel", id]);
    await ui.open(`jobs/${id}`);
    await expect(timelineTitles(ui)).toHaveText(["Cancelled", "Enqueued"]);

    site.run(["retry", id]);
    await expect(timelineTitles(ui)).toHaveText(["Delayed", "Cancelled", "Enqueued"]);
    await expect(ui.card("Timeline")).not.toContainText("Ran");
});

// Rule S19.
test("the run that undid a job is not a failed attempt", async ({ ui, site }) => {
    const [id] = site.push({ name: "order", payload: { order: "bug" } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    site.run(["cancel", id]);
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Timeline").getByRole("listitem")).toHaveText([
        /^Cancelled/,
        /^UndoDone/,
        /^Attempt 1Failed.*KeyError/,
        /^Enqueued/,
    ]);
});

test("a dead job's attempt shortens paths as its error does", async ({ ui, site }) => {
    const fail = `cannot parse ${fileURLToPath(new URL("support/prices.csv", import.meta.url))}`;
    const [id] = site.push({ name: "import", payload: { fail } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Error")).toContainText("cannot parse support/prices.csv");
    await expect(ui.card("Timeline")).toContainText("cannot parse support/prices.csv");
});

test("a text result shows its line breaks", async ({ ui, site }) => {
    const [id] = site.push({ name: "chat", track: true, payload: { result: "Dear Ada,\nHello" } });
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Result").getByRole("group")).toHaveJSProperty(
        "innerText",
        "Dear Ada,\nHello",
    );
});

test.describe("a long preview", () => {
    const hiddenBelow = (block: Locator) =>
        block.evaluate((pre) => Math.round(pre.scrollHeight - pre.scrollTop - pre.clientHeight));

    /** Returns the preview's block, and a function that lets it grow to a number of lines. */
    async function openPreview(ui: Dashboard, site: Site) {
        const file = join(site.directory, "answer");
        const block = ui.card("Preview").getByRole("group");
        async function grow(lines: number) {
            writeFileSync(`${file}.new`, `${"line\n".repeat(lines)}end of ${lines}`);
            renameSync(`${file}.new`, file);
            await expect(block).toContainText(`end of ${lines}`);
        }
        writeFileSync(file, "");
        const [id] = site.push({ name: "chat", payload: { preview: file } });
        site.startWorker("default");
        await ui.open(`jobs/${id}`);
        await grow(50);
        return { block, grow };
    }

    test("follows its end", async ({ ui, site }) => {
        const { block, grow } = await openPreview(ui, site);
        await grow(100);
        expect(await hiddenBelow(block)).toBeLessThanOrEqual(1);
    });

    test("stays where the reader has scrolled to", async ({ ui, site }) => {
        const { block, grow } = await openPreview(ui, site);
        await block.evaluate((pre) => (pre.scrollTop = 100));
        await grow(100);
        await expect(block).toHaveJSProperty("scrollTop", 100);
    });
});

test("the link Jobs returns to the search that led to the job", async ({ ui, site }) => {
    site.push({ name: "pay", payload: { customer: 42 } }, { name: "pay" });
    await ui.open("jobs?arg=customer%3D42");
    await ui.main.getByRole("link", { name: "Open job" }).click();
    await ui.link("Jobs").click();
    await expect(ui.link("Remove customer=42")).toBeVisible();
});
