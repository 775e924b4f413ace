// The dashboard inside an application, behind Django's login.
import { readFileSync } from "node:fs";
import { expect, test } from "./support/dashboard";

test("Django shows the dashboard according to the user's permissions", async ({
    page,
    site,
    ui,
}) => {
    const queue = "mail/100%";
    const [id] = site.push({ name: "remind", queue, tags: ["user:7"] });
    const origin = await site.serveDjango();
    const url = `${origin}/ops/jobs/`;

    async function logIn(name: string) {
        await expect(page).toHaveURL(/accounts\/login/);
        await page.getByLabel("Username").fill(name);
        await page.getByLabel("Password").fill(name);
        await page.getByRole("button", { name: "Log in" }).click();
        await expect(page).toHaveURL(/ops\/jobs\/(#.*)?$/);
    }
    const statusOf = async (method: string, path: string) =>
        (await page.request.fetch(url + path, { method })).status();

    expect(await statusOf("GET", "api/jobs")).toBe(403);
    await page.goto(url);
    await logIn("guest");
    await expect(ui.heading()).toHaveText("403 Forbidden");
    expect(await statusOf("GET", "api/jobs")).toBe(403);

    await page.context().clearCookies();
    await page.goto(url);
    await logIn("viewer");
    await ui.expectLoaded("You may view jobs, but not change them.");
    await expect(page.getByRole("button", { name: "Sign out" })).toHaveCount(0);
    await ui.section("Jobs").click();
    await ui.link("user:7").click();
    await ui.expectLoaded("Searched 1 job and found 1.");
    await expect(ui.button("Pause tag")).toBeHidden();

    await page.context().clearCookies();
    await ui.button("Sign in again").click();
    await logIn("operator");
    await page.goto(`${url}#/queues/${encodeURIComponent(queue)}`);
    expect(await statusOf("POST", `api/jobs/${id}/cancel`), "without a CSRF token").toBe(403);
    await ui.button("Pause").click();
    await ui.confirm("Pause");
    await site.expectQueue(queue, { paused: true, ready: 1 });
    await expect(ui.main).toContainText("Set by operator");
    await expect
        .poll(() => readFileSync(`${site.directory}/django.log`, "utf8"))
        .toMatch(/user='operator' status=200 POST api\/queues\/mail.*\/pause/);

    await page.goto(`${origin}/bare#/jobs/${id}`);
    await ui.expectLoaded("Payloads are hidden");
});
