// Pausing, resuming and stopping workers and hosts, also twice and after a colleague (rule U13).
import { expect, test, type Dashboard } from "./support/dashboard";
import {
    confirmTwice,
    expectStarts,
    readJson,
    readLedger,
    recorded,
    toast,
} from "./support/operating";
import { editReplies, freezeReplies } from "./support/replies";

let id: string;
let host: string;

const inTable = (ui: Dashboard, label: string) =>
    ui.button(label, ui.main.getByRole("table", { name: "Workers" }));

test.beforeEach(async ({ site }) => {
    site.startWorker("default");
    await site.expectOnly("workers", { state: "running" });
    id = readJson(site, "workers").workers[0].id;
    host = id.split(":")[0];
});

test.afterEach(({ page }) => page.unrouteAll({ behavior: "ignoreErrors" }));

for (const noun of ["worker", "host"]) {
    const target = () => `--worker=${noun === "host" ? host : id}`;

    test(`a paused ${noun} takes no job until it is resumed`, async ({ ui, site }) => {
        await ui.open("workers");
        await inTable(ui, `Pause ${noun}`).click();
        await confirmTwice(ui, "Pause");
        await site.expectOnly("workers", { state: "paused" });
        const ids = site.push(recorded(site));
        await ui.open("queues");
        await expect(ui.row("default")).toContainText(`Stopped ${noun} paused`);
        expect(readLedger(site)).toEqual([]);
        await ui.open("workers");
        await inTable(ui, `Resume ${noun}`).dblclick();
        await expectStarts(site, ids);
        expect(readJson(site, "workers").pauses).toEqual([]);
    });

    test(`Pause ${noun} keeps a colleague's end and note`, async ({ ui, site }) => {
        await ui.open("workers");
        await inTable(ui, `Pause ${noun}`).click();
        site.run(["pause", target(), "--ttl=30m", "--note=disk full"]);
        const { pauses } = readJson(site, "workers");
        await ui.confirm("Pause");
        await expect(toast(ui)).toContainText("Already paused");
        expect(readJson(site, "workers").pauses).toEqual(pauses);
    });

    test(`Resume ${noun} says that a colleague was first`, async ({ ui, site }) => {
        site.run(["pause", target()]);
        await ui.open("workers");
        await inTable(ui, `Resume ${noun}`).waitFor();
        await freezeReplies(ui, /api\/workers$/);
        site.run(["resume", target()]);
        await inTable(ui, `Resume ${noun}`).click();
        await expect(toast(ui)).toContainText("Already resumed");
    });

    test(`a paused ${noun} is named as the cause of a wait`, async ({ ui, site }) => {
        site.run(["pause", target()]);
        await site.expectOnly("workers", { state: "paused" });
        site.push({ name: "send" });
        // The server warns only after a minute.
        await editReplies(ui, "overview", () => ({ unserved: ["default"] }));
        await ui.open("queues");
        await expect(ui.row("default")).toContainText(`waits for a paused ${noun}`);
        await expect(ui.warnings()).toContainText("no other worker takes jobs from default");
        await expect(ui.warnings().getByRole("button")).toHaveText([`Resume ${noun}`]);
        await expect(ui.main).not.toContainText(/No worker|Stopped no worker/);
    });
}

test("a host's timed pause shows its end", async ({ ui, site }) => {
    site.run(["pause", `--worker=${host}`, "--ttl=30m"]);
    await ui.open("workers");
    await expect(ui.warnings()).toContainText(/Resumes in \d\d min/);
    await expect(ui.row(id)).toContainText(/Resumes in \d\d min/);
});

test("Resume worker on a paused host points to Resume host", async ({ ui, site }) => {
    for (const target of [id, host]) site.run(["pause", `--worker=${target}`]);
    await ui.open("workers");
    await inTable(ui, "Resume worker").click();
    await expect(toast(ui)).toContainText("its host is still paused. Click Resume host.");
    expect(readJson(site, "workers").pauses).toMatchObject([{ worker: host }]);
});

test("the pause of a worker that has exited is no warning", async ({ ui, site }) => {
    site.run(["pause", `--worker=${id}`]);
    await ui.open("workers");
    await expect(ui.warnings()).toContainText("is paused");
    await inTable(ui, "Shut down").click();
    await confirmTwice(ui, "Shut down");
    await ui.expectLoaded("No workers are running");
    await expect(ui.warnings()).toBeHidden();
});

for (const [button, confirmation] of [
    ["Shut down", "Shut down"],
    ["Pause worker", "Pause"],
]) {
    test(`${button} says that the worker has exited, and spares the next`, async ({ ui, site }) => {
        await ui.open("workers");
        await inTable(ui, button).click();
        site.run(["stop", id]);
        await expect.poll(() => readJson(site, "workers").workers).toEqual([]);
        site.startWorker("default");
        await site.expectOnly("workers", { state: "running" });
        await ui.confirm(confirmation);
        await expect(toast(ui)).toContainText("The worker has already exited.");
        await expectStarts(site, site.push(recorded(site)));
    });
}

test("a framework's own worker shows the pid in its id", async ({ ui }) => {
    await editReplies(ui, "workers", ({ workers }) => ({
        workers: [{ ...workers[0], pid: 0, processes: 0 }],
    }));
    await ui.open("workers");
    await expect(ui.row(id)).toContainText(`pid ${id.split(":")[1]}`);
});
