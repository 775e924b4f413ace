// The dashboard inside Laravel, Symfony and Django in production, behind nginx.
import type { Page, Request } from "@playwright/test";
import { test as base, Dashboard, expect } from "./support/dashboard";
import { FRAMEWORKS, LARAVEL, Shop, type Framework } from "./support/web-servers";

/** Web servers decode, normalize, refuse or serve as files the paths that contain these. */
const QUEUES = ["a/b", "100%", "a%2Fb", "a+b c:d", "é?#&\\", "..", ".env", "a.php", "a.js"];

const test = base.extend<{ framework: Framework; shop: Shop }>({
    framework: [LARAVEL, { option: true }],
    shop: async ({ site, framework }, use) => {
        const shop = new Shop(site, framework);
        await shop.deploy();
        await use(shop);
    },
});

async function logIn(page: Page, user: string) {
    await expect(page).toHaveURL(/\/login/);
    await page.getByLabel("Username").fill(user);
    await page.getByLabel("Password").fill(user);
    await page.getByRole("button", { name: "Log in" }).click();
    await page.waitForURL((url) => !url.pathname.includes("/login"));
}

async function openAs(user: string, ui: Dashboard, shop: Shop, screen: string) {
    await ui.page.goto(shop.url);
    await logIn(ui.page, user);
    await expect(ui.heading()).toHaveText("Overview");
    await show(ui, screen);
}

const show = (ui: Dashboard, screen: string) =>
    ui.page.evaluate((hash) => (location.hash = hash), `#/${screen}`);

/**
 * Returns a function that ends the session. It waits until no request is on its way, because each
 * reply of Laravel sets the session's cookie again.
 */
function watchSession(page: Page) {
    const sent = new Set<Request>();
    page.on("request", (request) => sent.add(request));
    page.on("requestfinished", (request) => sent.delete(request));
    page.on("requestfailed", (request) => sent.delete(request));
    return async () => {
        let release!: () => void;
        const ended = new Promise<void>((resolve) => (release = resolve));
        await page.route("**/api/**", async (route) => {
            sent.delete(route.request());
            await ended;
            await route.continue();
        });
        await expect.poll(() => sent.size).toBe(0);
        await page.context().clearCookies();
        release();
    };
}

async function csrfHeader(page: Page): Promise<Record<string, string>> {
    const meta = (name: string) => page.locator(`meta[name=${name}]`).getAttribute("content");
    return { [(await meta("csrf-header"))!]: (await meta("csrf-token"))! };
}

for (const framework of FRAMEWORKS) {
    test.describe(`${framework.name} behind nginx`, () => {
        test.use({ framework });

        test("a user without access gets neither page nor data", async ({ page, shop }) => {
            await page.goto(`${shop.url}/`);
            await logIn(page, "customer");
            for (const path of ["/", "/api/jobs"]) {
                expect((await page.request.get(shop.url + path)).status(), path).toBe(403);
            }
        });

        test("a read-only user can look, but not change", async ({ ui, page, site, shop }) => {
            site.push({ name: "send" });
            await openAs("support", ui, shop, "queues/default");
            await ui.expectLoaded("You may view jobs, but not change them.");
            await expect(ui.heading()).toContainText("default");
            await expect(ui.button("Pause")).toHaveCount(0);

            const reply = await page.request.post(`${shop.url}/api/queues/default/pause`, {
                headers: await csrfHeader(page),
            });
            expect(await reply.json()).toMatchObject({ error: { code: "read_only" } });
            await site.expectQueue("default", { paused: false });
        });

        test("a change needs the CSRF token", async ({ ui, page, site, shop }) => {
            site.push({ name: "send" });
            await openAs("admin", ui, shop, "");
            const reply = await page.request.post(`${shop.url}/api/queues/default/pause`);
            expect(reply.status()).toBe(framework === LARAVEL ? 419 : 403);
            await site.expectQueue("default", { paused: false });
        });

        test("the page's files load with and without a final slash", async ({ ui, page, shop }) => {
            await openAs("support", ui, shop, "");
            for (const url of [shop.url, `${shop.url}/`]) {
                await page.goto("about:blank");
                await page.goto(`${url}#/workers`);
                await expect(ui.heading()).toHaveText("Workers");
                const types = await page.evaluate(() => {
                    const files = document.querySelectorAll("link[href], script[src]");
                    const urls = [...files].map(
                        (f) => f.getAttribute("href") ?? f.getAttribute("src"),
                    );
                    const typeOf = async (url: string | null) =>
                        (await fetch(url!)).headers.get("Content-Type")?.split(";")[0];
                    return Promise.all(urls.map(typeOf));
                });
                expect(types).toEqual(["image/svg+xml", "text/css", "text/javascript"]);
            }
        });

        test("any queue name and job id can be in a path", async ({ ui, site, shop }) => {
            site.push(...QUEUES.map((queue) => ({ name: "send", queue })));
            const ids = ["order:7.php", "order:7.json"];
            site.push(...ids.map((id) => ({ name: "send", id })));
            await openAs("admin", ui, shop, "");

            for (const queue of QUEUES) {
                await show(ui, `queues/${encodeURIComponent(queue)}`);
                await expect(ui.heading()).toContainText(queue);
                await ui.button("Pause").click();
                await ui.confirm("Pause");
                await site.expectQueue(queue, { paused: true, ready: 1 });
            }
            for (const id of ids) {
                await show(ui, `jobs/${encodeURIComponent(id)}`);
                await ui.expectLoaded(id);
                await ui.button("Cancel job").click();
                await ui.confirm("Cancel job");
                await site.expectJob(id, { state: "dead", reason: "cancelled" });
            }
        });

        test("an expired session leads to the login and back", async ({ ui, page, site, shop }) => {
            site.push({ name: "send" });
            const endSession = watchSession(page);
            await openAs("admin", ui, shop, "queues/default");
            await ui.button("Pause").click();
            await expect(ui.dialog).toBeVisible();
            await endSession();
            await ui.button("Pause", ui.dialog).click();
            await expect(ui.dialog).toContainText("Your session has expired");
            await site.expectQueue("default", { paused: false });

            await page.keyboard.press("Escape");
            await ui.button("Sign in again").click();
            await expect(page).toHaveURL(/\/login/);
            // The browser asks for the icon of another tab. The login must not return to that.
            await page.request.get(`${shop.url}/assets/favicon-svg`);
            await logIn(page, "admin");
            await expect(ui.heading()).toHaveText("Overview");
            await show(ui, "queues/default");
            await ui.button("Pause").click();
            await ui.confirm("Pause");
            await site.expectQueue("default", { paused: true });
        });

        test("a signal's value reaches the handler", async ({ ui, site, shop }) => {
            shop.dispatch("ShipOrder", 42);
            shop.startWorker();
            // A search is not polled, so the job must already wait.
            const waiting = () => JSON.parse(site.run(["jobs", "--signal=approved", "--json"])).jobs;
            await expect(() => expect(waiting()).toHaveLength(1)).toPass();
            await openAs("admin", ui, shop, "jobs?signal=approved");
            await ui.main.getByRole("link", { name: /^Open job/ }).click();
            await ui.button("Send signal").click();
            await ui.dialog.getByLabel("Value").fill('"Zoë & Ada +1"');
            await ui.confirm("Send signal");
            await expect.poll(shop.ledger).toEqual(["approved by Zoë & Ada +1"]);
        });

        test("two pages and a double click retry a job once", async ({ ui, page, site, shop }) => {
            shop.dispatch("SendInvoice", 42);
            shop.startWorker();
            const jobs = (state: string) =>
                JSON.parse(site.run(["jobs", `--state=${state}`, "--json"])).jobs;
            await expect(() => expect(jobs("dead")).toHaveLength(1)).toPass();
            const [{ id }] = jobs("dead");
            await openAs("admin", ui, shop, "");
            await ui.section("Jobs").click();
            await ui.search("customer=42");
            await ui.link(`Open job ${id.slice(-8)}`).click();
            await ui.expectLoaded("the mail server is down");

            const stale = new Dashboard(await page.context().newPage(), site);
            await stale.page.goto(page.url());
            await expect(stale.button("Retry")).toBeVisible();
            // Its polling gets no more replies.
            await stale.page.route("**/api/**", async (route) => {
                if (route.request().method() === "POST") await route.continue();
            });

            // The job dies again, so only its fence tells the server that the other page is stale.
            await ui.button("Retry").dblclick({ delay: 100 });
            await expect.poll(shop.ledger).toHaveLength(2);
            await site.expectState(id, "dead");
            const reply = stale.page.waitForResponse(/\/retry/);
            await stale.button("Retry").click();
            expect((await reply).status()).toBe(409);

            site.repair();
            await page.reload();
            await ui.button("Retry").click();
            await expect(() => expect(jobs("done")).toMatchObject([{ id }])).toPass();
            expect(shop.ledger()).toEqual(Array(3).fill("invoice 42"));
        });

        // rule X10
        test("the log has each change, and no dry run", async ({ ui, site, shop }) => {
            site.push({ name: "send" });
            await openAs("admin", ui, shop, "jobs?state=ready");
            await ui.button("Cancel all").click();
            await ui.confirm("Cancel 1 job");
            await site.expectQueue("default", { cancelled: 1 });
            expect(shop.changes()).toEqual([expect.stringMatching(/api\/bulk\/cancel\?.*until=/)]);
            expect(shop.changes()[0]).toMatch(/admin|"user":3/);
        });
    });
}

test.describe("Laravel's queue:pause behind nginx", () => {
    test("Resume ends the pause of only that queue", async ({ ui, site, shop }) => {
        for (const queue of ["a/b", "a%2Fb"]) shop.run("queue:pause", `jobqueue:${queue}`);
        await openAs("admin", ui, shop, `queues/${encodeURIComponent("a/b")}`);
        await expect(ui.heading()).toContainText("a/b");
        const reply = ui.page.waitForResponse(/\/resume/);
        await ui.button("Resume").last().click();
        await reply;
        await site.expectQueue("a/b", { paused: false });
        await site.expectQueue("a%2Fb", { paused: true });
    });

    // rule X10
    test("Resume is logged although Laravel's cache fails", async ({ ui, page, site, shop }) => {
        shop.run("queue:pause", "jobqueue:mail");
        await openAs("admin", ui, shop, "");
        shop.run("shop:break-cache");
        const reply = await page.request.post(`${shop.url}/api/queues/mail/resume`, {
            headers: await csrfHeader(page),
        });
        expect(reply.status()).toBe(500);
        await site.expectQueue("mail", { paused: false });
        expect(shop.changes()).toEqual([expect.stringContaining("api/queues/mail/resume")]);
    });
});
