// What limits and pauses have in common: the jobs that they apply to, and their lookup.
import { get } from "./api";
import { describeFilter } from "./format";
import type { components } from "./schema";
import type { Limit } from "./types";
import { path, type Params } from "./url";

/** The jobs that a limit or pause applies to. An empty target is the whole queue. */
export type Target = Partial<Pick<Limit, "name" | "group" | "tag" | "arg">>;

/** Picks the target out of a larger object, such as a limit. */
export const targetOf = ({ name, group, tag, arg }: Target) => ({ name, group, tag, arg });

/** Selects a stored rule. If it is gone, its name must not pass for the short form of another. */
export const selectorOf = (rule: Target) => ({
    ...targetOf(rule),
    exact_name: rule.name ? true : undefined,
});

/** The server neither shows nor accepts the value of such a target's argument. */
export const isHidden = ({ arg }: Target) => Boolean(arg?.endsWith("=(hidden)"));

export const isWholeQueue = (target: Target) => !describeFilter(targetOf(target));

export const describeTarget = (target: Target) =>
    describeFilter(targetOf(target)) || "the whole queue";

export const loadRules = (queue: string, selector: Params) =>
    get<components["schemas"]["Rules"]>(path`queues/${queue}/rules`, selector);
