// Resolves ordinary incidents from the overview, each in at most three clicks.
import { expect, test } from "./support/dashboard";

test("a hanging job is stopped", async ({ ui, site }) => {
    site.push({ name: "export", payload: { hang: true } });
    site.startWorker("default");
    await ui.open("");

    await ui.link("export", ui.card("Longest running jobs")).click();
    await ui.button("Stop now").click();
    await ui.confirm("Stop job");
    await site.expectQueue("default", { reserved: 0, cancelled: 1 });
});
