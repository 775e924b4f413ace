// A job's steps on the time axis, and what its page says and offers about undos.
import { rmSync, writeFileSync } from "node:fs";
import { expect, test, type Dashboard } from "./support/dashboard";
import { copies } from "./support/site";

const DAY_MS = 86_400_000;

const barOf = async (ui: Dashboard, title: string) =>
    (await ui.step(title).locator(".time-bar").boundingBox())!;

test("short steps remain visible next to a wait of a day", async ({ ui, site, page }) => {
    const [id] = site.push({ name: "order", payload: { order: "wait" } });
    site.startWorker("default");
    await site.expectState(id, "delayed");
    await page.route("**/steps?*", async (route) => {
        const json = await (await route.fetch()).json();
        const start = Date.now() - DAY_MS - 60_000;
        for (const [index, step] of json.steps.entries()) {
            step.started_at = new Date(start + index * 22);
            step.ended_at &&= new Date(start + index * 22 + 20);
        }
        await route.fulfill({ json });
    });
    await ui.open(`jobs/${id}`);
    await expect(ui.step("approved")).toContainText("Waiting1 d");
    await expect(ui.card("Steps")).toContainText("Hatched periods are shortened");

    for (const [colorScheme, width] of [
        ["light", 1360],
        ["dark", 375],
    ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 900 });
        await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
        let end = 0;
        for (const title of ["reserve", "charge", "approved"]) {
            const bar = await barOf(ui, title);
            expect(bar.width, title).toBeGreaterThan(50);
            expect(bar.x, title).toBeGreaterThan(end);
            end = bar.x + bar.width;
        }
        await ui.expectAccessible(`steps, ${colorScheme} theme`);
        await ui.expectNoSidewaysScrolling(`steps, ${width} pixels`);
    }
    await ui.step("charge").press("Enter");
    await expect(ui.main.getByText(/idempotency key [0-9a-f-]{36}/).nth(1)).toBeVisible();
    await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("the running step is shown after thousands of others", async ({ ui, site }) => {
    // With one try, the step would store its start. This way, only the worker can report it.
    const [id] = site.push({ name: "export", tries: 3, payload: { items: 2010 } });
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded("Running the step upload");
    await ui.link("Last page").click();
    await expect(ui.step("upload")).toContainText("Running");
    await ui.link("Previous page").click();
    await ui.expectLoaded("1,951–2,000 of 2,011");
});

// Rule S22.
test("a job's page shows its child's preview as it grows", async ({ ui, site }) => {
    const file = `${site.directory}/answer`;
    writeFileSync(file, "Once upon");
    const [id] = site.push({ name: "chat", payload: { child: { preview: file } } });
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Preview")).toContainText("Once upon");
    writeFileSync(file, "Once upon a time");
    await expect(ui.card("Preview")).toContainText("Once upon a time");
    await ui.expectAccessible("a preview");
    rmSync(file);
    await expect(ui.card("Preview")).toHaveCount(0);
});

test("a preview is hidden with the payloads", async ({ ui, site }) => {
    const file = `${site.directory}/answer`;
    writeFileSync(file, "swordfish");
    const [id] = site.push({ name: "chat", payload: { preview: file } });
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Preview")).toContainText("swordfish");
    await site.serve("--hide-payloads");
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded("Payloads are hidden");
    await expect(ui.main).not.toContainText("swordfish");
    rmSync(file);
});

test("a cancelled job is undone, and can only begin again", async ({ ui, site }) => {
    const [id] = site.push({ name: "order", payload: { order: "wait" } });
    site.startWorker("default");
    await site.expectState(id, "delayed");
    await site.stopProcesses();
    await ui.open(`jobs/${id}`);
    await ui.button("Cancel and undo").click();
    await expect(ui.dialog).toContainText("will undo charge, reserve");
    await ui.confirm("Undo job");
    await ui.expectLoaded("This job is being undone");
    await expect(ui.step("approved")).toContainText("Unfinished");

    site.startWorker("default");
    await ui.expectLoaded("This job was undone");
    await ui.step("charge").click();
    await expect(ui.main.getByRole("button", { name: /Retry/ })).toHaveCount(0);
    await ui.button("Begin again").click();
    await ui.confirm("Begin again");
    await ui.expectLoaded("Waiting for the signal approved");
    await expect(ui.step("Undo charge")).toHaveCount(0);
});

test("a dead job with pending undos can be undone, but not deleted", async ({ ui, site }) => {
    const [id] = site.push({ name: "order", payload: { order: "bug" } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    for (const list of ["dead", "jobs?state=dead"]) {
        await ui.open(list);
        await expect(ui.row("order")).toContainText("Undos pending");
    }
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded(
        "has not been undone. These steps may still be in effect: charge, reserve",
    );
    await expect(ui.button("Delete")).toBeHidden();
    await expect(ui.button("Edit and retry")).toBeHidden();
    await ui.button("Undo").click();
    await ui.confirm("Undo job");
    await ui.expectLoaded("This job was undone");
});

test("a failed undo stands out, and the undoing can be continued", async ({ ui, site }) => {
    const [id] = site.push({
        name: "order",
        payload: { order: "give up", unless: site.repairFile },
    });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await ui.open("dead");
    await ui.link("Undo failed").click();
    await expect(ui.row("order")).toContainText("Undo failed");
    await expect(ui.main.getByRole("button", { name: /Delete/ })).toHaveCount(0);

    await ui.open(`jobs/${id}`);
    await ui.expectLoaded("An undo failed. These steps may still be in effect: reserve.");
    await ui.step("charge").click();
    await expect(ui.main.getByRole("button", { name: /Retry/ })).toHaveCount(0);
    await ui.expectAccessible("a job whose undo failed");
    site.repair();
    await ui.button("Continue undoing").click();
    await ui.expectLoaded("This job was undone");
    await expect(ui.step("Undo reserve")).toContainText("Done");
});

// Rule F2.
test("a parent whose child job has failed does not seem beyond retrying", async ({ ui, site }) => {
    const child = { fail: "out of paper", unless: site.repairFile };
    const [id] = site.push({ name: "ship", payload: { child } });
    site.startWorker("default");
    await site.expectJob(id, { state: "dead", reason: "not_retryable" });

    await ui.open("jobs?state=dead");
    await expect(ui.row("ChildFailed")).toContainText("No automatic retry");
    await ui.open(`jobs/${id}`);
    await expect(ui.card("Timeline")).toContainText("No automatic retry");
    site.repair();
    await ui.button("Retry").click();
    await site.expectQueue("default", { backlog: 0, dead: 0 });
});

for (const [title, payload] of Object.entries({
    label: { child: {}, child_queue: "printers" },
    approved: { order: "wait" },
})) {
    test(`35 s in ${title} look longer than a step of 20 ms`, async ({ ui, site, page }) => {
        const [id] = site.push({ name: "ship", payload });
        site.startWorker("default");
        await site.expectState(id, "delayed");
        await page.route("**/steps?*", async (route) => {
            const json = await (await route.fetch()).json();
            const start = Date.now() - 35_000;
            for (const [index, step] of json.steps.entries()) {
                step.started_at = new Date(start + index * 20);
                step.ended_at &&= new Date(start + index * 20 + 20);
            }
            await route.fulfill({ json });
        });
        await ui.open(`jobs/${id}`);

        const isCall = title === "label";
        const short = await barOf(ui, isCall ? "prepare" : "charge");
        const long = await barOf(ui, title);
        // Child jobs are drawn to scale, and only the wait is shortened.
        expect(long.width / short.width).toBeGreaterThan(isCall ? 50 : 1.5);
        await expect(page.locator(".time-break").first()).toBeVisible({ visible: !isCall });
        await page.unrouteAll({ behavior: "ignoreErrors" });
    });
}

test("a single child job adds no row to Flows", async ({ ui, site }) => {
    site.flow("batch", { name: "resize" });
    site.push({ name: "pack", payload: { children: [{}, {}] } });
    site.push(...copies(60, { name: "ship", payload: { child: {} } }));
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 0, delayed: 0, reserved: 0 });
    await ui.open("flows");
    await expect(ui.main.locator("tbody tr")).toHaveText([/pack/, /resize/]);
    await expect(ui.link("Next page")).toBeHidden();
});

// Rule S12.
test("Retry now offers the parents of failed child jobs", async ({ ui, site }) => {
    const child = { fail: "out of paper", unless: site.repairFile };
    const parents = site.push(
        { name: "pack", payload: { children: [child, child] }, track: true },
        { name: "ship", payload: { child }, track: true },
    );
    site.push({ name: "print", payload: child });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 6 });
    site.repair();

    await ui.open("");
    await ui.button("Retry now", ui.card("Failing now").getByRole("row", { name: /^print/ })).click();
    await expect(ui.dialog).toContainText("For 3 such jobs, this retries 2 parent jobs.");
    await expect(ui.dialog).not.toContainText("skipped");
    await ui.confirm("Retry 1 job and 2 parent jobs");
    for (const id of parents) await site.expectState(id, "done");
    await site.expectQueue("default", { backlog: 0, dead: 0 });
});
