// The browser tests run against the built program, and use the system's Chromium.
import { execSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

const chromium = process.env.CHROMIUM ?? execSync("command -v chromium").toString().trim();

// The timeouts only end a test that has already failed, so they allow for a very slow machine.
export default defineConfig({
    workers: 1,
    timeout: 240_000,
    expect: { timeout: 45_000 },
    maxFailures: 5,
    reporter: "list",
    use: {
        actionTimeout: 45_000,
        timezoneId: "UTC",
        viewport: { width: 1360, height: 900 },
        screenshot: "only-on-failure",
        contextOptions: { reducedMotion: "reduce" },
        launchOptions: { executablePath: chromium, args: ["--disable-gpu"] },
    },
});
