// An action applies to the state that the operator saw, and only once (rule F16). A live worker runs
// the jobs, and the tests check what its handlers did.
import { Dashboard, expect, test } from "./support/dashboard";
import { freeze, loseNextReply, Order } from "./support/shop";
import { copies } from "./support/site";

/** The state of a job, and the effects of its handler so far. */
type Result = [state: string, effects: string[]];

interface Case {
    does: string[];
    options?: Record<string, unknown>;
    before: Result;
    /** The button on the job's page, and the one in its dialog. */
    buttons: [string, string?];
    fill?: (ui: Dashboard) => Promise<void>;
    after: Result;
    /** The reply to a second operator, who clicks on an outdated page. */
    again: string;
    /** What another client does between the display and the click. */
    colleague: (order: Order) => void;
    afterColleague: Result;
    refusal: string;
}

const LATER = { delay: 3600 };
const retry = (order: Order) => order.run("retry");
const approve = (order: Order) => order.run("signal", "approved");
const cancel = (order: Order) => order.run("cancel");
const twice = (...effects: string[]) => [...effects, ...effects];

const CASES: Record<string, Case> = {
    Retry: {
        does: ["send", "fail"],
        before: ["dead", ["send"]],
        buttons: ["Retry"],
        after: ["dead", twice("send")],
        again: "has run again",
        colleague: retry,
        afterColleague: ["dead", twice("send")],
        refusal: "has run again",
    },
    "Retry of a saga": {
        does: ["charge", "bug", "ship"],
        before: ["dead", ["charge"]],
        buttons: ["Retry"],
        after: ["done", ["charge", "ship"]],
        again: "is now done",
        colleague: cancel,
        afterColleague: ["dead", ["charge", "refund"]],
        refusal: "has been undone",
    },
    "Retry fresh": {
        does: ["pack", "fail"],
        before: ["dead", ["pack"]],
        buttons: ["Retry fresh", "Retry fresh"],
        after: ["dead", twice("pack")],
        again: "has run again",
        colleague: (order) => order.run("retry", "--fresh"),
        afterColleague: ["dead", twice("pack")],
        refusal: "has run again",
    },
    "Retry from here": {
        does: ["pack", "ship", "fail"],
        before: ["dead", ["pack", "ship"]],
        buttons: ["Retry from here", "Retry"],
        after: ["dead", ["pack", "ship", "ship"]],
        again: "has run again",
        colleague: (order) => order.run("retry", "--step=ship"),
        afterColleague: ["dead", ["pack", "ship", "ship"]],
        refusal: "has run again",
    },
    "Edit and retry": {
        does: ["send", "fail"],
        before: ["dead", ["send"]],
        buttons: ["Edit and retry", "Retry"],
        async fill({ dialog }) {
            const field = dialog.getByLabel("Arguments");
            await field.fill((await field.inputValue()).replace('"send"', '"send mine"'));
        },
        after: ["dead", ["send", "send mine"]],
        again: "has run again",
        colleague: (order) => order.run("retry", '--set=does=["send theirs", "fail"]'),
        afterColleague: ["dead", ["send", "send theirs"]],
        refusal: "has run again",
    },
    "Continue undoing": {
        does: ["charge badly", "give up"],
        before: ["dead", ["charge"]],
        buttons: ["Continue undoing"],
        after: ["dead", ["charge", "refund"]],
        again: "has been undone",
        colleague: retry,
        afterColleague: ["dead", ["charge", "refund"]],
        refusal: "has been undone",
    },
    "Begin again": {
        does: ["charge", "give up"],
        before: ["dead", ["charge", "refund"]],
        buttons: ["Begin again", "Begin again"],
        after: ["dead", twice("charge", "refund")],
        again: "has run again",
        colleague: retry,
        afterColleague: ["dead", twice("charge", "refund")],
        refusal: "has run again",
    },
    Undo: {
        does: ["charge", "bug", "ship", "wait"],
        before: ["dead", ["charge"]],
        buttons: ["Undo", "Undo job"],
        after: ["dead", ["charge", "refund"]],
        again: "has been undone",
        colleague: retry,
        afterColleague: ["delayed", ["charge", "ship"]],
        refusal: "is now delayed",
    },
    "Cancel and undo": {
        does: ["charge", "wait", "commit", "ship", "wait"],
        before: ["delayed", ["charge"]],
        buttons: ["Cancel and undo", "Undo job"],
        after: ["dead", ["charge", "refund"]],
        again: "has been undone",
        colleague: approve,
        afterColleague: ["delayed", ["charge", "ship"]],
        refusal: "can no longer be undone",
    },
    "Send signal": {
        does: ["wait", "deposit", "wait", "balance"],
        before: ["delayed", []],
        buttons: ["Send signal", "Send signal"],
        after: ["delayed", ["deposit"]],
        again: "that wait was answered",
        colleague: cancel,
        afterColleague: ["dead", []],
        refusal: "has already ended",
    },
    "Run now": {
        does: ["send", "fail"],
        options: LATER,
        before: ["delayed", []],
        buttons: ["Run now"],
        after: ["dead", ["send"]],
        again: "is now dead",
        colleague: cancel,
        afterColleague: ["dead", []],
        refusal: "was cancelled meanwhile",
    },
    Reschedule: {
        does: ["send", "fail"],
        options: { ...LATER, tries: 2, backoff: 3600 },
        before: ["delayed", []],
        buttons: ["Reschedule", "Reschedule"],
        fill: ({ dialog }) => dialog.getByLabel("Delay").fill("0"),
        after: ["delayed", ["send"]],
        again: "has run again",
        colleague: retry,
        afterColleague: ["delayed", ["send"]],
        refusal: "has run again",
    },
    Cancel: {
        does: ["send"],
        options: LATER,
        before: ["delayed", []],
        buttons: ["Cancel job", "Cancel job"],
        after: ["dead", []],
        again: "already cancelled",
        colleague: retry,
        afterColleague: ["done", ["send"]],
        refusal: "it is done",
    },
    "Stop now": {
        does: ["send", "hold"],
        before: ["reserved", ["send"]],
        buttons: ["Stop now", "Stop job"],
        after: ["dead", ["send"]],
        again: "already cancelled",
        colleague: (order) => order.run("cancel", "--hard"),
        afterColleague: ["dead", ["send"]],
        refusal: "already cancelled",
    },
    Move: {
        does: ["send", "fail"],
        before: ["dead", ["send"]],
        buttons: ["Move", "Move 1 job"],
        fill: ({ dialog }) => dialog.getByLabel("To queue").fill("other"),
        after: ["dead", ["send"]],
        again: "in the target queue already",
        colleague: retry,
        afterColleague: ["dead", twice("send")],
        refusal: "has run again",
    },
};

/** A double click needs the pointer to stay, because other buttons can move under it. */
async function click(ui: Dashboard, { buttons: [button, submit], fill }: Case, clickCount = 1) {
    const options = { clickCount, delay: 75 };
    if (button === "Retry from here") await ui.step("ship").click();
    await ui.button(button).click(options);
    if (!submit) return;
    await fill?.(ui);
    await ui.button(submit, ui.dialog).click(options);
}

async function show(ui: Dashboard, order: Order, { before }: Case) {
    await order.expect(...before);
    await ui.open(`jobs/${order.id}`);
    await ui.expectLoaded(order.payload.ledger);
    await expect(ui.main.locator(".page-header").getByRole("button").first()).toBeVisible();
}

const status = (ui: Dashboard) => ui.page.getByRole("status");
const expectRefusal = (ui: Dashboard, text: string) =>
    expect(ui.page.getByRole("alert").filter({ hasText: text })).toBeVisible();

for (const [name, action] of Object.entries(CASES)) {
    test(`${name} acts once, despite a double click and a second operator`, async ({
        ui,
        site,
    }) => {
        const order = new Order(site, action.does, action.options);
        const second = new Dashboard(await ui.page.context().newPage(), site);
        site.startWorker("default");
        await show(second, order, action);
        await freeze(second);
        await show(ui, order, action);
        order.repair();

        await click(ui, action, 2);
        await expect(status(ui)).not.toBeEmpty();
        await expect(status(ui).getByRole("alert")).toBeHidden();
        await order.expect(...action.after);
        await expect(ui.dialog).toBeHidden();

        await click(second, action);
        await expectRefusal(second, action.again);
        await order.expect(...action.after);
    });

    test(`${name} is refused after another client has changed the job`, async ({ ui, site }) => {
        const order = new Order(site, action.does, action.options);
        site.startWorker("default");
        await show(ui, order, action);
        await freeze(ui);
        order.repair();
        action.colleague(order);
        await order.expect(...action.afterColleague);

        await click(ui, action);
        await expectRefusal(ui, action.refusal);
        await order.expect(...action.afterColleague);
    });
}

test("Delete spares a job that another client has retried", async ({ ui, site }) => {
    const order = new Order(site, ["send", "fail"]);
    site.startWorker("default");
    await order.expect("dead", ["send"]);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Delete").click();
    await expect(ui.dialog).not.toContainText("Chains");
    retry(order);
    await order.expect("dead", twice("send"));
    await ui.button("Delete job", ui.dialog).click();
    await expectRefusal(ui, "has run again");
    await order.expect("dead", twice("send"));
});

test("a repeated Delete says that the job is gone", async ({ ui, site }) => {
    const order = new Order(site, ["send"], LATER);
    site.startWorker("default");
    await ui.open(`jobs/${order.id}`);
    await ui.button("Delete").click();
    await loseNextReply(ui);
    await ui.button("Delete job", ui.dialog).click();
    await expectRefusal(ui, "It may have received the request.");
    await ui.button("Delete job", ui.dialog).click();
    await expectRefusal(ui, "it does not exist");
    await site.expectQueue("default", { delayed: 0 });
});

test("Cancel succeeds although the job has run meanwhile", async ({ ui, site }) => {
    const order = new Order(site, ["wait", "pack", "wait", "ship"]);
    site.startWorker("default");
    await order.expect("delayed", []);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Cancel job").click();
    approve(order);
    await order.expect("delayed", ["pack"]);
    await ui.confirm("Cancel job");
    await expect(status(ui)).toHaveText("Cancelled the job.");
    await order.expect("dead", ["pack"]);
});

test("the undo of a running job is only requested", async ({ ui, site }) => {
    const order = new Order(site, ["charge", "hold", "ship"]);
    site.startWorker("default");
    await order.expect("reserved", ["charge"]);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Cancel and undo").click();
    await ui.confirm("Undo job");
    await expect(status(ui)).toContainText("Requested the undo.");
    await order.expect("dead", ["charge", "refund"]);
    await expect(ui.step("charge")).toContainText("Undone");
});

test("a job that was cancelled after its commit says what stays", async ({ ui, site }) => {
    const order = new Order(site, ["charge", "commit", "wait"]);
    site.startWorker("default");
    await order.expect("delayed", ["charge"]);
    cancel(order);
    await ui.open(`jobs/${order.id}`);
    await ui.expectLoaded("point of no return stay in effect");
});

test("Reschedule keeps the priority that a colleague has set", async ({ ui, site }) => {
    const order = new Order(site, ["send"], LATER);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Reschedule").click();
    order.run("reschedule", "--priority=9");
    await ui.dialog.getByLabel("Delay").fill("2h");
    await ui.confirm("Reschedule");
    await site.expectJob(order.id, { state: "delayed", priority: 9 });
});

test("Reschedule refuses a time that has passed", async ({ ui, site }) => {
    const order = new Order(site, ["send"], LATER);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Reschedule").click();
    await expect(ui.dialog).toContainText(/Due in .*UTC/);
    await ui.dialog.getByLabel("Time").fill("2020-01-01T09:00");
    await ui.button("Reschedule", ui.dialog).click();
    await expectRefusal(ui, "That time has passed.");
    await site.expectState(order.id, "delayed");
});

test("the editor names the arguments that it does not show", async ({ ui, site }) => {
    const payload = { fail: "x", list: [1, { a: "},:" }], text: "x".repeat(6000), card: "4111" };
    const [id] = site.push({ name: "import", payload, sensitive: ["card"] });
    site.startWorker("default");
    await site.expectState(id, "dead");
    await ui.open(`jobs/${id}`);
    await ui.button("Edit and retry").click();
    const json = '{\n  "fail": "x",\n  "list": [1, {"a": "},:"}]\n}';
    await expect(ui.dialog.getByLabel("Arguments")).toHaveValue(json);
    await expect(ui.dialog).toContainText("Too long to show here, and kept unchanged: text.");
    await expect(ui.dialog).toContainText("Hidden, and kept unchanged: card.");
});

// ---- pushes

/** Confirms a dialog, loses the reply, waits for the pushed job, and confirms again. */
async function confirmTwice(ui: Dashboard, label: string, hasRun: () => Promise<void>) {
    await loseNextReply(ui);
    await ui.button(label, ui.dialog).click();
    await expectRefusal(ui, "did not respond");
    await hasRun();
    await ui.confirm(label);
}

test("Run again pushes once for each opened dialog", async ({ ui, site }) => {
    const order = new Order(site, ["send"]);
    site.startWorker("default");
    await order.expect("done", ["send"]);
    await ui.open(`jobs/${order.id}`);
    await ui.button("Run again").click();
    order.run("rerun");
    await confirmTwice(ui, "Push new job", () => order.expect("done", copies(3, "send")));
    await expect(ui.link("View earlier job")).toBeVisible();
    await site.expectQueue("default", { backlog: 0, reserved: 0 });
    await order.expect("done", copies(3, "send"));
});

test("selected jobs run again once", async ({ ui, site }) => {
    const order = new Order(site, ["send"]);
    site.startWorker("default");
    await order.expect("done", ["send"]);
    await ui.open("jobs?state=done");
    await ui.jobRows().getByRole("checkbox").check();
    await ui.button("Run again").click();
    await confirmTwice(ui, "Rerun 1 job", () => order.expect("done", twice("send")));
    await site.expectQueue("default", { backlog: 0, reserved: 0 });
    await order.expect("done", twice("send"));
});

test("a schedule's Run now pushes once for each opened dialog", async ({ ui, site }) => {
    const order = new Order(site, ["send"], LATER);
    site.run(["schedule", "report", "order", JSON.stringify(order.payload), "--cron=0 3 29 2 *"]);
    site.startWorker("default");
    await ui.open("schedules");
    await ui.button("Run now").click({ clickCount: 2, delay: 75 });
    await expect(ui.dialog).toContainText("the last and next run of report stay as they are");
    await confirmTwice(ui, "Push job", () => order.expect("delayed", ["send"]));
    await ui.link("View job", status(ui)).click();
    await expect(ui.main.locator(".page-header")).toContainText("Done");
    await site.expectQueue("default", { ready: 0, reserved: 0 });
    await order.expect("delayed", ["send"]);

    await ui.open("schedules");
    await ui.button("Run now").click();
    await ui.confirm("Push job");
    await order.expect("delayed", twice("send"));
});

// ---- many jobs

for (const how of ["Retry all", "a selection"]) {
    async function openRetry(ui: Dashboard, rows: number) {
        await ui.open("jobs?state=dead");
        await expect(ui.jobRows()).toHaveCount(rows);
        if (how === "Retry all") return ui.button(how).click();
        for (const box of await ui.jobRows().getByRole("checkbox").all()) await box.check();
        await ui.button("Retry").click();
    }

    test(`${how} skips an undone job, and says so`, async ({ ui, site }) => {
        const undone = new Order(site, ["charge", "give up"]);
        const failed = new Order(site, ["send", "fail"]);
        site.startWorker("default");
        await undone.expect("dead", ["charge", "refund"]);
        await failed.expect("dead", ["send"]);
        await openRetry(ui, 2);
        await expect(ui.page.locator("tbody tr", { hasText: "Undone" })).toHaveCount(1);
        await expect(ui.dialog).toContainText("For 1 job, a retry would make undone steps");
        await ui.expectAccessible("a retry that skips an undone job");
        await ui.confirm("Retry 1 job");
        await expect(status(ui)).toHaveText("Retried 1 job. Skipped 1 undone job.");
        await failed.expect("dead", twice("send"));
        await undone.expect("dead", ["charge", "refund"]);
    });

    test(`${how} begins an undone job again on request`, async ({ ui, site }) => {
        const order = new Order(site, ["charge", "give up"]);
        site.startWorker("default");
        await order.expect("dead", ["charge", "refund"]);
        await openRetry(ui, 1);
        await ui.dialog.getByLabel("Begin undone jobs again").check();
        await ui.confirm("Retry 1 job");
        await order.expect("dead", twice("charge", "refund"));
    });

    test(`${how} retries once, after a lost reply or a colleague`, async ({ ui, site }) => {
        const [mine, theirs] = [0, 1].map(() => new Order(site, ["send", "fail"]));
        site.startWorker("default");
        await site.expectQueue("default", { dead: 2 });
        await openRetry(ui, 2);
        await expect(ui.dialog).toContainText("Retry 2 jobs?");
        retry(theirs);
        await theirs.expect("dead", twice("send"));

        await loseNextReply(ui);
        await ui.button("Retry 2 jobs", ui.dialog).click();
        await expectRefusal(ui, "did not respond");
        await mine.expect("dead", twice("send"));
        await ui.button("Retry 2 jobs", ui.dialog).click();
        await expect(
            ui.page.getByText(/^Retried 0 jobs\. .*(no longer|has run again)/),
        ).toBeVisible();
        for (const order of [mine, theirs]) await order.expect("dead", twice("send"));
    });
}

for (const verb of ["Cancel", "Move", "Delete", "Run"]) {
    test(`${verb} all acts once, and leaves a job that a colleague has run`, async ({
        ui,
        site,
    }) => {
        const [mine, theirs] = [0, 1].map(() => new Order(site, ["send"], LATER));
        site.startWorker("default");
        await ui.open("jobs?state=delayed&queue=default");
        await ui.button(verb === "Run" ? "Run all now" : `${verb} all`).click();
        if (verb === "Move") await ui.dialog.getByLabel("To queue").fill("other");
        await expect(ui.dialog).toContainText(`${verb} 2 jobs?`);
        retry(theirs);
        await theirs.expect("done", ["send"]);
        const later = new Order(site, ["send"], LATER);

        await confirmTwice(ui, `${verb} 2 jobs`, () => site.expectQueue("default", { delayed: 1 }));
        await expect(status(ui)).toContainText("0 jobs. 2 no longer matched, probably because");
        await site.expectQueue("default", { ready: 0, reserved: 0 });
        expect(mine.effects()).toEqual(verb === "Run" ? ["send"] : []);
        await theirs.expect("done", ["send"]);
        await site.expectJob(later.id, { state: "delayed", queue: "default" });
    });
}

test("Stop all spares the jobs that start in the freed slots", async ({ ui, site }) => {
    site.run(["limit", "default", "shop", "--concurrency=1", "--force"]);
    const [first, next] = [0, 1].map(() => new Order(site, ["send", "hold"], { group: "shop" }));
    site.startWorker("default");
    await first.expect("reserved", ["send"]);
    await ui.open("jobs?state=running");
    await ui.button("Stop all").click();
    await expect(ui.dialog).toContainText("Stop 1 job?");
    cancel(first);
    await next.expect("reserved", ["send"]);
    await ui.confirm("Stop 1 job");
    await expect(status(ui)).toContainText("1 no longer matched.");
    await site.expectJob(next.id, { state: "reserved" });
});

test("Delete all spares older jobs that have come to match", async ({ ui, site }) => {
    const [, later] = site.push({ name: "send" }, { name: "send", ...LATER });
    await ui.open("jobs?state=ready");
    await ui.button("Delete all").click();
    await expect(ui.dialog).toContainText("Only the counted jobs are affected.");
    site.run(["retry", later]);
    await ui.confirm("Delete 1 job");
    await expect(status(ui)).toHaveText("Deleted 1 job.");
    await site.expectState(later, "ready");
});

test("a group of undone jobs is marked", async ({ ui, site }) => {
    const order = new Order(site, ["charge", "give up"]);
    site.startWorker("default");
    await order.expect("dead", ["charge", "refund"]);
    await ui.open("dead");
    await expect(ui.row("order").locator(".badge")).toHaveText("Undone");
});

test("an interrupted bulk action says how far it got, and continues", async ({
    ui,
    site,
    page,
}) => {
    site.push(...copies(2, { name: "first" }), ...copies(3, { name: "second" }));
    await ui.open("jobs?state=ready");
    await ui.button("Cancel all").click();
    await expect(ui.dialog).toContainText("Cancel 5 jobs?");
    // The first request cancels two jobs, and the network fails before the next.
    await page.route("**/api/bulk/cancel?*", async (route) => {
        const url = route.request().url();
        if (url.includes("after=")) return route.abort();
        const json = await (await route.fetch({ url: `${url}&name=first` })).json();
        await route.fulfill({ json: { ...json, complete: false, next: "more" } });
    });
    await ui.button("Cancel 5 jobs", ui.dialog).click();
    await expectRefusal(ui, "Cancelled at least 2 of 5 jobs before an error.");
    await expect(ui.button("Keep jobs", ui.dialog)).toBeHidden();

    await page.unrouteAll();
    await ui.confirm("Cancel 5 jobs");
    await expect(status(ui)).toHaveText("Cancelled 5 jobs.");
});

test("Cancel all says which jobs a worker must still undo", async ({ ui, site }) => {
    const order = new Order(site, ["charge", "wait"]);
    site.startWorker("default");
    await order.expect("delayed", ["charge"]);
    await ui.open("jobs?state=delayed");
    await ui.button("Cancel all").click();
    await ui.confirm("Cancel 1 job");
    await expect(status(ui)).toContainText("A worker must still stop or undo 1 of them.");
    await order.expect("dead", ["charge", "refund"]);
});
