// Fills a store so that every screen has something to show, and visits the screens.
import type { Dashboard } from "./dashboard";
import type { Site } from "./site";

/** Appends `suffix` to every name, error and value that an application can choose. */
export async function populate(site: Site, suffix = "") {
    const text = (word: string) => word + suffix;
    const queue = text("mail");
    const job = (name: string, payload = {}, options = {}) => ({
        name: text(name),
        queue,
        payload: { [text("key")]: text("value"), ...payload },
        ...options,
    });
    const fail = { fail: text("refused") };

    site.run(["schedule", "nightly", text("report"), "--cron=0 3 29 2 *", `--queue=${queue}`]);
    site.run(["limit", queue, text("tenant"), "--concurrency=2", "--rate=100", "--per=60"]);
    const [dead, done, running] = site.push(
        job("send", fail, { tries: 2, group: text("tenant"), unique: text("unique") }),
        job("render", { result: text("result") }, { track: true }),
        job("convert", { hold: text("halfway") }),
        job("remind", {}, { delay: 3600, id: "reminder-for-invoice-7" }),
    );
    const flow = site.flow(
        "graph",
        job("fetch", {}, { key: "fetch" }),
        job("merge", fail, { key: "merge", after: ["fetch"] }),
        job("publish", {}, { key: "publish", after: ["merge"] }),
    );
    site.startWorker(queue);
    await site.expectState(flow, "failed");
    await site.expectState(done, "done");
    await site.expectQueue(queue, { dead: 2, reserved: 1 });
    return { text, dead, done, running, flow };
}

type Data = Awaited<ReturnType<typeof populate>>;
type Check = (screen: string) => Promise<void>;

/** Opens each screen, waits until it shows the store's data, and calls `check`. */
export async function visitScreens(
    ui: Dashboard,
    { text, dead, done, running, flow }: Data,
    check: Check,
) {
    const item = encodeURIComponent;
    // Each entry has a screen's address, its heading, and a text that it must show.
    const screens = [
        ["", "Overview", text("refused")],
        ["queues", "Queues", text("mail")],
        [`queues/${item(text("mail"))}`, text("mail"), text("tenant")],
        ["jobs", "Jobs", text("remind")],
        [`jobs/${dead}`, text("send"), text("refused")],
        [`jobs/${done}`, text("render"), JSON.stringify(text("result"))],
        [`jobs/${running}`, text("convert"), text("halfway")],
        ["metrics", "Job metrics", text("render")],
        [`metrics/${item(text("send"))}`, text("send"), "Failure rate"],
        ["schedules", "Schedules", text("report")],
        ["flows", "Flows", text("fetch")],
        [`flows/${item(flow)}`, text("fetch"), text("publish")],
        ["doctor", "Doctor", "is reachable"],
        ["workers", "Workers", text("convert")],
        ["dead", "Dead jobs", text("refused")],
    ];
    for (const [address, heading, content] of screens) {
        await ui.open(address);
        await ui.heading().getByText(heading, { exact: true }).waitFor();
        await ui.expectLoaded(content);
        await check(address || "overview");
    }

    await ui.link(text("send")).click();
    await ui.expectLoaded("Traceback");
    await check("a group of dead jobs");
}

/** Opens a confirmation and a form, and calls `check` for each. The form stays open. */
export async function visitDialogs(ui: Dashboard, { text }: Data, check: Check) {
    await ui.open("dead");
    await ui.button("Delete", ui.row(text("send"))).click();
    await ui.button("Delete 1 job", ui.dialog).waitFor();
    await check("a confirmation");
    await ui.confirm("Cancel");

    await ui.open(`queues/${encodeURIComponent(text("mail"))}`);
    await ui.button("Edit").click();
    await ui.dialog.waitFor();
    await check("a form");
}
