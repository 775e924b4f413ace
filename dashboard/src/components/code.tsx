// Blocks of preformatted text: stack traces and JSON values.
import type { ComponentChildren } from "preact";

/** Longer JSON is not highlighted, because each token becomes an element. */
const MAX_HIGHLIGHTED_LENGTH = 50_000;
const MAX_INLINE_LENGTH = 200;
const JSON_TOKEN = /("(?:[^"\\]|\\.)*":?|-?\d[\d.e+-]*|true|false|null)/;
/** The ciphertext of a Secret. It can be inside a serialized message, where PHP escapes slashes. */
const CIPHERTEXT = /jq1\.[0-9a-f]{8}\.(?:[A-Za-z0-9+=]|\\*\/)+/g;
export const mask = (text: string) => text.replace(CIPHERTEXT, "(encrypted)");

export function Code({ label, children }: { label: string; children: ComponentChildren }) {
    // The block is focusable so that it can be scrolled with the keyboard.
    return (
        <pre class="code" role="group" aria-label={label} tabIndex={0}>
            {children}
        </pre>
    );
}

function highlight(json: string): ComponentChildren {
    // Splitting on a capturing group puts the tokens at the odd indexes.
    return json.split(JSON_TOKEN).map((part, index) => {
        if (index % 2 === 0) return part;
        const tone = part.endsWith(":") ? "accent" : part.startsWith('"') ? "success" : "warning";
        return <span class={`tone-${tone}`}>{part}</span>;
    });
}

/** Shows a short value on one line, and a long one in a block that scrolls. */
export function Value({ value }: { value: unknown }) {
    const json = mask(JSON.stringify(value, null, 2));
    if (json.length > MAX_INLINE_LENGTH) return <Json label="Value" value={value} />;
    const text = value && typeof value === "string" ? mask(value) : json.replace(/\n */g, " ");
    return <code>{text}</code>;
}

export function Json({ label, value }: { label: string; value: unknown }) {
    const json = mask(JSON.stringify(value ?? null, null, 2));
    return (
        <Code label={label}>{json.length > MAX_HIGHLIGHTED_LENGTH ? json : highlight(json)}</Code>
    );
}
