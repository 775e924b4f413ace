// The search box for jobs. It shows each term of the current filter, such as "queue:mail", as a
// removable chip, and suggests completions for the word being typed. Searching adds the typed terms
// to the URL (see lib/filter.ts).
//
// It follows "Editable Combobox With List Autocomplete" of the ARIA Authoring Practices.
import { Search, X } from "lucide-preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { complete, loadKnownValues, type Completion, type KnownValue } from "../../lib/completions";
import {
    filterLink,
    formatTerm,
    parseWords,
    splitWords,
    tabOf,
    TERM_NAMES,
    withImpliedTerms,
    type Filter,
} from "../../lib/filter";
import { useShortcuts } from "../../lib/keys";
import { navigate } from "../../lib/router";
import { Name } from "../ui/name";

/**
 * Returns a chip for each term, with a link that removes it. The state and "reason:cancelled" get
 * none, because the tabs below the box show them.
 */
function termChips(filter: Filter) {
    const shown = { ...filter, state: null };
    if (tabOf(filter) === "cancelled") shown.reason = null;
    const chips = TERM_NAMES.filter((term) => shown[term]).map((term) => ({
        text: formatTerm(term, shown[term]!),
        removeLink: filterLink({ [term]: null }),
    }));
    // `key` selects the dead jobs with one error. Its value would mean nothing to the user.
    if (filter.key) chips.push({ text: "one error", removeLink: filterLink({ key: null }) });
    return chips;
}

interface SearchBoxProps {
    filter?: Filter;
    /** Called if the user submits the search that is already shown. */
    onRepeat?: () => void;
}

export function SearchBox({ filter = {}, onRepeat }: SearchBoxProps) {
    const input = useRef<HTMLInputElement>(null);
    const listId = useId();
    const [text, setText] = useState("");
    const [error, setError] = useState("");
    const [isOpen, setOpen] = useState(false);
    const [values, setValues] = useState<KnownValue[]>([]);
    // The highlighted completion is kept by its text, because the list changes as values load.
    const [activeText, setActiveText] = useState<string>();

    const chips = termChips(filter);
    const finishedWords = splitWords(text);
    // The last word is still being typed, unless a space follows it.
    const lastWord = /\S$/.test(text) ? finishedWords.pop()! : "";
    const completions = isOpen ? complete(lastWord, values) : [];
    const activeIndex = completions.findIndex((completion) => completion.text === activeText);

    useShortcuts({ "/": () => input.current?.focus() });
    useEffect(() => {
        // The search works without completions, and the screen reports an outage.
        if (isOpen) loadKnownValues(filter).then(setValues, () => {});
    }, [isOpen]);
    useEffect(() => {
        document.getElementById(`${listId}-${activeIndex}`)?.scrollIntoView({ block: "nearest" });
    }, [activeIndex]);

    function edit(newText: string) {
        setText(newText);
        setError("");
        setActiveText(undefined);
        setOpen(true);
    }

    function search(typed: string[], completed?: Filter) {
        try {
            const href = filterLink(withImpliedTerms({ ...parseWords(typed), ...completed }));
            if (href === location.hash) onRepeat?.();
            else navigate(href);
            edit("");
        } catch (failure) {
            setError((failure as Error).message);
        }
        setOpen(false);
    }

    /** "queue:mail" is a whole term and starts the search. After "queue:", the user types on. */
    function accept(completion: Completion) {
        if (completion.terms) search(finishedWords, completion.terms);
        else edit([...finishedWords, completion.text].join(" "));
    }

    function submit(event: SubmitEvent) {
        event.preventDefault();
        if (completions[activeIndex]) accept(completions[activeIndex]);
        else search(splitWords(text));
    }

    function onKeyDown(event: KeyboardEvent) {
        if (event.key === "ArrowDown" || event.key === "ArrowUp") {
            // Up from the first completion, or from none, leads to the last. Down from the last
            // leads to none.
            const above = activeIndex > 0 ? completions[activeIndex - 1] : completions.at(-1);
            const next = event.key === "ArrowUp" ? above : completions[activeIndex + 1];
            event.preventDefault();
            setOpen(true);
            setActiveText(next?.text);
        } else if (event.key === "Escape") {
            if (completions.length > 0) setOpen(false);
            else input.current?.blur();
        } else if (event.key === "Backspace" && !text && !event.repeat && chips.length > 0) {
            navigate(chips.at(-1)!.removeLink);
        }
    }

    return (
        <form class="search" role="search" onSubmit={submit}>
            <div class="row search-field">
                {chips.map(({ text, removeLink }) => (
                    <a key={text} class="term" href={removeLink} aria-label={`Remove ${text}`}>
                        <Name>{text}</Name>
                        <X />
                    </a>
                ))}
                <input
                    ref={input}
                    role="combobox"
                    aria-label="Search jobs"
                    aria-autocomplete="list"
                    aria-controls={listId}
                    aria-expanded={completions.length > 0}
                    aria-activedescendant={
                        activeIndex >= 0 ? `${listId}-${activeIndex}` : undefined
                    }
                    aria-keyshortcuts="/"
                    autocomplete="off"
                    autocapitalize="none"
                    spellcheck={false}
                    placeholder={
                        chips.length > 0 ? "Add a filter" : "Job type, customer=42, id or any text"
                    }
                    value={text}
                    onInput={(event) => edit(event.currentTarget.value)}
                    onFocus={() => setOpen(true)}
                    onClick={() => setOpen(true)}
                    onBlur={() => setOpen(false)}
                    onKeyDown={onKeyDown}
                />
                <button aria-label="Search">
                    <Search />
                </button>
            </div>
            {error && (
                <p class="danger" role="alert">
                    {error}
                </p>
            )}
            <ul
                id={listId}
                role="listbox"
                aria-label="Completions"
                hidden={completions.length === 0}
                // The input keeps the focus, or else the list would close before the click.
                onMouseDown={(event) => event.preventDefault()}
            >
                {completions.map((completion, index) => (
                    <li
                        key={completion.text}
                        id={`${listId}-${index}`}
                        role="option"
                        aria-selected={index === activeIndex}
                        onClick={() => accept(completion)}
                    >
                        <Name>{completion.text}</Name> <span class="muted">{completion.hint}</span>
                    </li>
                ))}
            </ul>
        </form>
    );
}
