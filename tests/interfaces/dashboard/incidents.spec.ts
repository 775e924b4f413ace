// Resolves ordinary incidents from the overview, each in at most four clicks.
import { hostname } from "node:os";
import { expect, test } from "./support/dashboard";
import { copies } from "./support/site";

test("a hanging job is stopped", async ({ ui, site }) => {
    site.push({ name: "export", payload: { hang: true, log: "reading row 17" } });
    site.startWorker("default");
    await ui.open("");

    await ui.link("export", ui.card("Longest running jobs")).click();
    await expect(ui.main.getByRole("group", { name: "Log" })).toContainText("reading row 17");
    await ui.button("Stop now").click();
    await ui.confirm("Stop job");
    await site.expectQueue("default", { reserved: 0, cancelled: 1 });
});

test("the job that uses the most memory is found and paused", async ({ ui, site }) => {
    site.push({ name: "index" }, { name: "resize", payload: { allocate: 100 } });
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 0 });
    await ui.open("");

    await ui.link("Most memory").click();
    const first = ui.main.getByRole("row").nth(1);
    await expect(first).toContainText(/resize.*1\d\d(\.\d)? MiB/);
    await ui.button("Pause", first).click();
    await ui.confirm("Pause");
    await expect(ui.warnings()).toContainText("name resize");
});

test("a job type is paused during an outage, then resumed and retried", async ({ ui, site }) => {
    const order = { name: "order", payload: { fail: "HTTP 503", unless: site.repairFile } };
    site.push(order, order, { name: "pay", payload: { fail: "declined" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 3 });
    await site.stopProcesses();
    await ui.open("");

    await ui.button("Pause", ui.row("order")).click();
    await ui.dialog.getByLabel("Duration").fill("30m");
    await ui.confirm("Pause");
    await expect(ui.warnings()).toContainText(/Resumes in \d\d min/);
    await ui.expectAccessible("a pause");
    site.push(order);
    site.startWorker("default");
    await site.expectQueue("default", { blocked: 1 });

    site.repair();
    await ui.open("");
    await ui.button("Resume and retry").click();
    await ui.confirm("Resume and retry 2 jobs");
    await site.expectQueue("default", { backlog: 0, dead: 1 });
    await expect(ui.warnings()).toBeHidden();
});

test("resuming and retrying leaves the jobs that died long ago", async ({ ui, site }) => {
    const [old, recent] = site.push(...copies(2, { name: "crm.sync", tries: 1 }));
    site.run(["work", "--exec=false", "--stop-when-empty"]);
    site.sql(`UPDATE jobqueue_job SET died_at = died_at - 2 * 86400000 WHERE id = '${old}'`);
    site.run(["pause", "default", "--name=crm.sync"]);
    await ui.open("");

    await ui.button("Resume and retry").click();
    await ui.confirm("Resume and retry 1 job");
    await site.expectJob(recent, { reason: null });
    await site.expectState(old, "dead");
});

for (const kind of ["group", "tag"]) {
    test.describe(`a flood with one ${kind}`, () => {
        test.beforeEach(async ({ ui, site }) => {
            const job = (shop: string) => ({
                name: "sync",
                ...(kind === "tag" ? { tags: [shop] } : { group: shop }),
            });
            site.push(job("shop:42"), ...copies(30, job("shop:4")));
            await ui.open("");
            await ui.link("shop:4", ui.card("Waiting in default")).click();
        });

        test("is paused", async ({ ui, site }) => {
            await ui.button(`Pause ${kind}`).click();
            await ui.confirm("Pause");
            site.startWorker("default");
            await site.expectQueue("default", { backlog: 30, blocked: 30 });
            await ui.button("Resume").click();
            await site.expectQueue("default", { backlog: 0 });
        });

        test("is limited", async ({ ui, site }) => {
            await ui.button(`Limit ${kind}`).click();
            await ui.dialog.getByLabel("Concurrency").fill("1");
            await ui.confirm("Save limit");
            await site.expectOnly("limits", { [kind]: "shop:4", concurrency: 1 });
        });

        test("is cancelled", async ({ ui, site }) => {
            await ui.button("Cancel all").click();
            await expect(ui.dialog).toContainText("failure hooks");
            await ui.confirm("Cancel 30 jobs");
            await site.expectQueue("default", { cancelled: 30 });
        });
    });
}

test("the failures of a bad release are retried", async ({ ui, site }) => {
    const broken = { name: "send", payload: { fail: "no such column", unless: site.repairFile } };
    site.push(...copies(3, broken), { name: "send", payload: { fail: "bad address" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 4 });
    site.repair();
    await ui.open("");

    await ui.section("Dead jobs").click();
    await expect(ui.heading()).toHaveText("Dead jobs");
    await ui.button("Retry", ui.row("no such column")).click();
    await ui.confirm("Retry 3 jobs");
    await site.expectQueue("default", { dead: 1, backlog: 0 });
});

test("a customer's job is found and explains itself", async ({ ui, site }) => {
    const payload = { to: "ada@example.com", log: "trying the second server", fail: "refused" };
    site.push({ name: "send", payload }, { name: "send" });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("");

    await ui.search(payload.to);
    await ui.jobRows().getByText("Error: refused").click();
    await expect(ui.card("Error")).toContainText("call_service");
    await expect(ui.card("Timeline")).toContainText(/CPU.*peak memory.*trying the second server/s);
});

test("one person's jobs are deleted in all states", async ({ ui, site }) => {
    const job = { name: "send", tags: ["user:4"] };
    const [cancelled] = site.push(
        ...copies(2, { ...job, delay: 3600 }),
        job,
        { ...job, track: true },
        { ...job, payload: { fail: "refused" } },
        { ...job, queue: "unserved" },
        { ...job, queue: "unserved", tags: ["user:42"] },
    );
    site.run(["cancel", cancelled]);
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1, backlog: 1 });
    await site.stopProcesses();
    await ui.open("");

    await ui.search("tag:user:4");
    await ui.button("Delete all").click();
    await ui.confirm("Delete 6 jobs");
    await ui.expectLoaded("No jobs match");
    await site.expectQueue("unserved", { backlog: 1 });
});

test("a customer without a tag is found by an argument and paused", async ({ ui, site }) => {
    site.push(...[42, 42, 421].map((customer) => ({ name: "sync", payload: { customer } })));
    await ui.open("jobs");

    await ui.main.getByRole("link", { name: "customer=42", exact: true }).first().click();
    await expect(ui.main).toContainText("found 2");
    await ui.expectAccessible("jobs with arguments");
    await ui.button("Pause argument").click();
    await ui.confirm("Pause");
    await expect(ui.warnings()).toContainText("arg customer=42");
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 2, blocked: 2 });
});

test("a bad release is named while its jobs are still retrying", async ({ ui, site }) => {
    const job = { name: "send", payload: { fail: "no such column", unless: site.repairFile } };
    site.push(...copies(3, { ...job, tries: 5, backoff: 3600 }), job, { ...job, delay: 3600 });
    site.startWorker("default");
    await site.expectQueue("default", { delayed: 4, dead: 1 });
    site.repair();
    await ui.open("");

    await expect(ui.card("Failing now")).toContainText(/send.*no such column.*4 of 4/);
    await ui.button("Retry now").click();
    await ui.confirm("Retry 4 jobs");
    await site.expectQueue("default", { backlog: 1, dead: 0 });

    await ui.link("Charts of send").click();
    await expect(ui.main.getByRole("img", { name: /^Attempts.*value is [1-4]/ })).toBeVisible();
});

test("a flood of untagged jobs is moved out of the way", async ({ ui, site }) => {
    const job = (customer: number) => ({ name: "sync", payload: { customer } });
    site.push(job(42), ...copies(30, job(4)));
    await ui.open("");

    await ui.link("customer=4", ui.card("Waiting in default")).click();
    await ui.button("Move all").click();
    await ui.dialog.getByLabel("To queue").fill("slow");
    await ui.confirm("Move 30 jobs");
    await site.expectQueue("default", { backlog: 1 });
    await site.expectQueue("slow", { backlog: 30 });
});

test("the jobs of a misspelt queue are moved", async ({ ui, site }) => {
    site.push(...copies(2, { name: "send", queue: "emials" }), { name: "send", queue: "emails" });
    site.startWorker("emails");
    await ui.open("");
    await expect(ui.row("emails")).toContainText("Active");
    await expect(ui.row("emials")).toContainText("No worker");

    await ui.link("emials", ui.card("Queues")).click();
    await ui.button("Move jobs").click();
    await ui.dialog.getByLabel("To queue").fill("emails");
    await ui.confirm("Move 2 jobs");
    await ui.open("jobs?state=done&queue=emails");
    await expect(ui.jobRows()).toHaveCount(3);
});

test("a queue that dead jobs have filled is shown as full", async ({ ui, site, page }) => {
    site.push(...copies(2, { name: "pdf", payload: { fail: "broken" } }));
    site.startWorker("default");
    await site.expectQueue("default", { dead: 2 });
    await ui.open("queues/default");

    await ui.button("Set capacity").click();
    await ui.dialog.getByLabel("Capacity").fill("2");
    await ui.confirm("Save capacity");
    await expect(page.getByText("Full", { exact: true })).toBeVisible();
});

test("a bad host is paused, and its failures are retried", async ({ ui, site }) => {
    site.push(
        ...copies(2, { name: "pdf", payload: { fail: "disk full", unless: site.repairFile } }),
    );
    site.startWorker("default");
    await site.expectQueue("default", { dead: 2 });
    await ui.open("");

    await ui.link(hostname(), ui.card("Failing now")).click();
    await ui.button("Pause host and retry").click();
    await ui.dialog.getByLabel("Note").fill("needs a new disk");
    await ui.confirm("Pause host and retry 2 jobs");
    await expect(ui.warnings()).toContainText("needs a new disk");
    await site.expectOnly("workers", { state: "paused" });
    await site.expectQueue("default", { ready: 2, dead: 0 });

    site.repair();
    await ui.button("Resume host").click();
    await site.expectQueue("default", { backlog: 0, dead: 0 });
});

test("large payloads are found and deleted", async ({ ui, site }) => {
    const large = { name: "newsletter", payload: { html: "x".repeat(200_000), customer: 7 } };
    site.push(large, large, { name: "newsletter" });
    await ui.open("");

    await ui.link("Large payloads").click();
    await expect(ui.jobRows()).toContainText(Array(2).fill(/customer=7.*200 kB/));
    await ui.button("Delete all").click();
    await ui.confirm("Delete 2 jobs");
    await site.expectQueue("default", { backlog: 1 });
});

test("a customer's job is still found after thousands of others", async ({ ui, site }) => {
    site.push({ name: "invoice", payload: { customer: 42 } }, ...copies(3000, { name: "index" }));
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 0 });
    await site.stopProcesses();
    await ui.open("");

    await ui.search("customer=42");
    await expect(ui.main).toContainText(/history of done jobs reaches back to .* UTC/);
    await ui.jobRows().getByText("Done").click();
    await expect(ui.heading()).toHaveText("invoice");
    await expect(ui.card("Timeline")).toContainText(hostname());
});
