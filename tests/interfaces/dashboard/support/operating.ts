// What the tests of limits, pauses and workers share.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Dashboard } from "./dashboard";
import type { Job, Site } from "./site";

export const toast = (ui: Dashboard) => ui.page.locator(".toasts");

export const readJson = (site: Site, ...command: string[]) =>
    JSON.parse(site.run([...command, "--json"]));

const ledgerOf = (site: Site) => join(site.directory, "ledger");

/** A job whose handler appends its id to the ledger each time that it starts. */
export function recorded(site: Site, options: Partial<Job> = {}, payload = {}): Job {
    return { name: "send", ...options, payload: { record: ledgerOf(site), ...payload } };
}

export function readLedger(site: Site): string[] {
    const file = ledgerOf(site);
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").filter(Boolean).sort() : [];
}

/** Waits until the handlers have started exactly these jobs, each as often as it is listed. */
export const expectStarts = (site: Site, ids: string[]) =>
    expect.poll(() => readLedger(site)).toEqual(ids.toSorted());

/** Submits the open dialog with a double click. */
export async function confirmTwice(ui: Dashboard, label: string) {
    await ui.button(label, ui.dialog).dblclick();
    await expect(ui.dialog).toBeHidden();
}
