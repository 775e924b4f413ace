// Resolves ordinary incidents from the overview, each in at most three clicks.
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
    await expect(ui.main.getByLabel("Pauses")).toContainText("job resize");
});

test("a job type is paused during an outage, then resumed and retried", async ({ ui, site }) => {
    const order = { name: "order", payload: { fail: "HTTP 503", unless: site.repairFile } };
    site.push(order, order, { name: "pay", payload: { fail: "declined" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 3 });
    await site.stopProcesses();
    await ui.open("");

    await ui.link("Most failed").click();
    await ui.button("Pause", ui.row("order")).click();
    await ui.dialog.getByLabel("Minutes").fill("30");
    await ui.confirm("Pause");
    await expect(ui.main.getByLabel("Pauses")).toContainText(/Resumes in \d\d min/);
    await ui.expectAccessible("a pause");
    site.push(order);
    site.startWorker("default");
    await site.expectQueue("default", { blocked: 1 });

    site.repair();
    await ui.open("");
    await ui.button("Resume and retry").click();
    await ui.confirm("Retry 2 jobs");
    await site.expectQueue("default", { backlog: 0, dead: 1 });
    await expect(ui.main.getByLabel("Pauses")).toBeHidden();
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
    await ui.button("Retry", ui.row("no such column")).click();
    await ui.confirm("Retry 3 jobs");
    await site.expectQueue("default", { dead: 1, backlog: 0 });
});

test("a customer's job is found and explains itself", async ({ ui, site, page }) => {
    const payload = { to: "ada@example.com", log: "trying the second server", fail: "refused" };
    site.push({ name: "send", payload }, { name: "send" });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("");

    await ui.main.getByLabel("Search jobs").fill(payload.to);
    await page.keyboard.press("Enter");
    await ui.link("send", ui.row("refused")).click();
    await expect(ui.card("Error")).toContainText("call_service");
    await expect(ui.card("Timeline")).toContainText(/CPU.*peak memory.*trying the second server/s);
});

test("one person's jobs are erased in all states", async ({ ui, site, page }) => {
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

    await ui.main.getByLabel("Tag").fill("user:4");
    await page.keyboard.press("Enter");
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
    await expect(ui.main.getByLabel("Pauses")).toContainText("arg customer=42");
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 2, blocked: 2 });
});
