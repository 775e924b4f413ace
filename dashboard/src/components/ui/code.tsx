// Blocks of preformatted text: stack traces and JSON values.
import type { ComponentChildren } from "preact";

/** Longer JSON is not highlighted, because each token becomes an element. */
const MAX_HIGHLIGHTED_LENGTH = 50_000;
/** Matches a string (with its colon if it is a key), a number or a keyword. */
const JSON_TOKEN = /("(?:[^"\\]|\\.)*":?|-?\d[\d.e+-]*|true|false|null)/;
/**
 * A value that the application encrypted with jobqueue's Secret class: jq1.KEY_ID.BASE64. It can be
 * inside a serialized message, where PHP escapes slashes.
 */
const CIPHERTEXT = /jq1\.[0-9a-f]{8}\.(?:[A-Za-z0-9+=]|\\*\/)+/g;
export const maskSecrets = (text: string) => text.replace(CIPHERTEXT, "(encrypted)");

export function Code({ label, children }: { label: string; children: ComponentChildren }) {
    // The block is focusable so that it can be scrolled with the keyboard.
    return (
        <pre class="code" role="group" aria-label={label} tabIndex={0}>
            {children}
        </pre>
    );
}

function toneOfToken(token: string) {
    if (token.endsWith(":")) return "accent";
    return token.startsWith('"') ? "success" : "warning";
}

function highlight(json: string): ComponentChildren {
    // Splitting on a capturing group puts the tokens at the odd indexes.
    return json.split(JSON_TOKEN).map((part, index) => {
        if (index % 2 === 0) return part;
        return <span class={`tone-${toneOfToken(part)}`}>{part}</span>;
    });
}

export function Json({ label, value }: { label: string; value: unknown }) {
    const json = maskSecrets(JSON.stringify(value ?? null, null, 2));
    return (
        <Code label={label}>{json.length > MAX_HIGHLIGHTED_LENGTH ? json : highlight(json)}</Code>
    );
}
