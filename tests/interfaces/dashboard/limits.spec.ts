// The forms of a queue change only what the operator has changed (rule U13).
import { expect, test, type Dashboard } from "./support/dashboard";
import {
    confirmTwice,
    expectStarts,
    readJson,
    readLedger,
    recorded,
    toast,
} from "./support/operating";
import { loseNextReply } from "./support/replies";
import { copies, type Site } from "./support/site";

const field = (ui: Dashboard, label: string) => ui.dialog.getByLabel(label, { exact: true });
const setLimit = (site: Site, ...args: string[]) => site.run(["limit", ...args, "--force"]);

async function openForm(ui: Dashboard, button: string) {
    await ui.open("queues/mail");
    await ui.button(button).click();
}

test("Add limit shows and keeps the queue's rate and quota", async ({ ui, site }) => {
    setLimit(site, "mail", "--rate=2", "--quota=1000", "--per=1d");
    site.startWorker("mail");
    await openForm(ui, "Add limit");
    await expect(field(ui, "Rate")).toHaveValue("2");
    await field(ui, "Concurrency").fill("2");
    await confirmTwice(ui, "Save limit");
    await site.expectOnly("limits", { concurrency: 2, rate: 2, quota: 1000, per: 86400 });

    site.push(...copies(5, recorded(site, { queue: "mail" })));
    await site.expectQueue("mail", { backlog: 3, blocked: 3, waiting_for: "queue_rate" });
    expect(readLedger(site)).toHaveLength(2);
});

test("Add limit shows the limit of the group that is typed", async ({ ui, site }) => {
    setLimit(site, "mail", "--rate=9");
    setLimit(site, "mail", "shop", "--weight=3", "--ordered");
    await openForm(ui, "Add limit");
    await expect(field(ui, "Rate")).toHaveValue("9");
    await field(ui, "Group").fill("shop");
    await expect(field(ui, "Weight")).toHaveValue("3");
    await expect(field(ui, "Ordered")).toHaveValue("true");
    await expect(field(ui, "Rate")).toHaveValue("");
});

test("Edit keeps what a colleague has changed in other fields", async ({ ui, site }) => {
    setLimit(site, "mail", "--concurrency=5", "--rate=20", "--per=10");
    await openForm(ui, "Edit");
    await expect(field(ui, "Rate")).toHaveValue("20");
    setLimit(site, "mail", "--concurrency=5", "--rate=3", "--per=60", "--note=their quota");
    await field(ui, "Concurrency").fill("2");
    await ui.confirm("Save limit");
    await site.expectOnly("limits", { concurrency: 2, rate: 3, per: 60, note: "their quota" });
    await expect(toast(ui)).toContainText("concurrency 2, rate 3 per 1 min");
});

test("a new rate is not combined with a colleague's period", async ({ ui, site }) => {
    setLimit(site, "mail", "--rate=5", "--per=60");
    await openForm(ui, "Edit");
    await expect(field(ui, "Period")).toHaveValue("60");
    setLimit(site, "mail", "--rate=5", "--per=1");
    await field(ui, "Rate").fill("100");
    await ui.button("Save limit", ui.dialog).click();
    await expect(ui.dialog).toContainText("has changed the period meanwhile");
    await expect(field(ui, "Period")).toHaveValue("1");
    await site.expectOnly("limits", { rate: 5, per: 1 });
});

test("a phone shows the buttons of a long form", async ({ ui, site, page }) => {
    setLimit(site, "mail", "--rate=5", "--per=60");
    await page.setViewportSize({ width: 375, height: 667 });
    await openForm(ui, "Edit");
    await expect(ui.dialog).toContainText("A limit exists.");
    await expect(ui.button("Save limit", ui.dialog)).toBeInViewport({ ratio: 1 });
});

test("a rate keeps the period that was shown if a colleague removes it", async ({ ui, site }) => {
    setLimit(site, "mail", "--rate=20", "--per=3600");
    await openForm(ui, "Edit");
    await expect(field(ui, "Period")).toHaveValue("3600");
    setLimit(site, "mail", "--concurrency=4");
    await field(ui, "Rate").fill("10");
    await ui.confirm("Save limit");
    await site.expectOnly("limits", { concurrency: 4, rate: 10, per: 3600 });
});

test("an emptied field removes only its option", async ({ ui, site }) => {
    setLimit(site, "mail", "--concurrency=5", "--rate=20", "--per=10");
    await openForm(ui, "Edit");
    await expect(field(ui, "Rate")).toHaveValue("20");
    await field(ui, "Rate").clear();
    await ui.confirm("Save limit");
    await site.expectOnly("limits", { concurrency: 5, rate: null, per: null });
});

test("a limit can be saved again after its reply was lost", async ({ ui, site }) => {
    setLimit(site, "mail", "--rate=20");
    await openForm(ui, "Edit");
    await field(ui, "Concurrency").fill("2");
    await loseNextReply(ui, /limit\?/);
    await ui.button("Save limit", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText("did not respond");
    await ui.confirm("Save limit");
    await expect(toast(ui)).toContainText("already");
    await site.expectOnly("limits", { concurrency: 2, rate: 20 });
});

test.describe("Limit argument in two queues", () => {
    test.beforeEach(async ({ ui, site }) => {
        site.push(...["a", "b"].map((queue) => recorded(site, { queue }, { customer: 42 })));
        setLimit(site, "a", "--arg=customer=42", "--concurrency=2", "--rate=5");
        setLimit(site, "b", "--arg=customer=42", "--concurrency=2", "--rate=7");
        await ui.open("jobs?arg=customer%3D42");
        await ui.button("Limit argument").click();
    });

    test("says that the limit applies in each queue", async ({ ui }) => {
        await expect(ui.dialog).toContainText("in each queue");
        await ui.expectAccessible("a limit in two queues");
    });

    test("keeps each queue's own rate", async ({ ui, site }) => {
        await expect(field(ui, "Concurrency")).toHaveValue("2");
        await field(ui, "Concurrency").fill("1");
        await ui.confirm("Save limit");
        expect(readJson(site, "limit").limits).toMatchObject([
            { queue: "a", concurrency: 1, rate: 5 },
            { queue: "b", concurrency: 1, rate: 7 },
        ]);
    });

    test("says in which queue it has failed", async ({ ui, page }) => {
        await page.route(/queues\/b\/[a-z-]*limit/, (route) => route.abort());
        await field(ui, "Concurrency").fill("1");
        await ui.button("Save limit", ui.dialog).click();
        await expect(ui.dialog.getByRole("alert")).toContainText(
            /Saved the limit in a.*Failed in b/,
        );
    });
});

test("the limit form's errors name its fields", async ({ ui }) => {
    await openForm(ui, "Add limit");
    await expect(field(ui, "Period")).toHaveAccessibleDescription(/a rate is per second/);
    await field(ui, "Quota").fill("100");
    await ui.button("Save limit", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText(/^Period is required with a quota/);
});

test.describe("Remove limit", () => {
    test.beforeEach(async ({ ui, site }) => {
        setLimit(site, "mail", "--rate=1", "--per=1d");
        await openForm(ui, "Remove");
    });

    test("lets the blocked jobs run once", async ({ ui, site }) => {
        const ids = site.push(...copies(3, recorded(site, { queue: "mail" })));
        site.startWorker("mail");
        await site.expectQueue("mail", { backlog: 2, blocked: 2 });
        await confirmTwice(ui, "Remove limit");
        await expect(toast(ui)).toContainText("Removed the limit.");
        await expectStarts(site, ids);
    });

    test("says so if a colleague was first", async ({ ui, site }) => {
        site.run(["limit", "mail", "--remove"]);
        await ui.confirm("Remove limit");
        await expect(toast(ui)).toContainText("already removed");
    });

    test("asks again if a colleague has changed it", async ({ ui, site }) => {
        setLimit(site, "mail", "--concurrency=3");
        await ui.button("Remove limit", ui.dialog).click();
        await expect(ui.dialog).toContainText(/concurrency 3.*has changed this limit/);
        await site.expectOnly("limits", { concurrency: 3 });
        await ui.confirm("Remove limit");
        expect(readJson(site, "limit").limits).toEqual([]);
    });
});

test("an untouched capacity form keeps a colleague's capacity", async ({ ui, site }) => {
    site.push({ name: "send", queue: "mail" });
    await openForm(ui, "Set capacity");
    site.run(["capacity", "mail", "50"]);
    await confirmTwice(ui, "Save capacity");
    await expect(toast(ui)).toContainText("No field was changed.");
    await site.expectQueue("mail", { capacity: 50 });
});

test.describe("Clear", () => {
    let ids: string[];

    test.beforeEach(async ({ ui, site }) => {
        ids = site.push(...copies(3, recorded(site, { queue: "mail" })));
        await openForm(ui, "Clear");
        await expect(ui.button("Delete 3 jobs", ui.dialog)).toBeEnabled();
    });

    test("spares the jobs that are pushed after its count", async ({ ui, site }) => {
        const later = site.push(recorded(site, { queue: "mail" }));
        await confirmTwice(ui, "Delete 3 jobs");
        site.startWorker("mail");
        await site.expectQueue("mail", { backlog: 0 });
        await expectStarts(site, later);
    });

    test("reports only its own deletions after a colleague's", async ({ ui, site }) => {
        site.run(["delete", ids[0]]);
        await ui.confirm("Delete 3 jobs");
        await expect(toast(ui)).toContainText("Deleted 2 jobs");
    });
});
