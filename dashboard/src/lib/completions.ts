// Autocompletion for the search box. It suggests the prefixes of filter terms ("qu" gives
// "queue:"), and values that occur in the store ("ma" gives "queue:mail").
import { get, MAX_PAGE_SIZE, serverInfo } from "./api";
import {
    formatTerm,
    parseWord,
    TERM_NAMES,
    TERMS,
    WAITING_TABS,
    type Filter,
    type Term,
} from "./filter";
import type { Breakdown, NameList, QueueList, WorkerList } from "./types";

const MAX_VALUES_SHOWN = 10;

export interface Completion {
    /** What replaces the word. */
    text: string;
    hint?: string;
    /** The filter to apply. Missing if the user has to type more, as after "queue:". */
    terms?: Filter;
}

/** A value that can be suggested for a term, such as ["queue", "mail"]. */
export type KnownValue = [term: Term, value: string];

const knownValues = (term: Term, values: (string | null)[]) =>
    values.flatMap((value): KnownValue[] => (value ? [[term, value]] : []));

const FIXED_VALUES = [
    ...knownValues("state", [...WAITING_TABS, "running", "done", "dead", "cancelled"]),
    ...knownValues("newer_than", ["15m", "1h", "1d"]),
    ...knownValues("older_than", ["1h", "1d", "7d"]),
    ...knownValues("larger_than", ["10kB", "100kB", "1MB"]),
    ...knownValues("signal", ["*"]),
    ...knownValues("reason", ["attempts_exhausted", "timed_out", "crashed", "undo_failed"]),
];

/**
 * Loads the job names, queues and hosts. Before those come the most common values, such as
 * arguments and tags, among the first jobs that have the current state and queue.
 */
export async function loadKnownValues({ state, reason, queue }: Filter): Promise<KnownValue[]> {
    const limit = MAX_PAGE_SIZE;
    const stateFilters = state
        ? [{ state, reason }]
        : ["waiting", "dead", "done"].map((state) => ({ state }));
    const [{ names }, { queues }, { workers }, ...breakdowns] = await Promise.all([
        get<NameList>("names", { sort: "done" }),
        get<QueueList>("queues", { limit }),
        get<WorkerList>("workers", { limit }),
        ...stateFilters.map((filter) => get<Breakdown>("breakdown", { ...filter, queue, limit })),
    ]);

    const commonValues = breakdowns
        .flatMap(({ values }) => values)
        .sort((a, b) => b.jobs - a.jobs)
        .flatMap(({ field, value }) =>
            field === "error" || field === "state" ? [] : knownValues(field, [value]),
        );
    return [
        ...commonValues,
        ...names.flatMap(({ display_name }) => knownValues("name", [display_name])),
        ...queues.flatMap(({ queue }) => knownValues("queue", [queue])),
        ...workers.flatMap(({ host }) => knownValues("worker", [host])),
    ];
}

function completePrefix(word: string): Completion[] {
    return TERM_NAMES.filter((term) => term !== "arg" || !serverInfo.value?.hide_payloads)
        .map((term) => ({ text: TERMS[term].prefix, hint: TERMS[term].hint }))
        .filter(({ text }) => text.startsWith(word) && text !== word);
}

function completeValue(word: string, values: KnownValue[]): Completion[] {
    const [typedTerm, typedValue] = parseWord(word);
    // A word without a prefix can become a value of any term.
    const isPlainWord = typedTerm === "search" && typedValue === word;
    const matches = (text: string) => text.toLowerCase().includes(typedValue.toLowerCase());
    const candidates = values.filter(
        ([term, value]) => (isPlainWord || term === typedTerm) && matches(value),
    );

    const distinct = new Map<string, Completion>();
    for (const [term, value] of candidates) {
        const [argumentName = ""] = value.split("=");
        if (term === "arg" && matches(argumentName)) {
            // "cust" suggests "customer=" once, instead of every customer.
            distinct.set(argumentName, { text: `${argumentName}=`, hint: "argument" });
        } else {
            const text = formatTerm(term, value);
            distinct.set(text, { text, terms: { [term]: value } });
        }
    }
    return [...distinct.values()].slice(0, MAX_VALUES_SHOWN);
}

export function complete(word: string, values: KnownValue[]): Completion[] {
    const prefixes = completePrefix(word);
    if (!word) return prefixes;
    return [...prefixes, ...completeValue(word, [...values, ...FIXED_VALUES])];
}
