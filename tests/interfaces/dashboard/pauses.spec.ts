// Pausing and resuming jobs and queues, also twice and after a colleague (rule U13).
import { expect, test, type Dashboard } from "./support/dashboard";
import { confirmTwice, expectStarts, readJson, recorded, toast } from "./support/operating";
import { freezeReplies, loseNextReply } from "./support/replies";
import type { Site } from "./support/site";

const pauseOf = (site: Site, queue: string) => readJson(site, "stats", queue).queues[0];
const failAll = (site: Site, queue: string) =>
    site.run(["work", `--queue=${queue}`, "--exec=false", "--stop-when-empty", "--output=quiet"]);

test.afterEach(({ page }) => page.unrouteAll({ behavior: "ignoreErrors" }));

test("a queue's jobs wait during its pause, and then run once", async ({ ui, site }) => {
    site.startWorker("mail");
    await ui.open("queues/mail");
    await ui.button("Pause").click();
    await confirmTwice(ui, "Pause");
    await site.expectOnly("workers", { paused: ["mail"] });
    const ids = site.push(recorded(site, { queue: "mail" }));
    await site.expectQueue("mail", { paused: true, ready: 1 });
    await ui.button("Resume").dblclick();
    await expectStarts(site, ids);
    await site.expectQueue("mail", { paused: false });
});

test("a queue's timed pause shows its end", async ({ ui, site }) => {
    site.push({ name: "send", queue: "mail" });
    site.run(["pause", "mail", "--ttl=90m"]);
    for (const screen of ["", "queues", "queues/mail"]) {
        await ui.open(screen);
        await expect(ui.main, screen).toContainText(/Resumes in 1 h \d\d min/);
    }
});

test.describe("a pause form after a colleague's pause", () => {
    let until: string;

    test.beforeEach(async ({ ui, site }) => {
        await ui.open("queues/mail");
        const loaded = ui.page.waitForResponse(/\/rules/);
        await ui.button("Pause").click();
        await loaded;
        site.run(["pause", "mail", "--ttl=2h", "--note=relay down", "--force"]);
        until = pauseOf(site, "mail").paused_until;
    });

    test("changes nothing if it is empty", async ({ ui, site }) => {
        await ui.confirm("Pause");
        await expect(toast(ui)).toContainText("Already paused");
        await site.expectQueue("mail", { paused_until: until, pause: { note: "relay down" } });
    });

    test("asks before it changes the end, and keeps the note", async ({ ui, site }) => {
        await ui.dialog.getByLabel("Duration").fill("1d");
        await ui.button("Pause", ui.dialog).click();
        await expect(ui.dialog).toContainText("meanwhile. Check that pause");
        await expect(ui.dialog).toContainText("relay down");
        await site.expectQueue("mail", { paused_until: until });
        await ui.confirm("Pause");
        await site.expectQueue("mail", { pause: { note: "relay down" } });
        await expect(ui.main).toContainText(/Resumes in (1 d|23 h)/);
    });

    test("keeps the end with a new note", async ({ ui, site }) => {
        await ui.dialog.getByLabel("Note").fill("ticket 7");
        await ui.confirm("Pause");
        await site.expectQueue("mail", { pause: { note: "ticket 7" } });
        await expect(ui.main).toContainText(/Resumes in (2 h|1 h 5\d min)/);
    });
});

test("the pause form's errors name its fields", async ({ ui }) => {
    await ui.open("queues/mail");
    await ui.button("Pause").click();
    await ui.dialog.getByLabel("Duration").fill("soon");
    await ui.button("Pause", ui.dialog).click();
    await expect(ui.dialog.getByRole("alert")).toContainText(/^Duration must be/);
});

test.describe("an outdated Resume of a queue", () => {
    test.beforeEach(async ({ ui, site }) => {
        site.run(["pause", "mail", "--force"]);
        await ui.open("queues/mail");
        await ui.button("Resume").waitFor();
        await freezeReplies(ui, /api\/queues\/mail$/);
        site.run(["resume", "mail"]);
    });

    test("says that a colleague was first", async ({ ui }) => {
        await ui.button("Resume").click();
        await expect(toast(ui)).toContainText("Already resumed");
    });

    test("asks before it ends a newer pause", async ({ ui, site }) => {
        site.run(["pause", "mail", "--note=down again", "--force"]);
        await ui.button("Resume").click();
        await expect(ui.dialog).toContainText("down again");
        await site.expectQueue("mail", { paused: true });
        await ui.confirm("Resume anyway");
        await site.expectQueue("mail", { paused: false });
    });
});

test("an outdated Resume leaves the pause of a longer job name", async ({ ui, site }) => {
    site.run(["pause", "mail", "--name=send", "--exact-name", "--force"]);
    await ui.open("queues");
    await ui.button("Resume", ui.warnings()).waitFor();
    await freezeReplies(ui, /api\/overview/);
    site.run(["resume", "mail", "--name=send"]);
    site.run(["pause", "mail", "--name=sms.send", "--force"]);
    await ui.button("Resume", ui.warnings()).click();
    await expect(toast(ui)).toContainText("Already resumed");
    await site.expectQueue("mail", { pauses: [{ name: "sms.send" }] });
});

test.describe("Resume and retry", () => {
    const LABEL = "Resume and retry 1 job";
    const SELECTOR = ["mail", "--name=mail.send"];
    let ids: string[];

    async function submit(ui: Dashboard, error: string) {
        await ui.button(LABEL, ui.dialog).click();
        await expect(ui.dialog.getByRole("alert")).toContainText(error);
    }

    test.beforeEach(async ({ ui, site }) => {
        ids = site.push(recorded(site, { name: "mail.send", queue: "mail", tries: 1 }));
        failAll(site, "mail");
        site.run(["pause", ...SELECTOR]);
        site.startWorker("mail");
        await ui.open("queues");
        await ui.button("Resume and retry").click();
        await expect(ui.button(LABEL, ui.dialog)).toBeEnabled();
    });

    test("runs the dead job once after a double click", async ({ ui, site }) => {
        await confirmTwice(ui, LABEL);
        await site.expectQueue("mail", { backlog: 0, dead: 0, pauses: [] });
        await expectStarts(site, ids);
    });

    test("retries after a colleague has resumed", async ({ ui, site }) => {
        site.run(["resume", ...SELECTOR]);
        await ui.confirm(LABEL);
        await expectStarts(site, ids);
    });

    test("can be repeated after a lost reply", async ({ ui, site }) => {
        await loseNextReply(ui, /\/resume/);
        await submit(ui, "did not respond");
        await ui.confirm(LABEL);
        await expectStarts(site, ids);
    });

    test("changes nothing after a colleague has paused again", async ({ ui, site }) => {
        site.run(["pause", ...SELECTOR, "--note=still down"]);
        await submit(ui, "still down");
        await site.expectQueue("mail", { dead: 1, pauses: [{ note: "still down" }] });
    });
});

test("Pause on a group of dead jobs covers all of its queues", async ({ ui, site }) => {
    const queues = ["billing", "default"];
    for (const queue of queues) {
        site.push({ name: "invoice.send", queue, tries: 1 });
        failAll(site, queue);
    }
    site.startWorker(...queues);
    await ui.open("dead");
    await ui.button("Pause", ui.row("invoice.send")).click();
    await confirmTwice(ui, "Pause");

    site.push(...queues.map((queue) => recorded(site, { name: "invoice.send", queue })));
    const others = site.push(...queues.map((queue) => recorded(site, { queue })));
    for (const queue of queues) await site.expectQueue(queue, { backlog: 1, blocked: 1 });
    await expectStarts(site, others);
});
