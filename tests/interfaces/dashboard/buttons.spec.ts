// A button appears only if its action can work, and changes only what the screen shows.
import { hostname } from "node:os";
import { expect, test, type Dashboard } from "./support/dashboard";
import type { Site } from "./support/site";

const headerButtons = (ui: Dashboard) => ui.main.locator(".page-header").getByRole("button");
const listButtons = (ui: Dashboard) => ui.main.locator(".toolbar").getByRole("button");
const failAll = (site: Site) => site.run(["work", "--exec=false", "--stop-when-empty"]);

test("a job without steps takes no signal", async ({ ui, site }) => {
    const [id] = site.push({ name: "send" });
    await ui.open(`jobs/${id}`);
    await expect(headerButtons(ui)).toHaveText(["Reschedule", "Cancel job", "Move", "Delete"]);
});

test("a job whose arguments are hidden cannot be edited", async ({ ui, site }) => {
    const [id] = site.push({ name: "send", tries: 1, payload: { to: "ada" } });
    failAll(site);
    await site.serve("--hide-payloads");
    await ui.open(`jobs/${id}`);
    await expect(headerButtons(ui)).toHaveText(["Retry", "Move", "Delete"]);
});

test("a limit or pause with a hidden value has no buttons", async ({ ui, site }) => {
    site.run(["limit", "default", "--arg=to=swordfish", "--rate=1", "--force"]);
    site.run(["pause", "default", "--arg=to=swordfish", "--force"]);
    await site.serve("--hide-payloads");
    await ui.open("queues/default");
    const rows = ui.main.locator("li, tr").filter({ hasText: "to=(hidden)" });
    await expect(rows).toHaveCount(2);
    await expect(rows.getByRole("button")).toHaveCount(0);
});

test("a dead member of a cancelled flow can only be deleted", async ({ ui, site }) => {
    const flow = site.flow("batch", { name: "resize", tries: 1 }, { name: "zip", queue: "slow" });
    failAll(site);
    site.run(["cancel", flow]);
    await ui.open("jobs?state=dead");
    await ui.jobRows().locator(".badge").click();
    await expect(headerButtons(ui)).toHaveText(["Delete"]);
    await expect(ui.main).toContainText("which is final");
});

test("a list offers only the actions that can change its jobs", async ({ ui, site }) => {
    site.push({ name: "index" });
    site.run(["work", "--exec=true", "--stop-when-empty"]);
    site.push({ name: "send", tries: 1 });
    failAll(site);
    site.flow("batch", { name: "resize" });
    for (const [query, buttons] of Object.entries({
        "search=index": ["Delete all"],
        "search=resize": ["Cancel all", "Delete all"],
        "reason=attempts_exhausted": ["Retry all", "Move all", "Delete all"],
        [`worker=${hostname()}`]: ["Retry all", "Delete all"],
    })) {
        await ui.open(`jobs?${query}`);
        await expect(listButtons(ui), query).toHaveText(buttons);
    }
});

test("selected jobs can run again only if a payload was kept", async ({ ui, site }) => {
    site.push({ name: "index" }, { name: "render", track: true });
    site.run(["work", "--exec=true", "--stop-when-empty"]);
    await ui.open("jobs?state=done");
    await ui.row("index").getByRole("checkbox").check();
    await expect(listButtons(ui)).toHaveText(["Delete"]);
    await ui.row("render").getByRole("checkbox").check();
    await expect(listButtons(ui)).toHaveText(["Run again", "Delete"]);
});

test("Redis Cluster offers no move", async ({ ui, site, page }) => {
    site.push({ name: "send" });
    await page.route("**/api/info", async (route) => {
        const info = await (await route.fetch()).json();
        await route.fulfill({ json: { ...info, driver: "redis-cluster" } });
    });
    await ui.open("jobs?state=ready");
    await expect(listButtons(ui)).toHaveText(["Cancel all", "Delete all"]);
});

test("only the limit of a group has a weight and an order", async ({ ui, site }) => {
    site.push({ name: "sync", group: "shop" });
    const groupFields = ui.dialog.getByLabel(/Weight|Ordered/);
    await ui.open("jobs?name=sync&group=shop");
    await ui.button("Limit group").click();
    await expect(groupFields).toHaveCount(2);
    await ui.confirm("Cancel");
    await ui.button("Limit job type").click();
    await expect(ui.dialog.getByLabel("Rate")).toBeVisible();
    await expect(groupFields).toHaveCount(0);
    await expect(ui.dialog.getByLabel("Quota")).toHaveCount(0);
});

test("a deletion takes the listed jobs, and says what else it means", async ({ ui, site }) => {
    const [listed, other] = site.push({ name: "mail.send" }, { name: "mail.send" });
    await ui.open("jobs");
    await ui.search(`name:send newer:2020-01-01T10:00:00+01:00 ${listed.slice(-8)}`);
    await expect(ui.jobRows()).toHaveCount(1);
    await ui.button("Delete all").click();
    await expect(ui.dialog).toContainText("name mail.send");
    await expect(ui.dialog).toContainText("members of chains and graphs that are in no queue yet");
    await expect(ui.dialog).toContainText("batches wait for or end with their members.");
    await expect(ui.dialog).toContainText("changes only the store");
    await ui.confirm("Delete 1 job");
    await site.expectState(other, "ready");
});

test("an id leads to its job from any tab, without listing it", async ({ ui, site }) => {
    const [id] = site.push({ name: "send" });
    await ui.open(`jobs?state=dead&search=${id}`);
    await ui.expectLoaded("No jobs match");
    await ui.link("a job in default").click();
    await expect(ui.heading()).toHaveText("send");
});
