// Parses the API's replies without rounding the 64-bit integers in the application's data.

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
    // These fields are only displayed. All others must remain ordinary numbers.
    if (Array.isArray(reply.jobs)) {
        for (const [index, job] of JSON.parse(text, keepLargeInteger).jobs.entries()) {
            reply.jobs[index].arguments = job.arguments;
        }
    }
    if (!("payload" in reply)) return reply;
    const exact = JSON.parse(text, keepLargeInteger);
    return { ...reply, payload: exact.payload, arguments: exact.arguments, result: exact.result };
}
