// Performs each action in the browser, and checks its effect in the store with the command line.
import type { Locator, Page } from "@playwright/test";
import { expect, test } from "./support/dashboard";
import { copies } from "./support/site";

/** The reply of a bulk action that has found nothing. */
const NO_JOBS = {
    affected: 0,
    requested: 0,
    not_due: 0,
    skipped: 0,
    undone: 0,
    ancestors_to_retry: [],
    complete: true,
};

test("the overview updates while a worker runs jobs", async ({ ui, site, page }) => {
    site.push(...copies(3, { name: "send" }), { name: "send", payload: { fail: "refused" } });
    const statistic = (label: string) => ui.main.getByRole("listitem").filter({ hasText: label });
    await ui.open("");
    await expect(statistic("Backlog")).toContainText("Backlog 4");
    site.startWorker("default");
    await expect(statistic("Jobs done")).toContainText("Jobs done 3");
    await expect(statistic("Failure rate")).toContainText("25%");

    await ui.link("24 hours").click();
    await page.reload();
    await expect(statistic("Jobs done")).toContainText("3 in 24 hours");
    await expect(ui.main.locator("canvas")).toHaveCount(5);
});

test("a group of dead jobs shows its trace and can be retried", async ({ ui, site }) => {
    const payload = { fail: "mail server is down", unless: site.repairFile };
    site.push(...copies(3, { name: "send", payload }), { name: "pay", payload: { fail: "no" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 4 });
    site.repair();

    await ui.open("");
    await ui.main.getByRole("link", { name: "Dead jobs" }).click();
    await expect(ui.heading()).toHaveText("Dead jobs");
    await ui.link("send").click();
    await expect(ui.main.getByRole("group", { name: "Stack trace" })).toContainText("call_service");
    await ui.button("Retry all").click();
    await ui.confirm("Retry 3 jobs");
    await ui.expectLoaded("No jobs match");
    await site.expectQueue("default", { dead: 1, backlog: 0 });
});

test("a bulk deletion spares jobs that its confirmation did not count", async ({ ui, site }) => {
    const job = { name: "send", payload: { fail: "refused" } };
    site.push(job, job, { name: "pay", payload: { fail: "declined" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 3 });

    await ui.open("dead");
    await ui.button("Delete", ui.row("declined")).click();
    await ui.confirm("Cancel");
    await ui.button("Delete", ui.row("refused")).click();
    await expect(ui.dialog).toContainText("Delete 2 jobs?");
    const [late] = site.push(job);
    await site.expectState(late, "dead");
    await ui.confirm("Delete 2 jobs");
    await site.expectQueue("default", { dead: 2 });
    await site.expectState(late, "dead");

    await expect(ui.main).toContainText("2 dead jobs in 2 groups");
    await ui.button("Delete all").click();
    await ui.confirm("Delete 2 jobs");
    await ui.expectLoaded("No dead jobs");
});

test("a bulk action shows its progress and can be stopped", async ({ ui, site, page }) => {
    site.push(...copies(4, { name: "send" }));
    await ui.open("jobs?state=ready");
    await ui.button("Cancel all").click();
    await expect(ui.dialog).toContainText("Cancel 4 jobs?");
    // The action cancels one job, and then never reaches the end.
    await page.route("**/api/bulk/cancel?*", (route) => {
        const affected = route.request().url().includes("after=") ? 0 : 1;
        return route.fulfill({ json: { ...NO_JOBS, affected, complete: false, next: "more" } });
    });
    await ui.button("Cancel 4 jobs", ui.dialog).click();
    await expect(ui.dialog.getByRole("progressbar")).toHaveAttribute("aria-valuenow", "25");
    await ui.confirm("Stop");
    await expect(page.getByRole("status")).toHaveText("Cancelled 1 job. Stopped before the end.");
});

test("a bulk action that skips jobs fails with the reason", async ({ ui, site, page }) => {
    site.push(...copies(4, { name: "send" }));
    await ui.open("jobs?state=ready");
    await ui.button("Cancel all").click();
    await expect(ui.dialog).toContainText("Cancel 4 jobs?");
    const json = { ...NO_JOBS, affected: 3, skipped: 1, other_skip_reason: "it is locked" };
    await page.route("**/api/bulk/cancel?*", (route) => route.fulfill({ json }));
    await ui.button("Cancel 4 jobs", ui.dialog).click();
    await expect(ui.dialog).toContainText("Cancelled 3 jobs. Skipped 1: it is locked.");
});

test("delayed jobs can be run now or deleted", async ({ ui, site }) => {
    const [run, deleted] = site.push(...copies(4, { name: "remind", delay: 3600 }));
    await ui.open(`jobs/${run}`);
    await ui.button("Run now").click();
    await site.expectQueue("default", { delayed: 3 });
    await ui.open(`jobs/${deleted}`);
    await ui.expectLoaded(deleted);
    await ui.button("Delete").click();
    await ui.confirm("Delete job");
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 2 });
    await ui.button("Run all now").click();
    await ui.confirm("Run 2 jobs");
    await site.expectQueue("default", { backlog: 0 });
});

test("all running jobs can be stopped", async ({ ui, site }) => {
    site.push(...copies(2, { name: "export", payload: { hang: true } }));
    site.startWorker("default");
    await site.expectQueue("default", { reserved: 2 });
    await ui.open("jobs?state=reserved");
    await ui.button("Stop all").click();
    await ui.confirm("Stop 2 jobs");
    await site.expectQueue("default", { cancelled: 2 });
});

test("a job shows its steps, takes a signal and can be retried fresh", async ({ ui, site }) => {
    const [id] = site.push({ name: "ship", track: true, payload: { steps: true } });
    const waiting = "Waiting for the signal approved, without a timeout.";
    site.startWorker("default");
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded(waiting);
    await expect(ui.card("Steps")).toContainText("9223372036854775807");
    await expect(ui.card("Steps")).toContainText("label.pdf");

    site.run(["signal", id, "<b>other</b>"]);
    await expect(ui.card("Steps")).toContainText("<b>other</b>Unused");
    await ui.expectAccessible("a job with steps");
    await ui.step("label").click();
    await ui.link("View child jobs").click();
    await expect(ui.main).toContainText("Batch created");
    await expect(ui.heading()).toHaveText("ship"); // rule S11
    await ui.open("jobs?signal=rejected");
    await ui.expectLoaded("No jobs match");
    await ui.search("signal:approved");
    await expect(ui.row("ship")).toContainText("Waiting for the signal approved");

    site.run(["cancel", id]);
    await ui.open(`jobs/${id}`);
    await ui.step("label").click();
    const children = () => ui.main.getByText("View child jobs").getAttribute("href");
    const firstChildren = await children();
    await ui.button("Retry from here").click();
    await ui.confirm("Retry");
    await expect.poll(children).not.toBe(firstChildren);
    await ui.expectLoaded(waiting);

    site.run(["cancel", id]);
    await ui.open(`jobs/${id}`);
    await ui.button("Retry fresh").click();
    await ui.confirm("Retry fresh");
    await expect(ui.card("Steps")).not.toContainText("Unused");
    await ui.expectLoaded(waiting);

    await ui.button("Send signal").click();
    await expect(ui.dialog.getByLabel("Name")).toHaveValue("approved");
    await ui.dialog.getByLabel("Value").fill("{by");
    await ui.button("Send signal", ui.dialog).click();
    await expect(ui.dialog).toContainText("must be JSON, with text in double quotes");
    await ui.dialog.getByLabel("Value").fill('{"by": "ada"}');
    await ui.confirm("Send signal");
    await expect(ui.card("Result")).toContainText('"by": "ada"');
});

test("a job can be retried, deleted and cancelled", async ({ ui, site }) => {
    const [failing, crashing, running, waiting] = site.push(
        { name: "send", track: true, payload: { fail: "no", unless: site.repairFile, result: 42 } },
        { name: "resize", payload: { crash: true } },
        { name: "convert", payload: { hold: "halfway" } },
        { name: "remind", delay: 3600 },
    );
    site.startWorker("default");
    await site.expectQueue("default", { dead: 2, reserved: 1 });
    site.repair();

    await ui.open(`jobs/${failing}`);
    await expect(ui.card("Timeline")).toContainText("ConnectionError: no");
    await ui.button("Retry").click();
    await expect(ui.card("Result")).toContainText("42");

    await ui.open(`jobs/${crashing}`);
    await expect(ui.card("Timeline")).toContainText("Crashed");
    await ui.button("Delete").click();
    await ui.confirm("Delete job");
    await site.expectQueue("default", { dead: 0 });

    await ui.open(`jobs/${waiting}`);
    await expect(ui.heading()).toHaveText("remind");
    await ui.button("Cancel job").click();
    await ui.confirm("Cancel job");
    await site.expectQueue("default", { delayed: 0, reserved: 1 });

    await ui.open("workers");
    await expect(ui.row("convert")).toContainText("MiB");
    await ui.link("convert").click();
    await expect(ui.main).toContainText(running);
    await expect(ui.card("Progress")).toContainText("40% · halfway");
    await ui.button("Cancel job").click();
    await ui.confirm("Cancel job");
    await site.expectQueue("default", { reserved: 0 });
});

test("cancelled jobs are listed and retried apart from failures", async ({ ui, site }) => {
    const [id] = site.push(
        { name: "remind", delay: 3600 },
        { name: "send", payload: { fail: "no", unless: site.repairFile } },
    );
    site.run(["cancel", id]);
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1, cancelled: 1 });
    site.repair();

    for (const list of ["jobs", "jobs?search=remind", "jobs?state=cancelled"]) {
        await ui.open(list);
        await expect(ui.row("remind").locator(".badge")).toHaveText("Cancelled");
    }
    await ui.open("dead");
    await ui.button("Retry all").click();
    await ui.confirm("Retry 1 job");
    await site.expectQueue("default", { dead: 0, cancelled: 1 });

    await ui.link("Cancelled").click();
    await ui.link("remind").click();
    await expect(ui.link(`Open job ${id.slice(-8)}`)).toBeVisible();
    await ui.button("Delete all").click();
    await ui.confirm("Delete 1 job");
    await site.expectQueue("default", { cancelled: 0 });
});

test("jobs can be filtered, searched and paged through", async ({ ui, site, page }) => {
    site.push(...copies(60, { name: "index" }));
    const [id] = site.push(
        { name: "remind", queue: "mail", delay: 3600, payload: { to: "ada@example.com" } },
        { name: "sync", queue: "mail", group: "shop:42" },
    );
    const names = ui.table().getByRole("link", { name: /^(index|remind|sync)$/ });

    await ui.open("jobs?queue=default&state=ready");
    await expect(names).toHaveCount(50);
    await ui.link("Next page").click();
    await expect(names).toHaveCount(10);

    await ui.open("jobs");
    await ui.tab("Delayed").click();
    await expect(names).toHaveText(["remind"]);

    await ui.open("jobs?queue=mail");
    await expect(names).toHaveCount(2);
    for (const [search, name] of [
        ["ada@example.com", "remind"],
        ["shop:42", "sync"],
        [id, "remind"],
        ["sync", "sync"],
    ]) {
        await ui.main.getByLabel("Search jobs").fill(search);
        await ui.button("Search").click();
        await expect(names).toHaveText([name]);
    }
    await page.reload();
    await expect(ui.main).toContainText("Searched 2 jobs and found 1.");
    await page.goBack();
    await expect(ui.link(`Remove text:${id}`)).toBeVisible();
});

test("a long search shows what it has found, and can be continued", async ({ ui, site, page }) => {
    site.push(...copies(3, { name: "needle" }));
    // Each request finds one job, and the second waits for the test.
    let release = () => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    await page.route("**/api/jobs?*", async (route) => {
        const url = route.request().url();
        if (url.includes("after=")) await released;
        await route.continue({ url: url.replace(/limit=\d+/, "limit=1") });
    });

    await ui.open("jobs?search=needle");
    await expect(ui.main).toContainText(/Searching….*Searched 1 job and found 1\./);
    await page.evaluate(() => {
        const now = performance.now.bind(performance);
        performance.now = () => now() + 60_000;
    });
    release();
    await expect(ui.main).toContainText(/Partial results\..*Searched 2 jobs and found 2\./);
    await ui.expectAccessible("a partial search");
    await ui.link("Continue search").click();
    await expect(ui.link("First page")).toBeVisible();
    await expect(ui.jobRows()).toHaveCount(1);
});

test("every failed attempt shows its stack trace", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", tries: 3, payload: { fail: "refused" } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await ui.open(`jobs/${id}`);
    const traces = ui.main.getByRole("group", { name: "Stack trace" });
    await expect(traces).toHaveText(Array(3).fill(/call_service/));
});

test("a release is not numbered as an attempt", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", tries: 2, payload: { release: true, fail: "refused" } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await ui.open(`jobs/${id}`);
    const titles = ui.main.getByRole("list", { name: "Attempts" }).getByRole("heading");
    await expect(titles).toHaveText(["Dead", "Attempt 2", "Attempt 1", "Run", "Enqueued"]);
});

test("a queue can be paused, resumed, limited and cleared", async ({ ui, site }) => {
    site.push(...copies(3, { name: "send", queue: "mail" }), { name: "index" });
    await ui.open("queues");
    await ui.button("Pause", ui.row("mail")).click();
    await ui.dialog.getByLabel("Note").fill("the relay is down");
    await ui.confirm("Pause");
    await expect(ui.row("mail")).toContainText(/Set by .*127.0.0.1.*: the relay is down/);
    await site.expectQueue("mail", { paused: true });
    await ui.main.getByLabel("Search queues").fill("mai");
    await ui.button("Search").click();
    await expect(ui.main).toContainText("1 queue");
    await ui.link("mail").click();
    await expect(ui.heading()).toHaveText("mail");
    await ui.button("Resume").click();
    await site.expectQueue("mail", { paused: false });

    await ui.button("Set capacity").click();
    await ui.dialog.getByLabel("Capacity").fill("500");
    await ui.confirm("Save capacity");
    await site.expectQueue("mail", { capacity: 500 });

    await ui.button("Add limit").click();
    await ui.dialog.getByLabel("Group").fill("*shop");
    await ui.dialog.getByLabel("Rate").fill("10");
    await ui.dialog.getByLabel("Period").fill("60");
    await ui.button("Save limit", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText("*shop");
    await ui.dialog.getByLabel("Group").fill("shop:*");
    await ui.dialog.getByLabel("Note").fill("their quota");
    await ui.confirm("Save limit");
    await expect(ui.row("shop:*")).toContainText(/Set by .*: their quota/);
    await site.expectOnly("limits", { queue: "mail", group: "shop:*", rate: 10, per: 60 });
    await ui.button("Remove", ui.row("shop:*")).click();
    await ui.confirm("Remove limit");
    await ui.expectLoaded("No limits");

    await ui.button("Clear").click();
    await ui.confirm("Delete 3 jobs");
    await site.expectQueue("mail", { backlog: 0 });
    await site.expectQueue("default", { backlog: 1 });
});

test("a schedule can be paused, resumed and run", async ({ ui, site }) => {
    site.run(["schedule", "leap-day", "report", "--cron=0 3 29 2 *"]);
    await ui.open("schedules");
    await expect(ui.main.getByRole("columnheader", { name: "Skipped runs" })).toBeVisible();
    await ui.row("leap-day").locator("summary").click();
    await expect(ui.main.getByRole("list", { name: "Next runs" })).toContainText("Feb 29");
    await ui.button("Pause").click();
    await site.expectOnly("schedules", { paused: true });
    await ui.button("Resume").click();
    await site.expectOnly("schedules", { paused: false });
    await ui.button("Run now").click();
    await ui.confirm("Push job");
    await site.expectQueue("default", { ready: 1 });
});

test("a schedule is overdue until a worker serves its queue", async ({ ui, site }) => {
    site.run(["schedule", "often", "report", "--every=1", "--queue=reports"]);
    await ui.open("schedules");
    await expect(ui.row("often")).toContainText("OverdueNeeds a worker on the queue reports");
    site.startWorker("reports");
    await expect(ui.row("often")).toContainText("Active");
});

test("a flow is drawn, and can be retried or cancelled", async ({ ui, site }) => {
    const failed = site.flow(
        "graph",
        { key: "eu", name: "fetch" },
        { key: "us", name: "fetch", payload: { fail: "refused", unless: site.repairFile } },
        { key: "__proto__", name: "merge", after: ["eu", "us"] },
    );
    const waiting = site.flow("batch", ...copies(2, { name: "resize", queue: "unserved" }));
    site.startWorker("default");
    await site.expectState(failed, "failed");
    site.repair();

    await ui.open("flows");
    await ui.link("fetch").click();
    await expect(ui.main).toContainText("Progress 33.3%");
    const graph = ui.main.getByRole("group", { name: "Flow graph" });
    await expect(graph.locator(".edge")).toHaveCount(2);
    await ui.link("fetch Dead · us", graph).click();
    await expect(ui.card("Timeline")).toContainText("refused");
    await ui.link("View flow").click();
    await ui.button("Retry dead jobs").click();
    await ui.confirm("Retry 1 job");
    await site.expectState(failed, "done");

    await ui.open(`flows/${waiting}`);
    await ui.button("Cancel flow").click();
    await ui.confirm("Cancel flow");
    await site.expectState(waiting, "cancelled");
});

test("a kept job runs again as a new job that links to it", async ({ ui, site }) => {
    const [kept, summarized] = site.push(
        { name: "render", track: true, payload: { result: "first" } },
        { name: "index" },
    );
    site.startWorker("default");
    await site.expectQueue("default", { backlog: 0 });

    await ui.open(`jobs/${kept}`);
    await ui.button("Run again").click();
    await ui.dialog.getByLabel("Arguments").fill('{"result": "second"}');
    await ui.confirm("Push new job");
    await expect(ui.card("Result")).toContainText("second");
    await ui.link("View earlier job").click();
    await expect(ui.card("Result")).toContainText("first");

    await ui.open(`jobs/${summarized}`);
    await expect(ui.heading()).toHaveText("index");
    await expect(ui.button("Delete")).toBeVisible();
    await expect(ui.button("Run again")).toBeHidden();
});

test("a dead job is retried with edited arguments", async ({ ui, site }) => {
    const payload = { fail: "no such file", unless: "/missing", result: 7 };
    const [id] = site.push({ name: "import", track: true, payload });
    site.startWorker("default");
    await site.expectState(id, "dead");

    await ui.open(`jobs/${id}`);
    await ui.button("Edit and retry").click();
    const field = ui.dialog.getByLabel("Arguments");
    const json = await field.inputValue();
    await field.fill("{unless");
    await ui.button("Retry", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText("JSON");
    await ui.expectAccessible("editing arguments");
    await field.fill(json.replace("/missing", "/"));
    await ui.confirm("Retry");
    await site.expectJob(id, { state: "done", result: 7 });
    await expect(ui.card("Timeline")).toContainText(/Attempt 2.*Edited.*unless.*Attempt 1/s);
});

test("one job is moved, but not a member of a flow", async ({ ui, site }) => {
    const [id] = site.push({ name: "remind", delay: 3600 });
    await ui.open(`jobs/${id}`);
    await ui.button("Move").click();
    await ui.dialog.getByLabel("To queue").fill("slow");
    await expect(ui.dialog).toContainText("No worker is known to serve it.");
    await ui.confirm("Move 1 job");
    await site.expectJob(id, { state: "delayed", queue: "slow" });

    site.flow("batch", { name: "resize" });
    site.push({ name: "resize" });
    await ui.open("jobs?name=resize");
    await ui.button("Move all").click();
    await ui.dialog.getByLabel("To queue").fill("slow");
    await expect(ui.dialog).toContainText(/1 matching job will be skipped: .*flow/);
    await expect(ui.button("Move 1 job", ui.dialog)).toBeEnabled();
});

test("a worker shows its failures, and can be paused and shut down", async ({ ui, site }) => {
    site.push({ name: "send", payload: { fail: "refused" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("workers");
    await ui.link("Failures").click();
    await expect(ui.jobRows()).toContainText(["refused"]);

    await ui.section("Workers").click();
    await expect(ui.heading()).toHaveText("Workers");
    await ui.button("Pause worker").click();
    await ui.confirm("Pause");
    await site.expectOnly("workers", { state: "paused" });
    await ui.button("Resume worker", ui.row("Paused")).click();
    await site.expectOnly("workers", { state: "running" });

    await ui.button("Shut down").click();
    await ui.confirm("Shut down");
    await ui.expectLoaded("No workers are running");
});

test("doctor runs again on request", async ({ ui, site }) => {
    await ui.open("doctor");
    await ui.expectLoaded("is reachable");
    site.startWorker("default");
    await site.expectOnly("workers", { processes: 2 });
    await ui.button("Run again").click();
    await expect(ui.main).toContainText("1 live");
});

async function tabTo(page: Page, target: Locator) {
    await target.waitFor();
    for (let presses = 0; presses < 40; presses++) {
        if (await target.evaluate((element) => element === document.activeElement)) break;
        await page.keyboard.press("Tab");
    }
    await expect(target).toBeFocused();
    await expect(target).not.toHaveCSS("outline-style", "none");
}

test("dead jobs can be deleted with the keyboard alone", async ({ ui, site, page }) => {
    site.push({ name: "send", payload: { fail: "refused" } });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("");

    await tabTo(page, ui.section("Dead jobs"));
    await page.keyboard.press("Enter");
    await expect(ui.main).toBeFocused();
    await tabTo(page, ui.button("Delete all"));
    await page.keyboard.press("Enter");
    await expect(ui.button("Cancel", ui.dialog)).toBeFocused();
    await page.keyboard.press("Escape");
    await expect(page.locator("dialog")).toHaveCount(0);
    await expect(ui.button("Delete all")).toBeFocused();

    await page.keyboard.press("Space");
    await tabTo(page, ui.button("Delete 1 job", ui.dialog));
    await page.keyboard.press("Enter");
    await site.expectQueue("default", { dead: 0 });
});
