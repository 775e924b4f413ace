// What the lists say about jobs that wait, and how an operator hurries or postpones one.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "./support/dashboard";
import { copies } from "./support/site";

// Rule F7.
test("a row says what its job waits for", async ({ ui, site }) => {
    site.push(
        { name: "refund", payload: { signal: "approved" } },
        { name: "remind", payload: { sleep: 7200 } },
        { name: "ship", payload: { child: {}, child_queue: "printers" } },
        { name: "report", delay: 7200 },
    );
    site.startWorker("default");
    await site.expectQueue("default", { delayed: 4 });
    await ui.open("jobs?state=delayed");

    await expect(ui.row("refund")).toContainText(/Waiting for the signal approved, times out in/);
    await expect(ui.row("remind")).toContainText("Sleeping in cooldown, ends in");
    await expect(ui.row("ship").locator(".job-status")).toHaveText("Delayed Waiting for child jobs");
    await expect(ui.row("Due in")).toHaveText([/report/]);
    await ui.expectAccessible("jobs that wait");
    await ui.link("child jobs").click();
    await expect(ui.card("Members")).toContainText("print");
});

test("an operator finds the job that waits for approval, and approves it", async ({ ui, site }) => {
    const [id, other] = site.push(
        { name: "refund", payload: { signal: "approved" }, track: true },
        { name: "appeal", payload: { signal: "disapproved" } },
        { name: "report", delay: 7200 },
    );
    site.startWorker("default");
    await site.expectQueue("default", { delayed: 3 });
    await ui.open("jobs");
    await ui.link("approved").click();
    await expect(ui.jobRows()).toHaveText([/refund/]);
    await expect(ui.tab("Delayed 1")).toBeVisible();

    await ui.jobRows().locator(".badge").click();
    await ui.button("Send signal").click();
    await ui.confirm("Send signal");
    await site.expectState(id, "done");
    await site.expectState(other, "delayed");
});

// Rule F14.
test("the priority of a parent takes its child job past a backlog", async ({ ui, site }) => {
    const payload = { record: join(site.directory, "started") };
    site.push(...copies(100, { name: "print", queue: "printers", payload }));
    const [id] = site.push({ name: "ship", payload: { child: payload, child_queue: "printers" } });
    site.startWorker("default");
    await site.expectQueue("printers", { ready: 101 });

    await ui.open(`jobs/${id}`);
    await ui.button("Reschedule").click();
    await expect(ui.dialog.getByLabel("Delay")).toBeHidden();
    await ui.dialog.getByLabel("Priority").fill("9");
    await ui.confirm("Reschedule");
    await expect(ui.page.getByText("1 child job took the priority.")).toBeVisible();

    const jobs = JSON.parse(site.run(["jobs", "--queue=printers", "--limit=200", "--json"])).jobs;
    const child = jobs.find((job: { flow_id: string | null }) => job.flow_id);
    site.startWorker("printers");
    await site.expectQueue("printers", { backlog: 0, reserved: 0 });
    // Each of the worker's two processes may start first.
    expect(readFileSync(payload.record, "utf8").split("\n").slice(0, 2)).toContain(child.id);
});

test.describe("in another time zone", () => {
    test.use({ timezoneId: "Asia/Tokyo" });

    test("a job is postponed by a delay or to a local time", async ({ ui, site }) => {
        const [id] = site.push({ name: "send", priority: 3 });
        await ui.open(`jobs/${id}`);
        await ui.button("Reschedule").click();
        await ui.expectAccessible("the dialog to reschedule");
        await ui.dialog.getByLabel("Delay").fill("2h");
        await ui.confirm("Reschedule");
        await expect(ui.card("Timeline")).toContainText("Due in 2 h");

        await ui.button("Reschedule").click();
        const year = new Date().getFullYear() + 2;
        await ui.dialog.getByLabel("Time").fill(`${year}-01-01T09:00`);
        await ui.confirm("Reschedule");
        const available_at = expect.stringContaining(`${year}-01-01T00:00:00`);
        await site.expectJob(id, { state: "delayed", priority: 3, available_at });

        await ui.button("Reschedule").click();
        await ui.dialog.getByLabel("Delay").fill("0");
        await ui.confirm("Reschedule");
        await site.expectState(id, "ready");
    });
});

test("a refused time leaves the dialog open, and the job as it was", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", expires: 3600 });
    await ui.open(`jobs/${id}`);
    await ui.button("Reschedule").click();
    await ui.dialog.getByLabel("Priority").fill("9");
    await ui.dialog.getByLabel("Delay").fill("2h");
    await ui.button("Reschedule", ui.dialog).click();
    await expect(ui.dialog).toContainText("past its option expires");
    await site.expectJob(id, { state: "ready", priority: 0 });
});
