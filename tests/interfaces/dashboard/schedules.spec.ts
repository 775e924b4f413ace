// The times on the screen Schedules.
import { expect, test } from "./support/dashboard";

test.use({ timezoneId: "Europe/Berlin", locale: "en-US" });

test("a schedule's runs are shown in its own zone", async ({ ui, site }) => {
    site.run(["schedule", "york", "report", "--cron=0 8 * * mon", "--timezone=America/New_York"]);
    site.run(["schedule", "tokyo", "report", "--cron=0 6 * * mon", "--timezone=Asia/Tokyo"]);
    await ui.open("schedules");
    await expect(ui.row("york").locator("summary")).toContainText(/Mon, .*08:00 E[SD]T/);
    await ui.row("tokyo").locator("summary").click();
    const runs = ui.row("tokyo").getByRole("listitem");
    await expect(runs).toHaveText(Array(5).fill(/^Mon, .*06:00 GMT\+9$/));
});

test("an interval is not rounded", async ({ ui, site }) => {
    site.run(["schedule", "sync", "report", "--every=88200"]);
    await ui.open("schedules");
    await expect(ui.row("sync")).toContainText("Every 1 d 30 min");
});
