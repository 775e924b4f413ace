// A search of the job list: how current its rows and counts are, and what may be typed.
import { expect, test } from "./support/dashboard";
import { copies, type Site } from "./support/site";

const pay = (payload: object = {}, options: object = {}) => ({
    name: "pay",
    payload: { customer: 42, ...payload },
    ...options,
});
const SEARCH = "jobs?arg=customer%3D42";

/** Waits for the job's summary. Until then, `show` fails, because the job is no longer stored. */
const expectSummary = (site: Site, id: string) =>
    expect(() => site.expectState(id, "done")).toPass();

// Rule X2.
test("a search is loaded again two seconds after an action", async ({ ui, site, page }) => {
    const [id] = site.push(pay({ fail: "declined", unless: site.repairFile }));
    site.startWorker("default");
    await site.expectState(id, "dead");
    await site.stopProcesses();
    site.repair();
    await page.clock.install();
    await ui.open(SEARCH);
    await ui.button("Retry all").click();
    await expect(ui.button("Retry 1 job", ui.dialog)).toBeEnabled();

    await page.clock.pauseAt(Date.now() + 60_000);
    await ui.confirm("Retry 1 job");
    await expect(ui.tab("Ready 1")).toBeVisible();
    await expect(ui.row("pay")).toContainText("Ready");
    site.startWorker("default");
    await expectSummary(site, id);
    await page.clock.runFor(2000);
    await expect(ui.row("pay")).toContainText("Done");
    await expect(ui.tab("Done 1")).toBeVisible();
});

// Rule X2.
test("a change of tab counts a search's jobs again", async ({ ui, site }) => {
    const [done, dead] = site.push(pay(), pay({ fail: "declined" }));
    await ui.open(SEARCH);
    await expect(ui.tab("Waiting 2")).toBeVisible();
    site.startWorker("default");
    await expectSummary(site, done);
    await site.expectState(dead, "dead");

    await ui.tab("Waiting").click();
    for (const tab of ["Waiting 0", "Done 1", "Dead 1"]) await expect(ui.tab(tab)).toBeVisible();
    await ui.tab("All").click();
    await expect(ui.button("Retry all")).toBeVisible();
});

// Rule X2.
test("a search says when it was made, and can be refreshed", async ({ ui, site }) => {
    site.push(pay());
    await ui.open(SEARCH);
    await expect(ui.tab("All 1")).toBeVisible();
    const asOf = async () =>
        Date.parse((await ui.main.getByText("As of").locator("time").getAttribute("datetime"))!);
    const first = await asOf();

    site.push(pay());
    await ui.button("Refresh").click();
    await expect(ui.jobRows()).toHaveCount(2);
    await expect(ui.tab("All 2")).toBeVisible();
    expect(await asOf()).toBeGreaterThan(first);
});

test("a search does not claim that a job still runs after it has ended", async ({ ui, site }) => {
    const [id] = site.push(pay({ hold: "halfway" }));
    site.startWorker("default");
    await site.expectState(id, "reserved");
    await ui.open(SEARCH);
    await expect(ui.row("pay")).toContainText(/Running For \d+ s/);
    site.run(["cancel", id]);
    await expect(ui.row("pay")).toContainText(/Running When searched, \d+ s ago/);
});

// Rule P6.
test("a search by argument says that it can miss done jobs", async ({ ui, site }) => {
    const to = Array.from({ length: 150 }, (_, index) => `v${index}@example.com`);
    const [id] = site.push(pay({ to }));
    site.startWorker("default");
    await expectSummary(site, id);
    await ui.open("jobs?arg=to%3Dv100@example.com");
    await expect(ui.main).toContainText(/This search can miss done jobs.*lists end after 32/);
});

test("each page of a search says how many jobs match", async ({ ui, site }) => {
    site.push(...copies(60, pay()));
    await ui.open(SEARCH);
    await ui.expectLoaded("Showing 50 of 60 matches.");
    await ui.link("Next page").click();
    await ui.expectLoaded("Showing 10 of 60 matches.");
});

test("a reason selects the tab Dead, which counts the jobs that it lists", async ({ ui, site }) => {
    site.push(pay({ fail: "declined" }), pay({}, { expires: 0.001 }), pay());
    site.startWorker("default");
    await site.expectQueue("default", { dead: 2 });
    for (const list of ["jobs?reason=expired", `${SEARCH}&reason=expired`]) {
        await ui.open(list);
        await expect(ui.jobRows()).toHaveCount(1);
        await expect(ui.tab("Dead 1")).toHaveAttribute("aria-current");
    }
});

test("a typed state replaces the reason of a cancelled group", async ({ ui, site }) => {
    const [cancelled] = site.push(pay(), pay());
    site.run(["cancel", cancelled]);
    await ui.open("jobs?state=dead&reason=cancelled&name=pay");
    await expect(ui.jobRows()).toContainText(["Cancelled"]);
    await ui.search("state:ready");
    await expect(ui.jobRows()).toContainText(["Ready"]);
});

test("a typed reason replaces the state", async ({ ui, site }) => {
    site.push(pay({ fail: "declined" }));
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("jobs?state=done");
    await ui.search("reason:attempts_exhausted");
    await expect(ui.jobRows()).toContainText(["declined"]);
});

test("an argument may have spaces and any kind of quotes", async ({ ui, site }) => {
    site.push(pay({ to: "Ada King" }), pay({ customer: 7 }));
    for (const text of [
        "customer = 42",
        "customer='42'",
        "to= 'Ada King' name:pay",
        "to=“Ada King”",
    ]) {
        await ui.open("jobs");
        await expect(ui.jobRows()).toHaveCount(2);
        await ui.search(text);
        await expect(ui.jobRows(), text).toContainText(["customer=42"]);
        await expect(ui.jobRows(), text).toHaveCount(1);
    }
});

test("a search without matches suggests the term that it resembles", async ({ ui, site }) => {
    site.push(pay());
    for (const [typed, meant] of [
        ["customer:42", "customer=42"],
        ["Customer=42", "customer=42"],
        ["customer==42", "customer=42"],
        ["Queue: default", "queue:default"],
    ]) {
        await ui.open("jobs");
        await expect(ui.jobRows()).toHaveCount(1);
        await ui.search(typed);
        await ui.expectLoaded(`Did you mean ${meant}?`);
        await ui.expectAccessible("a suggestion");
        await ui.link(meant).click();
        await expect(ui.link(`Remove ${meant}`)).toBeVisible();
        await expect(ui.jobRows()).toHaveCount(1);
    }
});

test("a phone shows every button of a search", async ({ ui, site, page }) => {
    site.push(pay({ fail: "declined" }), pay({}, { delay: 3600 }));
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await page.setViewportSize({ width: 375, height: 667 });
    await ui.open(SEARCH);
    for (const name of ["Retry all", "Move all", "Cancel all", "Delete all", "Refresh"]) {
        await expect(ui.button(name)).toBeInViewport({ ratio: 1 });
    }
    await ui.expectNoSidewaysScrolling("a search on a phone");
});

test("a long name stays in its cell, and leaves its tags in view", async ({ ui, site }) => {
    const name = "SendOverdueInvoice".repeat(7);
    site.push({ name, tags: ["plan:enterprise"] });
    await ui.open("jobs");
    await expect(ui.link("plan:enterprise")).toBeInViewport({ ratio: 1 });
    await expect(ui.link(name)).toBeInViewport({ ratio: 1 });
});
