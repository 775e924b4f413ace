// Long names must not push a table's columns or buttons out of view.
import { expect, test, type Dashboard } from "./support/dashboard";
import { editReplies } from "./support/replies";
import { populate } from "./support/screens";

const HOST = "ip-10-0-143-217.eu-central-1.compute.internal";
const LONG = "SynchronizeCustomerInvoices".repeat(5).slice(0, 113);

/** Returns the buttons and cells that stick out of their table's card. */
const findClipped = (ui: Dashboard, selector: string) =>
    ui.main.locator(`.table ${selector}`).evaluateAll((elements) =>
        elements
            .filter((element) => {
                const card = element.closest(".card")!.getBoundingClientRect();
                const { left, right, width } = element.getBoundingClientRect();
                return width > 0 && (left < card.left || right > card.right);
            })
            .map((element) => element.textContent),
    );

test.afterEach(({ page }) => page.unrouteAll({ behavior: "ignoreErrors" }));

// Between a phone and a laptop, a table with many columns may scroll beside its buttons.
for (const [width, selector] of [
    [1280, ":is(td, .button)"],
    [900, ".button"],
    [375, ":is(td, .button)"],
] as const) {
    test(`tables with long names keep their buttons in view at ${width} px`, async ({
        ui,
        site,
        page,
    }) => {
        await page.setViewportSize({ width, height: 900 });
        const { text, flow } = await populate(site, LONG);
        const cron = "0,5,10,15,20,25,30,35,40,45,50,55 8,9,10,11,12,13,14,15 29 2 *";
        const zone = "--timezone=America/Argentina/Buenos_Aires";
        site.run(["schedule", text("report"), text("report"), `--cron=${cron}`, zone]);
        site.push({ name: "send", queue: "unserved" }, { name: "send", queue: "paused" });
        site.run(["pause", "paused", "--ttl=2h", "--note=the mail relay is down"]);
        await editReplies(ui, "workers", ({ workers }) => ({
            workers: workers.map((worker: { pid: number }) => ({
                ...worker,
                host: HOST,
                id: `${HOST.slice(0, 36)}:${worker.pid}:a1b2c3000f2e`,
            })),
        }));

        for (const [screen, content] of [
            ["", text("refused")],
            ["queues", "unserved"],
            [`queues/${text("mail")}`, text("tenant")],
            ["dead", text("refused")],
            ["metrics", text("render")],
            ["workers", text("convert")],
            ["schedules", cron],
            ["flows", text("fetch")],
            [`flows/${flow}`, text("publish")],
            ["doctor", "is reachable"],
        ]) {
            await ui.open(screen);
            await ui.expectLoaded(content);
            expect.soft(await findClipped(ui, selector), screen).toEqual([]);
        }
    });
}
