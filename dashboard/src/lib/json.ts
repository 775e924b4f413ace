// Parses the API's replies. JSON.parse() rounds integers above 2^53, so it would show a wrong
// 64-bit id in a job's payload. The fields that hold the application's data are therefore parsed a
// second time, keeping the digits of such integers. Those fields are only displayed. All others
// remain ordinary numbers, because the dashboard calculates with them.

declare global {
    interface JSON {
        /** Wraps JSON text that JSON.stringify writes unchanged. Older browsers do not have it. */
        rawJSON?: (text: string) => unknown;
    }
}

/** A reviver for JSON.parse(). `context.source` is the original text of the value. */
function keepLargeInteger(_key: string, value: unknown, context?: { source?: string }) {
    const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
    return isRounded && context?.source && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
}

export function parseReply(text: string) {
    const reply = JSON.parse(text);
    const parseExactly = () => JSON.parse(text, keepLargeInteger);

    // The steps of a job
    if ("steps" in reply) return { ...reply, steps: parseExactly().steps };

    // A list of jobs
    if (Array.isArray(reply.jobs)) {
        for (const [index, job] of parseExactly().jobs.entries()) {
            reply.jobs[index].arguments = job.arguments;
        }
    }

    // A single job
    if ("payload" in reply) {
        const exact = parseExactly();
        return {
            ...reply,
            payload: exact.payload,
            arguments: exact.arguments,
            result: exact.result,
        };
    }
    return reply;
}
