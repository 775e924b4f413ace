// Blocks of preformatted text: stack traces and JSON values.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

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

/** Scroll positions are fractional, and heights are rounded. */
const END_TOLERANCE_PX = 4;

interface BlockProps {
    label: string;
    /** Keeps the end of a growing text in view, unless the reader has scrolled up. */
    followsEnd?: boolean;
}

export function Code({
    label,
    followsEnd,
    children,
}: BlockProps & { children: ComponentChildren }) {
    const block = useRef<HTMLPreElement>(null);
    // This is measured while the element still has its previous text.
    const wasAtEnd = followsEnd && (!block.current || isAtEnd(block.current));
    useLayoutEffect(() => {
        if (wasAtEnd) block.current!.scrollTop = block.current!.scrollHeight;
    });

    // The block is focusable so that it can be scrolled with the keyboard.
    return (
        <pre ref={block} class="code" role="group" aria-label={label} tabIndex={0}>
            {children}
        </pre>
    );
}

function isAtEnd({ scrollTop, clientHeight, scrollHeight }: Element) {
    return scrollHeight - scrollTop - clientHeight <= END_TOLERANCE_PX;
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

type ValueProps = BlockProps & { value: unknown };

export function Json({ value, ...block }: ValueProps) {
    const json = maskSecrets(JSON.stringify(value ?? null, null, 2));
    return <Code {...block}>{json.length > MAX_HIGHLIGHTED_LENGTH ? json : highlight(json)}</Code>;
}

/** Shows a text as it is, with its line breaks, and any other value as JSON. */
export function TextOrJson({ value, ...block }: ValueProps) {
    if (typeof value !== "string" || value === "") return <Json {...block} value={value} />;
    return <Code {...block}>{maskSecrets(value)}</Code>;
}
