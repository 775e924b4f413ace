// The filter of the job list: its terms in the URL and in the search box, and its API parameters.
import { link, linkWith, route } from "./router";

/** The terms of a filter, by their parameter in both the URL and the API. */
export const TERMS = {
    name: { prefix: "name:", hint: "job type, such as SendInvoice" },
    arg: { prefix: "arg:", hint: "argument, or just type customer=42" },
    queue: { prefix: "queue:", hint: "queue" },
    tag: { prefix: "tag:", hint: "tag" },
    group: { prefix: "group:", hint: "group" },
    worker: { prefix: "worker:", hint: "host or worker that ran the job" },
    newer_than: { prefix: "newer:", hint: "age, such as 1h" },
    older_than: { prefix: "older:", hint: "age, such as 2d" },
    larger_than: { prefix: "larger:", hint: "payload size, such as 100kB" },
    signal: { prefix: "signal:", hint: "awaited signal, or *" },
    reason: { prefix: "reason:", hint: "why the job is dead, such as timed_out" },
    state: { prefix: "state:", hint: "state, such as running" },
    search: { prefix: "text:", hint: "whole words or an id; needs no prefix" },
};

export type Term = keyof typeof TERMS;
export const TERM_NAMES = Object.keys(TERMS) as Term[];

/** `key` selects the dead jobs with one error. Only links set it. */
export type Filter = Partial<Record<Term | "key", string | null>>;

export const WAITING_TABS = ["waiting", "ready", "delayed", "retrying", "blocked"];

/** Returns the API's filter for the URL. */
export function readFilter(): Filter {
    const { query } = route.value;
    const filter: Filter = { state: query.state, key: query.key };
    for (const term of TERM_NAMES) filter[term] = query[term];
    if (filter.state === "cancelled") return { ...filter, state: "dead", reason: "cancelled" };
    if (filter.state === "reserved") return { ...filter, state: "running" };
    return filter.state === "any" ? { ...filter, state: null } : filter;
}

export const tabOf = ({ state, reason }: Filter) =>
    reason === "cancelled" ? reason : (state ?? "");

/** Whether the server has to compare jobs with the filter one by one. */
export const isSearch = ({ state, reason, queue, ...rest }: Filter) =>
    Object.values(rest).some(Boolean);

/** Links to the jobs with these terms. On the job list, its other terms stay. */
export function filterLink(terms: Filter): string {
    const { section, item } = route.value;
    return section === "jobs" && !item ? linkWith(terms) : link("jobs", terms);
}

/** Splits at the spaces that are not between double quotes. */
export const splitWords = (text: string) => text.match(/(?:"[^"]*"|\S)+/g) ?? [];

const unquote = (value: string) => value.replace(/^"([^"]*)"$/, "$1");

/** Returns the term and value that a word of the search box stands for. */
export function parseWord(word: string): [Term, string] {
    const prefixed = TERM_NAMES.find((term) => word.startsWith(TERMS[term].prefix));
    const term = prefixed ?? (/^[\p{L}\d_.-]+=/u.test(word) ? "arg" : "search");
    const value = unquote(prefixed ? word.slice(TERMS[prefixed].prefix.length) : word);
    return [term, term === "arg" ? value.replace(/="([^"]*)"$/, "=$1") : value];
}

/** Throws if a word would be ignored, because an action would then affect too many jobs. */
export function parseWords(words: string[]): Filter {
    const filter: Filter = {};
    for (const word of words) {
        const [term, value] = parseWord(word);
        const earlier = filter[term];
        if (!value) throw new Error(`${word} needs a value.`);
        if (earlier && term !== "search") {
            throw new Error(`A filter can have either ${earlier} or ${value}, but not both.`);
        }
        filter[term] = earlier ? `${earlier} ${value}` : value;
    }
    return filter;
}
