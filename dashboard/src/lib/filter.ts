// The filter of the job list. It consists of terms, and a job must match all of them. This file
// converts between a filter's three forms:
//
//     search box   queue:mail customer=42 timeout
//     URL          #/jobs?queue=mail&arg=customer%3D42&search=timeout
//     API          { queue: "mail", arg: "customer=42", search: "timeout" }
import { link, linkWith, route } from "./router";

/** Each key is a parameter of the URL and the API. `prefix` introduces it in the search box. */
export const TERMS = {
    name: { prefix: "name:", hint: "job type, such as SendInvoice" },
    arg: { prefix: "arg:", hint: "argument, or just type customer=42" },
    queue: { prefix: "queue:", hint: "queue" },
    tag: { prefix: "tag:", hint: "tag" },
    group: { prefix: "group:", hint: "group" },
    worker: { prefix: "worker:", hint: "host or worker that ran the job" },
    newer_than: { prefix: "newer:", hint: "1h, or 2026-11-30T10:00:00Z" },
    older_than: { prefix: "older:", hint: "2d, or 2026-11-30T10:00:00Z" },
    larger_than: { prefix: "larger:", hint: "payload size, such as 100kB" },
    signal: { prefix: "signal:", hint: "whole name of the awaited signal, or *" },
    reason: { prefix: "reason:", hint: "why the job is dead, such as timed_out" },
    state: { prefix: "state:", hint: "state, such as running" },
    search: { prefix: "text:", hint: "words, an error or an id; needs no prefix" },
};

export type Term = keyof typeof TERMS;
export const TERM_NAMES = Object.keys(TERMS) as Term[];

/** `key` identifies a group of dead jobs that have the same error. Only links set it. */
export type Filter = Partial<Record<Term | "key", string | null>>;

/** The tabs of the job list for jobs that have yet to run. "waiting" includes the other four. */
export const WAITING_TABS = ["waiting", "ready", "delayed", "retrying", "blocked"];

/** Only dead jobs have a `reason`, which says why they died, and a `key`. */
const selectsAmongDead = ({ reason, key }: Filter) => !!(reason || key);

/** Returns the filter in the current URL. To the API, a cancelled job is a kind of dead job. */
export function readFilter(): Filter {
    const { query } = route.value;
    const filter: Filter = { state: query.state, key: query.key };
    for (const term of TERM_NAMES) filter[term] = query[term];
    if (filter.state === "cancelled") return { ...filter, state: "dead", reason: "cancelled" };
    if (filter.state === "reserved") return { ...filter, state: "running" };
    if (filter.state && filter.state !== "any") return filter;
    return { ...filter, state: selectsAmongDead(filter) ? "dead" : null };
}

/** Returns the tab of the job list that a filter belongs to, or "" for the tab "All". */
export const tabOf = ({ state, reason }: Filter) =>
    state === "dead" && reason === "cancelled" ? reason : (state ?? "");

/** Whether the filter selects by a reason or an error, which the tabs do not. */
export const narrowsTab = (filter: Filter) =>
    !!filter.key || (!!filter.reason && tabOf(filter) !== "cancelled");

/** Adds what typed terms must replace, because it would contradict them. */
export function withImpliedTerms(typed: Filter): Filter {
    if (typed.state) return { reason: null, key: null, ...typed };
    return typed.reason ? { ...typed, state: "dead" } : typed;
}

/** Whether the filter has any term besides state, reason and queue. */
export const isSearch = ({ state, reason, queue, ...rest }: Filter) =>
    Object.values(rest).some(Boolean);

/** Links to the jobs with these terms. On the job list, its other terms stay. */
export function filterLink(terms: Filter): string {
    const { section, item } = route.value;
    return section === "jobs" && !item ? linkWith(terms) : link("jobs", terms);
}

/** Splits at the spaces that are neither in quotes nor around an equals sign. */
export const splitWords = (text: string) =>
    text.match(/(?:"[^"]*"|(?<=[=:]\s*)(?:'[^']*'|“[^”]*”|‘[^’]*’)|(?<=\S)\s*=\s*|\S)+/g) ?? [];

/** Phones type curly quotes. */
const unquote = (value: string) =>
    /^(?:"[^"]*"|'[^']*'|“[^”]*”|‘[^’]*’)$/.test(value) ? value.slice(1, -1) : value;

/** A word such as customer=42, which selects by an argument without a prefix. */
const ARGUMENT = /^[\p{L}\d_.-]+\s*=/u;

/** An argument can also have quotes around its value alone: to="Ada King". */
const parseArgument = (text: string) =>
    text.replace(/\s*=\s*(.*)$/, (_, value: string) => `=${unquote(value)}`);

export function parseWord(word: string): [term: Term, value: string] {
    const prefixed = TERM_NAMES.find((term) => word.startsWith(TERMS[term].prefix));
    const term = prefixed ?? (ARGUMENT.test(word) ? "arg" : "search");
    const value = unquote(prefixed ? word.slice(TERMS[prefixed].prefix.length) : word);
    return [term, term === "arg" ? parseArgument(value) : value];
}

/** A name and a value, as in customer:42, "customer": 42 or Queue: mail. */
const PAIR = /^"?([\p{L}_][\p{L}\d_.-]*)"?\s*[:=]+\s*(?!\/\/)(\S.*)$/u;

/**
 * Guesses what was meant by a search that has found nothing. It is only suggested, because the
 * typed form is valid too: the text customer:42 finds that tag.
 */
export function similarSearch(filter: Filter): { text: string; terms: Filter } | undefined {
    for (const typed of ["search", "arg"] as const) {
        const [, name, rest] = PAIR.exec(filter[typed] ?? "") ?? [];
        if (!name || !rest) continue;
        // Phones and habit capitalize the first letter, but the others can matter: customerId.
        const key =
            name === name.toUpperCase()
                ? name.toLowerCase()
                : name.replace(/^./, (first) => first.toLowerCase());
        const term = TERM_NAMES.find((each) => TERMS[each].prefix === `${key}:`) ?? "arg";
        const value = term === "arg" ? `${key}=${unquote(rest)}` : unquote(rest);
        if (value === filter[term]) continue;
        return {
            text: formatTerm(term, value),
            terms: withImpliedTerms({ [typed]: null, [term]: value }),
        };
    }
}

/** Returns a term as the search box shows it, such as "queue:mail" or "customer=42". */
export const formatTerm = (term: Term, value: string) =>
    term === "arg" ? value : TERMS[term].prefix + value;

/**
 * Builds a filter from the words of the search box. Throws for an empty or repeated term, because
 * ignoring it would let an action such as "Delete all" affect more jobs than the user meant.
 */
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
