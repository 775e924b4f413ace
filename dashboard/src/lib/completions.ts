// Suggests how the last word in the search box could continue.
import { get, serverInfo } from "./api";
import { parseWord, TERM_NAMES, TERMS, WAITING_TABS, type Filter, type Term } from "./filter";
import type { Breakdown, NameList, QueueList, WorkerList } from "./types";

const MAX_VALUES_SHOWN = 10;

export interface Completion {
    /** What replaces the word. */
    text: string;
    hint?: string;
    /** Missing if the text is only the start of a term, such as "queue:" or "customer=". */
    terms?: Filter;
}

export type KnownValue = [Term, string];

const known = (term: Term, values: (string | null)[]) =>
    values.flatMap((value): KnownValue[] => (value ? [[term, value]] : []));

const FIXED_VALUES = [
    ...known("state", [...WAITING_TABS, "running", "done", "dead", "cancelled"]),
    ...known("newer_than", ["15m", "1h", "1d"]),
    ...known("older_than", ["1h", "1d", "7d"]),
    ...known("larger_than", ["10kB", "100kB", "1MB"]),
    ...known("reason", ["attempts_exhausted", "timed_out", "crashed", "undo_failed"]),
];

/** Loads the names, queues and hosts, and the most common values among the first jobs of a tab. */
export async function loadKnownValues({ state, reason, queue }: Filter): Promise<KnownValue[]> {
    const limit = 200;
    const tabs = state
        ? [{ state, reason }]
        : ["waiting", "dead", "done"].map((state) => ({ state }));
    const [{ names }, { queues }, { workers }, ...breakdowns] = await Promise.all([
        get<NameList>("names", { sort: "done" }),
        get<QueueList>("queues", { limit }),
        get<WorkerList>("workers", { limit }),
        ...tabs.map((tab) => get<Breakdown>("breakdown", { ...tab, queue, limit })),
    ]);
    return [
        ...breakdowns
            .flatMap(({ values }) => values)
            .sort((a, b) => b.jobs - a.jobs)
            .flatMap(({ field, value }) =>
                field === "error" || field === "state" ? [] : known(field, [value]),
            ),
        ...names.flatMap(({ display_name }) => known("name", [display_name])),
        ...queues.flatMap(({ queue }) => known("queue", [queue])),
        ...workers.flatMap(({ host }) => known("worker", [host])),
    ];
}

function completePrefix(word: string): Completion[] {
    return TERM_NAMES.filter((term) => term !== "arg" || !serverInfo.value?.hide_payloads)
        .map((term) => ({ text: TERMS[term].prefix, hint: TERMS[term].hint }))
        .filter(({ text }) => text.startsWith(word) && text !== word);
}

export function complete(word: string, values: KnownValue[]): Completion[] {
    const [typedTerm, typed] = parseWord(word);
    const isPlainWord = typedTerm === "search" && typed === word;
    const contains = (text: string) => text.toLowerCase().includes(typed.toLowerCase());
    const found = new Map<string, Completion>();

    for (const [term, value] of word ? [...values, ...FIXED_VALUES] : []) {
        if ((!isPlainWord && term !== typedTerm) || !contains(value)) continue;
        const text = term === "arg" ? value : TERMS[term].prefix + value;
        const argument = value.split("=")[0]!;
        if (term === "arg" && contains(argument)) {
            found.set(argument, { text: `${argument}=`, hint: "argument" });
        } else {
            found.set(text, { text, terms: { [term]: value } });
        }
    }
    return [...completePrefix(word), ...[...found.values()].slice(0, MAX_VALUES_SHOWN)];
}
