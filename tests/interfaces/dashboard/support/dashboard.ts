// The fixtures of the browser tests, and the steps and assertions that several of them need.
import AxeBuilder from "@axe-core/playwright";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import { Site, TOKEN } from "./site";

export { expect };

/** Rules of WCAG levels A and AA that axe does not run by default. */
const EXTRA_RULES = {
    "label-content-name-mismatch": { enabled: true },
    "target-size": { enabled: true },
};

export class Dashboard {
    readonly main: Locator;
    readonly dialog: Locator;

    constructor(
        readonly page: Page,
        private readonly site: Site,
    ) {
        this.main = page.getByRole("main");
        this.dialog = page.getByRole("dialog");
    }

    /** Shows a screen, such as "jobs?state=dead". The first call starts a server and signs in. */
    async open(screen: string) {
        if (!this.site.url) await this.site.serve();
        if (!this.page.url().startsWith(this.site.url)) {
            await this.page.goto(`${this.site.url}#token=${TOKEN}`);
            await expect(this.heading()).toHaveText("Overview");
        }
        await this.page.goto(`${this.site.url}#/${screen}`);
    }

    heading = () => this.page.getByRole("heading", { level: 1 });
    link = (name: string, scope = this.main) => scope.getByRole("link", { name, exact: true });
    button = (name: string, scope = this.main) => scope.getByRole("button", { name, exact: true });
    row = (text: string) => this.main.getByRole("row").filter({ hasText: text });
    card = (name: string) => this.main.getByRole("region", { name, exact: true });
    step = (title: string) =>
        this.card("Steps").locator("summary", { has: this.page.getByText(title, { exact: true }) });
    section = (name: string) =>
        this.link(name, this.page.getByRole("navigation", { name: "Main" }));
    tab = (name: string) =>
        this.main.getByRole("navigation", { name: "Job state" }).getByRole("link", { name });
    table = () => this.main.getByRole("table", { name: "Jobs", exact: true });
    jobRows = () => this.table().locator("tbody tr");
    searchBox = () => this.main.getByRole("combobox", { name: "Search jobs" });
    warnings = () => this.main.getByRole("list", { name: "Warnings" });

    async search(text: string) {
        await this.searchBox().fill(text);
        await this.searchBox().press("Enter");
    }

    /** Submits the open dialog, and waits until it has closed after a success. */
    async confirm(label: string) {
        await this.button(label, this.dialog).click();
        await expect(this.dialog).toBeHidden();
    }

    async expectLoaded(text: string) {
        await expect(this.main).toContainText(text);
        await expect(this.page.getByRole("progressbar", { name: "Loading" })).toHaveCount(0);
    }

    /** Fails the test, without ending it, if axe finds a violation. */
    async expectAccessible(description: string) {
        // The default mode opens a second page for each run, which only helps with iframes.
        const { violations } = await new AxeBuilder({ page: this.page })
            .setLegacyMode()
            .options({ resultTypes: ["violations"], preload: false, rules: EXTRA_RULES })
            .analyze();
        const found = violations.flatMap(({ id, nodes }) =>
            nodes.map((n) => `${id}: ${n.html} ${n.failureSummary}`),
        );
        expect.soft(found, description).toEqual([]);
    }

    async expectNoSidewaysScrolling(description: string) {
        const overflow = await this.page.evaluate(
            () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
        );
        expect.soft(overflow, description).toBeLessThanOrEqual(0);
    }
}

/** Collects what no test may cause: exceptions, alerts, CSP violations and external requests. */
async function watch(page: Page): Promise<string[]> {
    const incidents: string[] = [];
    page.on("pageerror", (error) => incidents.push(`exception: ${error.stack}`));
    page.on("dialog", (dialog) => {
        incidents.push(`injected script: ${dialog.message()}`);
        void dialog.dismiss();
    });
    page.on("request", (request) => {
        if (!/^(data:|http:\/\/127\.0\.0\.1:)/.test(request.url())) incidents.push(request.url());
    });
    await page.addInitScript(() =>
        addEventListener("securitypolicyviolation", (event) => {
            throw new Error(`${event.blockedURI} violates ${event.violatedDirective}`);
        }),
    );
    return incidents;
}

export const test = base.extend<{ site: Site; ui: Dashboard }>({
    site: async ({}, use) => {
        const site = new Site();
        await use(site);
        await site.close();
    },
    ui: async ({ page, site }, use) => {
        const incidents = await watch(page);
        await use(new Dashboard(page, site));
        expect(incidents).toEqual([]);
    },
});
