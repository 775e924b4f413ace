// Checks that apply to every screen: accessibility, small displays, hostile data and empty states.
import { readFileSync } from "node:fs";
import { expect, test } from "./support/dashboard";
import { populate, visitDialogs, visitScreens } from "./support/screens";

const PHONE = { width: 375, height: 720 };
const HOSTILE = `"'></script><img src=x onerror=alert(1)><svg/onload=alert(2)>/../%2F?a=b&c+#{{7}}`;

test("every screen is accessible in both themes", async ({ ui, site, page }) => {
    async function checkThemes(screen: string) {
        for (const colorScheme of ["light", "dark"] as const) {
            await page.emulateMedia({ colorScheme });
            await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
            await ui.expectAccessible(`${screen}, ${colorScheme} theme`);
        }
    }

    const data = await populate(site);
    await visitScreens(ui, data, checkThemes);
    await visitDialogs(ui, data, checkThemes);
    await page.keyboard.press("Escape");
    await page.getByRole("button", { name: "Sign out" }).click();
    await expect(ui.heading()).toHaveText("Sign in");
    await checkThemes("sign-in");
});

test("hostile names, payloads and errors are shown as text", async ({ ui, site, page }) => {
    async function check(screen: string) {
        await expect(page.locator("[onerror], [onload], body script"), screen).toHaveCount(0);
        await ui.expectNoSidewaysScrolling(screen);
    }

    const data = await populate(site, HOSTILE);
    await visitScreens(ui, data, check);
    await visitDialogs(ui, data, check);

    // The names also have to survive the way back to the server.
    await ui.dialog.getByLabel("Concurrency").fill("7");
    await ui.confirm("Save limit");
    await site.expectOnly("limits", { group: data.text("tenant"), concurrency: 7 });
    await ui.button("Pause").click();
    await ui.confirm("Pause");
    await site.expectQueue(data.text("mail"), { paused: true });
    await ui.open(`jobs?search=${encodeURIComponent(data.text("remind"))}`);
    await expect(ui.link(data.text("remind"))).toBeVisible();
    await ui.open(`jobs/${encodeURIComponent(HOSTILE)}`);
    await expect(ui.main).toContainText(HOSTILE);
});

test("every screen fits a phone, even with long names", async ({ ui, site, page }) => {
    await page.setViewportSize(PHONE);
    const data = await populate(site, "_W".repeat(40));
    await visitScreens(ui, data, async (screen) => {
        await ui.expectNoSidewaysScrolling(screen);
        await ui.expectAccessible(`${screen} on a phone`);
    });
    await ui.section("Dead jobs").click();
    await ui.expectLoaded(data.text("refused"));
});

test("warnings show their buttons on a phone, and fold if many", async ({ ui, site, page }) => {
    await page.setViewportSize(PHONE);
    for (const tag of "abcd") site.run(["pause", "mail", `--tag=${tag.repeat(20)}`, "--force"]);
    await ui.open("queues");
    const buttons = ui.button("Resume", ui.warnings());
    await expect(buttons.nth(1)).toBeInViewport({ ratio: 1 });
    await expect(buttons).toHaveCount(2);
    await ui.button("Show all 4 warnings").click();
    await expect(buttons).toHaveCount(4);
    await ui.expectAccessible("many warnings");
});

test("a relative time is not cut to whole hours or days", async ({ ui, site }) => {
    site.push({ name: "soon", delay: "118m" }, { name: "later", delay: "47h" });
    await ui.open("jobs?state=delayed");
    await expect(ui.row("soon")).toContainText(/in 1 h 5\d min/);
    await expect(ui.row("later")).toContainText(/in 1 d 2\d h/);
});

test("an empty store and a wrong address are explained", async ({ ui }) => {
    await ui.open("");
    for (const [section, text] of [
        ["Jobs", "No jobs"],
        ["Dead jobs", "No dead jobs"],
        ["Workers", "No workers are running"],
        ["Schedules", "No schedules"],
        ["Flows", "No flows"],
        ["Queues", "No queues yet"],
    ]) {
        await ui.section(section).click();
        await ui.expectLoaded(text);
    }
    await ui.expectAccessible("an empty screen");
    await ui.open("jobs/unknown");
    await ui.expectLoaded("Not found");
    await ui.open("nowhere");
    await expect(ui.heading()).toHaveText("Page not found");
});

test("the chosen theme overrides the system's and survives a reload", async ({ ui, page }) => {
    await ui.open("doctor");
    await page.getByRole("button", { name: "Dark theme" }).click();
    await page.reload();
    await expect(ui.heading()).toHaveText("Doctor");
    await expect(page.locator("html")).toHaveAttribute("data-theme", "dark");
});

for (const [format, visible] of Object.entries({
    php: /^#0 app\/Jobs\/Order.*4 library frames: laravel.*refused in vendor.*#0 app\/Supplier/s,
    python: /1 library frame: socket.*OSError: refused.*File "shop\/tasks.py".*raise Down/s,
    faulthandler: /1 library frame: django.*File "shop\/tasks.py", line 15 in report/s,
})) {
    test(`a ${format} trace has short paths and folded libraries`, async ({ ui, site, page }) => {
        const trace = readFileSync(
            new URL(`support/traces/${format}.txt`, import.meta.url),
            "utf8",
        );
        const [id] = site.push({ name: "order" });
        await page.route(`**/api/jobs/${id}`, async (route) => {
            const job = await (await route.fetch()).json();
            await route.fulfill({ json: { ...job, last_error: { trace } } });
        });
        await ui.open(`jobs/${id}`);
        const shown = ui.main.getByRole("group", { name: "Stack trace" });
        await expect(shown).toHaveText(visible, { useInnerText: true });
        await expect(shown).not.toContainText("Folded", { useInnerText: true });
        await shown.locator("summary").first().click();
        await expect(shown).toContainText("Folded", { useInnerText: true });
        await page.unrouteAll({ behavior: "wait" });
    });
}
