// The page of examples/assistant, which doc/guides/language-models.md builds.
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { expect, test } from "./support/dashboard";
import { freePort } from "./support/proxies";
import { PYTHON, type Site } from "./support/site";

const EXAMPLE = join(process.env.JOBQ_SRCDIR ?? "../../..", "examples/assistant");
/** The stand-in's answer to this question is among its longest. */
const QUESTION = "What comes after 18?";
const ANSWER = `I count:${Array.from({ length: 47 }, (_, i) => ` ${i + 1},`).join("")} done.`;

/** Starts a server, and returns its address when it answers. */
async function serve(site: Site, args: (port: number) => string[]) {
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    site.start(PYTHON, args(port), { cwd: EXAMPLE }).stdout.resume();
    await expect(() => fetch(url)).toPass();
    return url;
}

/** Starts the API and the web server, and returns a function that starts a worker. */
async function openAssistant(page: Page, site: Site) {
    const api = await serve(site, (port) => ["api.py", `${port}`]);
    await page.goto(await serve(site, (port) => ["-mflask", "--app=web", "run", `--port=${port}`]));
    return () => {
        const args = ["work", "--app=worker:worker", "--queue=default,llm", "--lease=3"];
        const options = { cwd: EXAMPLE, env: { API_URL: api }, detached: true };
        const worker = site.start(PYTHON, ["-mjobqueue", ...args], options);
        worker.stdout.resume();
        return worker;
    };
}

async function ask(page: Page, question: string) {
    await page.getByLabel("Question").fill(question);
    await page.getByRole("button", { name: "Ask" }).click();
}

/** Returns an array that receives each text that the page shows as the answer. */
async function recordAnswers(page: Page) {
    const texts: string[] = [];
    await page.exposeFunction("record", (text: string) => texts.push(text));
    await page.locator("#answer").evaluate((element) => {
        const { record } = window as unknown as { record: (text: string | null) => void };
        new MutationObserver(() => record(element.textContent)).observe(element, {
            childList: true,
        });
    });
    return texts;
}

test("an answer grows, and is complete after its worker was killed", async ({ page, site }) => {
    const startWorker = await openAssistant(page, site);
    const texts = await recordAnswers(page);
    const worker = startWorker();
    await ask(page, QUESTION);
    await expect.poll(() => new Set(texts).size, { intervals: [20] }).toBeGreaterThan(1);
    process.kill(-worker.pid!, "SIGKILL"); // with its child processes
    await expect(page.getByRole("status")).toHaveText("working");

    startWorker();
    await expect(page.getByRole("status")).toHaveText("done");
    await expect(page.locator("#answer")).toHaveText(ANSWER);
    expect(texts.filter((text) => !ANSWER.startsWith(text))).toEqual([]);
});

test("a long question is answered after its approval", async ({ page, site }) => {
    (await openAssistant(page, site))();
    await ask(page, "Why? ".repeat(1000));
    await expect(page.getByRole("status")).toHaveText("needs approval");
    await page.getByRole("button", { name: "Approve" }).click();
    await expect(page.getByRole("status")).toHaveText("done");
    await expect(page.locator("#answer")).toHaveText(/^I count: 1,.* done\.$/);
});
