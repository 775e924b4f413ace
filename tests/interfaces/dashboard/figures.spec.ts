// Compares the charts and figures with a day whose true values the test knows.
import { expect, test, type Dashboard } from "./support/dashboard";
import { seedDay, type Attempt, type Day } from "./support/seeded-day";

/** The texts of all legends at one time, by chart and series: "Backlog: Peak" is "1,520". */
type Legends = Record<string, string>;

/** Moves the pointer across a chart, which all charts follow. The keys are times, like "09:48". */
async function readLegends(ui: Dashboard): Promise<Record<string, Legends>> {
    const plot = ui.main.locator(".u-over").first();
    await plot.scrollIntoViewIfNeeded();
    return plot.evaluate(async (element) => {
        const found: Record<string, Record<string, string>> = {};
        const { left, top, width } = element.getBoundingClientRect();
        const STEPS = 200; // more than any chart has points
        for (let i = 0.5; i < STEPS; i++) {
            const position = { clientX: left + (width * i) / STEPS, clientY: top + 20 };
            element.dispatchEvent(new MouseEvent("mousemove", { ...position, movementX: 1 }));
            await new Promise(requestAnimationFrame);
            for (const legend of document.querySelectorAll(".legend")) {
                const title = legend.parentElement!.querySelector("h2")!.textContent;
                const time = legend.querySelector(".legend-time")?.textContent!.slice(0, 5) ?? "";
                for (const value of legend.querySelectorAll("strong")) {
                    const series = value.parentElement!.firstChild!.textContent;
                    (found[time] ??= {})[`${title}: ${series}`] = value.textContent!;
                }
            }
        }
        return found;
    });
}

/** Returns a number like "1,520" or "1.1 s", with times in ms, and the unit of its last digit. */
function parse(text: string) {
    const [, whole, fraction = "", unit] = /^([\d,]+)(?:\.(\d+))?(%| ms| s)?$/.exec(text) ?? [];
    const scale = unit === " s" ? 1000 : 1;
    return {
        value: Number(`${whole?.replace(",", "")}.${fraction}`) * scale,
        precision: 10 ** -Math.max(fraction.length, unit === " s" || unit === "%" ? 1 : 0) * scale,
    };
}

function isRoundedFrom(truth: number, text = ""): boolean {
    const { value, precision } = parse(text);
    return Math.abs(value - truth) <= precision * 0.5001;
}

/** Buckets end at powers of two, and their bounds are rounded outwards. */
function isBucketOf(truth: number, text = ""): boolean {
    const [from, to] = text.split(" to ").map(parse);
    const end = 2 ** Math.ceil(Math.log2(truth));
    const isWithinRounding = (excess: number, unit: number) => excess >= 0 && excess < unit;
    return (
        isWithinRounding(end / 2 - from.value, from.precision) &&
        isWithinRounding(to.value - end, to.precision)
    );
}

const sum = (values: number[]) => values.reduce((a, b) => a + b, 0);
const mean = (values: number[]) => sum(values) / values.length;
const percentile = (values: number[], percent: number) =>
    values.toSorted((a, b) => a - b)[Math.ceil((values.length * percent) / 100) - 1];
const countFailed = (attempts: Attempt[]) => attempts.filter((a) => a.hasFailed).length;

type Truth = Record<string, number>;

function queueTruth(attempts: Attempt[], backlogs: Day["backlogs"], step: number): Truth {
    const failed = countFailed(attempts);
    const backlogAt = (minute: number) =>
        sum(backlogs.filter((b) => b.minute === minute).map((b) => b.jobs));
    const truth: Truth = {
        "Throughput per minute: Done": (attempts.length - failed) / step,
        "Throughput per minute: Failed": failed / step,
        "Backlog: Peak": Math.max(...backlogs.map(({ minute }) => backlogAt(minute))),
        "Failure rate: Failed attempts": (100 * failed) / attempts.length,
    };
    for (const [title, times] of [
        ["Wait time", attempts.map((a) => a.waitMs)],
        ["Run time", attempts.map((a) => a.runMs)],
    ] as const) {
        truth[`${title}: Mean`] = mean(times);
        for (const p of [50, 95, 99]) truth[`${title}: p${p}`] = percentile(times, p);
    }
    return truth;
}

function jobTypeTruth(attempts: Attempt[]): Truth {
    const failed = countFailed(attempts);
    return {
        "Attempts per 10 min: Done": attempts.length - failed,
        "Attempts per 10 min: Failed": failed,
        "Failure rate: Failed attempts": (100 * failed) / attempts.length,
        "Run time: Mean": mean(attempts.map((a) => a.runMs)),
    };
}

interface View {
    screen: string;
    minutes: number;
    /** The minutes per point. */
    step: number;
    queue?: string;
    name?: string;
}

/** Checks every interval that the seeded day covers, except those about to leave the chart. */
async function expectTrueCharts(ui: Dashboard, day: Day, { minutes, step, queue, name }: View) {
    const shown = await readLegends(ui);
    const from = Math.max(day.firstMinute, day.lastMinute - minutes + 10);
    const wrong: string[] = [];
    let checked = 0;
    for (let at = Math.ceil(from / step) * step; at + step <= day.lastMinute; at += step) {
        const isSelected = (item: { minute: number; queue: string }) =>
            item.minute >= at && item.minute < at + step && (!queue || item.queue === queue);
        const attempts = day.attempts.filter((a) => isSelected(a) && (!name || a.name === name));
        const truth = name
            ? jobTypeTruth(attempts)
            : queueTruth(attempts, day.backlogs.filter(isSelected), step);
        const time = new Date(at * 60_000).toISOString().slice(11, 16);
        for (const [series, value] of Object.entries(truth)) {
            const text = shown[time]?.[series];
            const isTrue = /: p\d+$/.test(series) ? isBucketOf : isRoundedFrom;
            if (!isTrue(value, text)) wrong.push(`${time} ${series} is ${value}, not "${text}"`);
        }
        checked++;
    }
    expect(wrong.slice(0, 10)).toEqual([]);
    expect(checked * step).toBeGreaterThan(minutes / 2);
}

const VIEWS: View[] = [
    { screen: "?minutes=60", minutes: 60, step: 1 },
    { screen: "?minutes=1440", minutes: 1440, step: 12 },
    { screen: "queues/mail?minutes=60", minutes: 60, step: 1, queue: "mail" },
    { screen: "queues/mail?minutes=1440", minutes: 1440, step: 12, queue: "mail" },
    { screen: "metrics/send?minutes=60", minutes: 60, step: 10, name: "send" },
    { screen: "metrics/send?minutes=1440", minutes: 1440, step: 10, name: "send" },
];

for (const view of VIEWS) {
    test(`the charts of #/${view.screen} show the true figures`, async ({ ui, site }) => {
        const day = seedDay(site);
        await ui.open("doctor"); // so that the charts of the first screen cannot be read by mistake
        await expect(ui.heading()).toHaveText("Doctor");
        await ui.open(view.screen);
        await expect(ui.main.getByRole("img", { name: /^Failure rate.* is [1-9]/ })).toBeVisible();
        await expectTrueCharts(ui, day, view);
    });
}

test("a minute that has just begun is not extrapolated", async ({ ui, site, page }) => {
    seedDay(site);
    await page.route("**/api/overview?*", async (route) => {
        const json = await (await route.fetch()).json();
        const [previous, last] = json.series.slice(-2);
        if (last) {
            Object.assign(previous, { at: "2027-01-01T09:59:00Z", done: 7 });
            Object.assign(last, { at: "2027-01-01T10:00:00Z", done: 19 });
        }
        await route.fulfill({ json: { ...json, series_end: "2027-01-01T10:00:15Z" } });
    });
    await ui.open("?minutes=60");
    await expect(ui.card("Throughput per minute")).toContainText(/09:59 UTC\s*Done 7/);
    await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("a job type's charts keep the queue and period of its row", async ({ ui, site }) => {
    const day = seedDay(site);
    await ui.open("metrics?minutes=1440");
    await ui.link("send", ui.row("video")).click();
    await ui.expectLoaded("Attempts per 10 min");
    const view = { screen: "", minutes: 1440, step: 10, name: "send", queue: "video" };
    await expectTrueCharts(ui, day, view);
    await expect(ui.main).toContainText("In the queue video");
});

test("the overview's figures are the exact mean and the range of the p95", async ({ ui, site }) => {
    const day = seedDay(site);
    await ui.open("?minutes=1440");
    await ui.expectLoaded("in 24 hours");
    const stat = ui.main.getByRole("listitem").filter({ hasText: "Run time (mean)" });
    const times = day.attempts.map((attempt) => attempt.runMs);
    expect(isRoundedFrom(mean(times), await stat.locator("strong").innerText())).toBe(true);
    expect(percentile(times, 95)).toBeGreaterThan(4096);
    await expect(stat).toContainText("p95: 4 s to 8.2 s");
});

test("Job metrics names the period that its figures cover", async ({ ui, site, page }) => {
    seedDay(site);
    const reply = page.waitForResponse(/api\/names\?/);
    await ui.open("metrics?queue=mail&sort=done");
    const { span, names } = await (await reply).json();
    await expect(ui.main).toContainText(/The last 1 h( \d+ min)?Counted/);
    const rate = await ui.row(names[0].name).locator('[data-label="Per minute"]').innerText();
    expect(isRoundedFrom(names[0].done / (span / 60), rate)).toBe(true);
});
