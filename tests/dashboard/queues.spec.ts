// The table of queues: its order, and what it says about waiting jobs.
import { expect, test, type Dashboard } from "./support/dashboard";
import { copies } from "./support/site";

const header = (ui: Dashboard, name: string) =>
    ui.main.getByRole("columnheader", { name, exact: true });
const names = (ui: Dashboard) => ui.main.locator("tbody td:first-child a");

test("the keyboard sorts the queues of all pages, and the URL keeps the order", async ({
    ui,
    site,
    page,
}) => {
    site.push(...Array.from({ length: 205 }, (_, i) => ({ name: "job", queue: `q${i}` })));
    site.push(...copies(3, { name: "job", queue: "zip" }));
    await ui.open("queues");
    await expect(header(ui, "Queue")).toHaveAttribute("aria-sort", "ascending");
    await ui.link("Next page").click();
    await expect(names(ui).first()).toHaveText("q50");

    await ui.button("Ready").press("Enter");
    await expect(names(ui).first()).toHaveText("zip");
    await page.reload();
    await expect(names(ui).first()).toHaveText("zip");
    await expect(header(ui, "Ready")).toHaveAttribute("aria-sort", "descending");
    await expect(ui.main.locator("[aria-sort]")).toHaveCount(1);

    await ui.button("Ready").press("Space");
    await expect(header(ui, "Ready")).toHaveAttribute("aria-sort", "ascending");
    await expect(names(ui).first()).toHaveText("q0");
    await expect(ui.button("Ready")).toBeFocused();
});

test("the overview's queues can be sorted on a phone", async ({ ui, site, page }) => {
    await page.setViewportSize({ width: 375, height: 720 });
    site.push(...[..."abcdefghijj"].map((queue) => ({ name: "job", queue })));
    await ui.open("");
    await ui.button("Ready").click();
    await expect(names(ui).first()).toHaveText("j");
    await ui.link("View all 10").click();
    await expect(names(ui)).toHaveText([..."jabcdefghi"]);
});
