// Parses the API's replies without rounding the 64-bit integers in a job's payload, result or steps.

declare global {
    interface JSON {
        /** Wraps JSON text that JSON.stringify writes unchanged. Older browsers do not have it. */
        rawJSON?: (text: string) => unknown;
    }
}

function keepLargeInteger(_key: string, value: unknown, context?: { source?: string }) {
    const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
    return isRounded && context?.source && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
}

export function parseReply(text: string) {
    const reply = JSON.parse(text);
    if ("steps" in reply) return { ...reply, steps: JSON.parse(text, keepLargeInteger).steps };
    if (!("payload" in reply)) return reply;
    // These two fields are only displayed. All others must remain ordinary numbers.
    const { payload, result } = JSON.parse(text, keepLargeInteger);
    return { ...reply, payload, result };
}
