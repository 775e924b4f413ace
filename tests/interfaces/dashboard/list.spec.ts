// The job list: its rows, tabs, search box and selection, also on a phone and from the keyboard.
import { hostname } from "node:os";
import { expect, test } from "./support/dashboard";
import { copies } from "./support/site";

const INVOICE = "App\\Jobs\\Billing\\Subscriptions\\SendOverdueInvoice";
const invoice = (customer: number) => ({ name: INVOICE, payload: { customer } });

test("tabs count the jobs, and rows say why they are there", async ({ ui, site }) => {
    site.push(
        { name: "pay", payload: { fail: "declined", customer: 7 }, tries: 2, backoff: 3600 },
        { name: "convert", payload: { hold: "halfway" } },
        { ...invoice(7), delay: 3600 },
        invoice(8),
    );
    site.startWorker("default");
    await ui.open("jobs");
    for (const tab of ["Delayed 2", "Retrying 1", "Running 1", "Done 1", "Dead 0", "All 4"]) {
        await expect(ui.tab(tab)).toBeVisible();
    }
    await expect(ui.row("convert")).toContainText(/Running For \d+ s/);
    await ui.tab("Retrying").click();
    await expect(ui.jobRows()).toHaveCount(1);
    await expect(ui.jobRows()).toContainText([/customer=7.*Due in.*declined.*\d+ B/]);

    await ui.link("customer=7").click();
    for (const tab of ["All 2", "Delayed 2", "Retrying 1", "Running 0", "Done 0"]) {
        await expect(ui.tab(tab)).toBeVisible();
    }
});

test("a click on a value adds it to the filter", async ({ ui, site }) => {
    const job = { name: "pay", tags: ["eu"], payload: { fail: "declined" } };
    const later = { ...job, delay: 3600 };
    site.push(job, later, { ...later, tags: ["us"] }, { ...later, name: "refund" });
    site.startWorker("default");
    await site.expectQueue("default", { dead: 1 });
    await ui.open("jobs");

    for (const [value, count] of Object.entries({ pay: 3, eu: 2, [hostname()]: 1 })) {
        await ui.link(value, ui.table()).first().click();
        await expect(ui.jobRows()).toHaveCount(count);
    }
    await ui.link(`Remove worker:${hostname()}`).click();
    await expect(ui.jobRows()).toHaveCount(2);
    await ui.link("Charts").click();
    await expect(ui.heading()).toHaveText("pay");
});

test("the search box completes terms", async ({ ui, site, page }) => {
    site.push(invoice(42), invoice(421), { name: "sync", payload: { customer: 42 } });
    const option = (name: string | RegExp) => page.getByRole("option", { name });
    await ui.open("jobs");

    await ui.searchBox().click();
    await option("name:").click();
    await expect(page.getByRole("option")).toHaveText([`name:${INVOICE}`, "name:sync"]);
    await ui.expectAccessible("completions");
    await option(INVOICE).click();
    await expect(ui.jobRows()).toHaveCount(2);

    await page.keyboard.type("cust");
    for (const text of [/^customer= /, /^customer=42$/]) {
        await expect(option(text)).toBeVisible();
        await page.keyboard.press("ArrowDown");
        await expect(option(text)).toHaveAttribute("aria-selected", "true");
        await page.keyboard.press("Enter");
    }
    await expect(ui.jobRows()).toHaveCount(1);
    await page.keyboard.press("Backspace");
    await expect(ui.jobRows()).toHaveCount(2);
});

test("the search box takes what a person would type, or says why not", async ({ ui, site }) => {
    const [id] = site.push(invoice(42), invoice(7), { name: "sync", payload: { to: "Ada King" } });
    for (const text of [
        "name:SendOverdueInvoice customer=42 newer:1h",
        'to="Ada King"',
        id.slice(-8),
    ]) {
        await ui.open("jobs");
        await expect(ui.jobRows()).toHaveCount(3);
        await ui.search(text);
        await expect(ui.jobRows()).toHaveCount(1);
    }
    await ui.search("customer=42 customer=7");
    await expect(ui.main.getByRole("alert")).toContainText("but not both");
    await ui.search("older:soon");
    await expect(ui.main).toContainText('got "soon"');
});

test("the breakdown counts the first jobs, or all on request", async ({ ui, site }) => {
    site.push(...copies(1000, invoice(1)), ...copies(1100, invoice(2)));
    await ui.open("jobs?state=waiting");
    await ui.main.getByText("Most common among the first").click();
    await ui.button("Count all").click();
    const values = ui.main.getByRole("list", { name: "Argument" }).getByRole("listitem");
    await expect(values).toHaveText(["customer=21,100", "customer=11,000"]);
    await ui.expectAccessible("a breakdown");
});

test("an action on selected rows affects only those", async ({ ui, site }) => {
    const ids = site.push(...copies(4, { name: "remind", delay: 3600 }));
    const select = (index: number) => ui.main.getByLabel(`Select job ${ids[index]}`).check();
    await ui.open("jobs");

    await select(0);
    await select(2);
    await ui.expectAccessible("selected rows");
    await ui.button("Cancel").click();
    await ui.confirm("Cancel 2 jobs");
    await site.expectState(ids[2], "dead");
    await expect(ui.row("Cancelled")).toHaveCount(2);

    await ui.main.getByLabel("Select page").click();
    await ui.button("Retry").click();
    await expect(ui.dialog).toContainText("leaves out 2 selected jobs");
    await ui.confirm("Retry 2 jobs");
    await site.expectQueue("default", { ready: 0, delayed: 4 }); // they keep their due time

    await select(1);
    await select(3);
    site.run(["delete", ids[1]]);
    await ui.button("Run now").click();
    await ui.button("Run 2 jobs", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText("Enqueued 1 job. Skipped 1");
    await site.expectQueue("default", { ready: 1, delayed: 2 });
});

test("jobs can be found, selected and opened from the keyboard", async ({ ui, site, page }) => {
    const ids = site.push(invoice(1), invoice(2), invoice(2));
    await ui.open("jobs?state=ready");
    await expect(ui.jobRows()).toHaveCount(3);

    await page.keyboard.type("/customer=2\n");
    await expect(ui.jobRows()).toHaveCount(2);
    await page.keyboard.press("Escape");
    await page.keyboard.type("jjxkx");
    await expect(ui.main).toContainText("2 selected");
    await page.keyboard.press("Escape");
    await expect(ui.main).toContainText("Select page");
    await page.keyboard.press("Enter");
    await expect(ui.main).toContainText(ids[1]);
});

test("a phone shows jobs on its first screen, with whole words", async ({ ui, site, page }) => {
    site.push(...copies(30, invoice(42)));
    await page.setViewportSize({ width: 375, height: 667 });
    await ui.open("jobs?state=waiting");
    await ui.expectLoaded("Most common");

    await expect(ui.jobRows().nth(1)).toBeInViewport();
    await expect(ui.tab("Cancelled")).toBeInViewport();
    await ui.expectAccessible("jobs on a phone");
    const name = ui.link(INVOICE, ui.jobRows().first()).locator("span");
    const linesOfLastWord = await name.evaluate((element) => {
        const range = document.createRange();
        range.selectNode([...element.childNodes].findLast((node) => node.textContent)!);
        return range.getClientRects().length;
    });
    expect(linesOfLastWord).toBe(1);
});

/** A job with as many arguments and tags as an application would give it. */
const documentPage = (payload: object, options: object = {}) => ({
    name: "documents.read_page",
    group: "tenant:t2",
    tags: ["document:4812", "plan:enterprise"],
    payload: { document: 4812, file: "uploads/2026/annual-report.pdf", page: 17, ...payload },
    ...options,
});

test("a laptop shows eight jobs on its first screen", async ({ ui, site }) => {
    const fail = "HTTP 503 from https://ocr.example.com/v2/pages: the service is overloaded";
    const cancelled = site.push(...copies(10, documentPage({}, { delay: 3600 })));
    site.run(["cancel", ...cancelled]);
    site.push(
        ...copies(10, documentPage({})),
        ...copies(10, documentPage({ fail })),
        ...copies(10, documentPage({ fail }, { tries: 2, backoff: 3600 })),
        ...copies(10, documentPage({}, { group: "tenant:t3" })),
        ...copies(10, documentPage({}, { queue: "imports", group: undefined })),
        ...copies(10, documentPage({ hold: "reading the tables" }, { queue: "scans" })),
    );
    site.run(["pause", "default", "--group=tenant:t3"]);
    site.startWorker("default");
    for (let i = 0; i < 4; i++) site.startWorker("scans");
    await site.expectQueue("default", { ready: 0, reserved: 0, dead: 10, blocked: 10 });

    const tabs = "waiting ready delayed retrying blocked running done dead cancelled".split(" ");
    for (const filter of ["", "name=documents.read_page&tag=document:4812"]) {
        for (const state of ["", ...tabs]) {
            await ui.open(`jobs?state=${state}&${filter}`);
            await expect(ui.warnings()).toContainText("tenant:t3");
            await ui.expectLoaded(state === "running" ? "reading the tables" : "Most common");
            const eighth = ui.jobRows().nth(7);
            await expect(eighth, `${state} ${filter}`).toBeInViewport({ ratio: 1 });
        }
    }
});

test("a row shows what it has cut off when the keyboard gets there", async ({ ui, site, page }) => {
    site.push(documentPage({ callback: "https://example.com/done" }));
    await ui.open("jobs");
    await ui.link("page=17").focus();
    await page.keyboard.press("Tab");
    await expect(ui.main.getByRole("link", { name: "callback=" })).toBeInViewport({ ratio: 1 });
});

test("a short queue or group stays on one line", async ({ ui, site, page }) => {
    site.push(documentPage({}, { queue: "ocr.eu" }));
    await ui.open("jobs");
    for (const width of [1360, 1024]) {
        await page.setViewportSize({ width, height: 900 });
        for (const name of ["ocr.eu", "tenant:t2"]) {
            const { height } = (await ui.link(name, ui.table()).boundingBox())!;
            expect(height, `${name} at ${width} pixels`).toBeLessThan(30);
        }
    }
});
