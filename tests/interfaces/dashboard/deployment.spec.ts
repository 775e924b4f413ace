// Signing in, the server's options, reverse proxies and outages.
import { randomBytes } from "node:crypto";
import { expect, test } from "./support/dashboard";
import { reverseProxy, storeProxy } from "./support/proxies";
import { populate, visitScreens } from "./support/screens";
import { TOKEN } from "./support/site";

test("the dashboard asks for the token until it gets the right one", async ({ ui, site, page }) => {
    await site.serve();
    await page.goto(`${site.url}#/workers`);
    await page.getByLabel("Token").fill("a wrong token");
    await ui.button("Sign in").click();
    await expect(page.getByRole("alert")).toContainText("did not accept the token");
    await page.getByLabel("Token").fill(TOKEN);
    await ui.button("Sign in").click();
    await expect(ui.heading()).toHaveText("Workers");

    await page.getByRole("button", { name: "Sign out" }).click();
    await page.reload();
    await expect(ui.heading()).toHaveText("Sign in");
    await page.goto(`${site.url}#token=${TOKEN}`);
    await expect(ui.heading()).toHaveText("Overview");
    expect(page.url()).toBe(`${site.url}#/`);
    expect(await page.context().cookies()).toEqual([]);
});

test("read-only mode shows every screen but offers no action", async ({ ui, site }) => {
    const data = await populate(site);
    await site.serve("--read-only");
    const buttons = ui.main
        .getByRole("button", { name: /^(?!(Search|Refresh)$)/ })
        .and(ui.main.locator(":not([title^='Sort by'])"));
    await visitScreens(ui, data, async (screen) => {
        await expect(ui.main).toContainText("Read-only mode");
        await expect(buttons, screen).toHaveText(screen === "doctor" ? ["Run again"] : []);
    });
});

test("hidden payloads are neither shown nor searched", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", payload: { password: "swordfish" } });
    await site.serve("--hide-payloads");
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded("Payloads are hidden");
    await expect(ui.main).not.toContainText("swordfish");
    await ui.open("jobs?search=swordfish");
    await ui.expectLoaded("No jobs match");
});

test("a secret is shown as encrypted, also inside a serialized message", async ({ ui, site }) => {
    const token = `jq1.0123abcd.${"a".repeat(33)}+/tail=`;
    const payload = { token, body: '["jq1.0123abcd.a+\\/tail="]' };
    const [id] = site.push({ name: "send", payload });
    await site.serve();
    await ui.open(`jobs/${id}`);
    await expect(ui.main).toContainText('"token": "(encrypted)"');
    await expect(ui.main).not.toContainText("tail=");
});

test("hidden payloads include the log and the error message", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", payload: { log: "swordfish", fail: "refused" } });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await site.serve("--hide-payloads");
    await ui.open(`jobs/${id}`);
    await ui.expectLoaded("ConnectionError");
    await expect(ui.main).not.toContainText(/swordfish|refused/);
});

test("the envelopes of Laravel and Messenger are folded and decoded", async ({ ui, site }) => {
    const command =
        'O:3:"A\\B":4:{s:5:"\0*\0to";s:6:"😀";";s:1:"e";E:3:"S:X";' +
        's:1:"n";a:2:{i:0;i:9007199254740993;i:1;N;}s:1:"r";r:1;}';
    const body = `O:1:"E":1:{s:7:"message";${command}}`.replace(/["\\]/g, "\\$&");
    const $arguments = { customer: 42 };
    const laravelJob = (command: string) => ({
        name: "laravel:B",
        payload: { $arguments, envelope: JSON.stringify({ data: { command } }) },
    });
    const [broken, ...ids] = site.push(laravelJob(command.slice(0, 30)), laravelJob(command), {
        name: "message",
        payload: { $arguments, body: body.replaceAll("\0", "\\0") },
    });
    const properties = ui.main.getByLabel("Properties as JSON");
    for (const id of ids) {
        await ui.open(`jobs/${id}`);
        await ui.expectLoaded(id);
        await expect(ui.card("Arguments").getByRole("definition")).toHaveText(["42"]);
        await expect(ui.main.getByLabel("Payload as JSON")).toBeHidden();
        await ui.main.getByText("Envelope", { exact: true }).click();
        expect(JSON.parse(await properties.innerText())).toMatchObject({
            "@class": "A\\B",
            to: '😀";',
            e: "S::X",
            n: ["9007199254740993", null],
        });
    }
    await ui.open(`jobs/${broken}`);
    await ui.expectLoaded(broken);
    await expect(ui.card("Arguments")).toBeVisible();
    await expect(properties).toHaveCount(0);
});

test("Resume offers to end the global pause", async ({ ui, site }) => {
    site.push({ name: "send" });
    site.run(["pause", "--all"]);
    await ui.open("queues");
    await ui.button("Resume").click();
    await ui.confirm("Resume all");
    await site.expectQueue("default", { paused: false });
});

test("it works behind a proxy that removes a path prefix", async ({ ui, site }) => {
    site.push({ name: "send" });
    await site.serve();
    const proxy = await reverseProxy("/admin/jobs/", site.url);
    site.url = `http://127.0.0.1:${proxy.port}/admin/jobs/`;
    try {
        await ui.open("queues");
        await ui.button("Pause").click();
        await ui.confirm("Pause");
        await site.expectQueue("default", { paused: true });
    } finally {
        proxy.close();
    }
});

test("it works under --path-prefix, and reports a stopped server", async ({ ui, site, page }) => {
    site.push({ name: "send" });
    await site.serve("--path-prefix=/admin/jobs");
    await page.goto(`${new URL("/admin/jobs", site.url)}#token=${TOKEN}`);
    await ui.button("Pause").click();
    await ui.confirm("Pause");
    await site.expectQueue("default", { paused: true });

    await site.stopProcesses();
    await ui.section("Workers").click();
    await expect(ui.main.getByRole("alert")).toContainText("dashboard server is unavailable");
});

test("it reports a store that is down, and recovers by itself", async ({ ui, site }) => {
    const redis = process.env.JOBQUEUE_TEST_REDIS ?? "";
    test.skip(!redis, "needs a Redis server");
    const options = `?prefix=browser${randomBytes(8).toString("hex")}`;
    site.dsn = redis + options;
    site.push({ name: "send" });
    const proxy = await storeProxy(new URL(redis));
    site.dsn = `redis://127.0.0.1:${proxy.port}${options}`;
    try {
        await ui.open("");
        await expect(ui.link("default")).toBeVisible();
        proxy.cut();
        await expect(ui.main.getByRole("alert")).toContainText("The store is unavailable");
        await ui.section("Jobs").click();
        await ui.expectLoaded("No data");
        await ui.expectAccessible("an outage");
        proxy.restore();
        await expect(ui.link("send")).toBeVisible();
        await expect(ui.main.getByRole("alert")).toHaveCount(0);
    } finally {
        proxy.close();
    }
});
