// Form fields, and the filters and tabs that keep their values in the URL.
import { Search } from "lucide-preact";
import type { ComponentChildren, ComponentProps } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { MAX_PAGE_SIZE } from "../../lib/api";
import { ONCE, refreshAll, usePoll } from "../../lib/poll";
import { linkWith, navigate, route } from "../../lib/router";
import type { QueueList } from "../../lib/types";

/** Prevents the browser from submitting the form, and returns the values of its fields. */
export function readForm(event: SubmitEvent): Record<string, string> {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    return Object.fromEntries([...data].map(([name, value]) => [name, String(value)]));
}

interface FieldProps {
    label: string;
    hint?: string;
    /** Renders the input with the attributes that connect it to the label and the hint. */
    children: (attributes: { id: string; "aria-describedby"?: string }) => ComponentChildren;
}

export function Field({ label, hint, children }: FieldProps) {
    const id = useId();
    return (
        <div class="field">
            <label for={id}>{label}</label>
            {children({ id, "aria-describedby": hint && `${id}-hint` })}
            {hint && <small id={`${id}-hint`}>{hint}</small>}
        </div>
    );
}

type InputFieldProps = Omit<FieldProps, "children"> & ComponentProps<"input">;

export const InputField = ({ label, hint, ...input }: InputFieldProps) => (
    <Field label={label} hint={hint}>
        {(field) => <input {...field} {...input} />}
    </Field>
);

interface NumberFieldProps extends Omit<FieldProps, "children"> {
    name: string;
    value?: number | null;
    min?: number;
    step?: "any";
}

export function NumberField({ value, ...input }: NumberFieldProps) {
    return <InputField type="number" min={1} defaultValue={String(value ?? "")} {...input} />;
}

export const NoteField = (input: Pick<InputFieldProps, "value" | "placeholder" | "onInput">) => (
    <InputField label="Note" hint="Tells your colleagues why." name="note" {...input} />
);

/** Returns a handler for a failed request. It names the field where the server names a parameter. */
export const withFieldLabels = (labels: Record<string, string>) => (error: Error) => {
    const subject = /^(?:option |parameter )?"?(\w+)"?/;
    error.message = error.message.replace(subject, (text, name) => labels[name] ?? text);
    throw error;
};

interface FilterField {
    /** The URL parameter. */
    name: string;
    label: string;
    placeholder: string;
    suggestions?: string[];
}

function FilterInput({ label, suggestions, ...attributes }: FilterField) {
    const input = useRef<HTMLInputElement>(null);
    const listId = useId();
    const value = route.value.query[attributes.name] ?? "";

    // Setting the value only when the URL changes keeps polling from overwriting what is typed.
    useLayoutEffect(() => {
        if (input.current) input.current.value = value;
    }, [value]);

    return (
        <>
            <input
                ref={input}
                type="search"
                {...attributes}
                aria-label={label}
                autocomplete="off"
                list={suggestions && listId}
            />
            {suggestions && (
                <datalist id={listId}>
                    {suggestions.map((suggestion) => (
                        <option key={suggestion} value={suggestion} />
                    ))}
                </datalist>
            )}
        </>
    );
}

/** Returns the filter for the `queue` parameter, which suggests the names of queues. */
export function useQueueFilter(): FilterField {
    const { data } = usePoll<QueueList>("queues", { limit: MAX_PAGE_SIZE }, ONCE);
    const suggestions = data?.queues.map(({ queue }) => queue) ?? [];
    return { name: "queue", label: "Queue", placeholder: "All queues", suggestions };
}

export function Filters({ filters }: { filters: FilterField[] }) {
    function submit(event: SubmitEvent) {
        const href = linkWith(readForm(event));
        if (href === location.hash) refreshAll();
        else navigate(href);
    }

    return (
        <form class="row filters" role="search" onSubmit={submit}>
            {filters.map((filter) => (
                <FilterInput key={filter.name} {...filter} />
            ))}
            <button class="button">
                <Search />
                Search
            </button>
        </form>
    );
}

/**
 * Returns a ref for a row of links that may be wider than the screen. Whenever `key` changes, the
 * row scrolls to show its current link.
 */
export function useScrollToCurrent(key: string) {
    const row = useRef<HTMLElement>(null);
    useLayoutEffect(() => {
        const current = row.current?.querySelector("[aria-current]")?.getBoundingClientRect();
        if (current && (current.left < 0 || current.right > innerWidth)) {
            row.current?.scrollBy(current.left + (current.width - innerWidth) / 2, 0);
        }
    }, [key]);
    return row;
}

interface TabsProps {
    label: string;
    /** The URL parameter that the tabs set. */
    param: string;
    /** The URL parameters that a change of the tab removes. */
    reset?: Record<string, null>;
    current: string;
    tabs: { value: string; label: string; count?: string }[];
}

export function Tabs({ label, param, current, tabs, reset }: TabsProps) {
    const nav = useScrollToCurrent(current);
    return (
        <nav ref={nav} class="segmented" aria-label={label}>
            {tabs.map(({ value, label, count }) => (
                <a
                    key={value}
                    href={linkWith({ ...reset, [param]: value })}
                    aria-current={value === current || undefined}
                >
                    {label} {count && <span class="count">{count}</span>}
                </a>
            ))}
        </nav>
    );
}
