// Formats numbers, durations and times for display. Durations are in seconds, as in the API.

export const NO_VALUE = "–";

const decimal = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const small = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

export function number(value: number): string {
    return (Math.abs(value) < 1 ? small : decimal).format(value);
}

/** Abbreviates large numbers: "9,999", "12.3K". */
export function compact(value: number): string {
    if (value >= 10_000) return short.format(value);
    return number(value < 10 ? value : Math.round(value));
}

/** "1 job", "1,200 jobs". */
export function plural(count: number, singular: string, many = `${singular}s`): string {
    return `${number(count)} ${count === 1 ? singular : many}`;
}

export function percent(fraction: number): string {
    return `${number(fraction * 100)}%`;
}

/** "250 ms", "1.5 s", "3 min 20 s", "2 h 5 min", "3 d 4 h". */
export function duration(seconds: number | null | undefined): string {
    if (seconds == null) return NO_VALUE;
    if (seconds === 0) return "0 s";
    if (seconds < 0.01) return `${number(seconds * 1000)} ms`;
    if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
    if (seconds < 60) return `${number(seconds)} s`;
    if (seconds < 3600) return twoUnits(seconds, 60, "min", "s");
    if (seconds < 86_400) return twoUnits(seconds / 60, 60, "h", "min");
    return twoUnits(seconds / 3600, 24, "d", "h");
}

/** Formats `value` minor units, of which `ratio` make one major unit: 200 s is "3 min 20 s". */
function twoUnits(value: number, ratio: number, major: string, minor: string): string {
    const rest = Math.floor(value % ratio);
    return `${Math.floor(value / ratio)} ${major}${rest > 0 ? ` ${rest} ${minor}` : ""}`;
}

const UNITS = { d: 86_400, h: 3600, min: 60 };

/** A duration that someone has configured, with all of its units: "1 d 30 min". */
export function exactDuration(seconds: number): string {
    const parts = [];
    for (const [unit, length] of Object.entries(UNITS)) {
        if (seconds >= length) parts.push(`${Math.floor(seconds / length)} ${unit}`);
        seconds %= length;
    }
    if (seconds > 0) parts.push(`${Number(seconds.toFixed(3))} s`);
    return parts.join(" ");
}

export function secondsBetween(from: string, to: string): number {
    return (Date.parse(to) - Date.parse(from)) / 1000;
}

/** A duration that is rounded to minutes from one minute on: "45 s", "3 min", "1 h 58 min". */
export function roughDuration(seconds: number): string {
    return duration(seconds < 60 ? Math.ceil(seconds) : Math.round(seconds / 60) * 60);
}

/** "just now", "3 min ago", "in 1 h 58 min". */
export function relative(time: string, now: number): string {
    const seconds = Math.trunc((Date.parse(time) - now) / 1000);
    if (seconds === 0) return "just now";
    return seconds < 0 ? `${roughDuration(-seconds)} ago` : `in ${roughDuration(seconds)}`;
}

const dateAndTime = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });
const timeOfDay = new Intl.DateTimeFormat("en", { timeStyle: "short", hourCycle: "h23" });
const zonedTimeOfDay = new Intl.DateTimeFormat("en", {
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
    timeZoneName: "short",
});

const WITH_WEEKDAY: Intl.DateTimeFormatOptions = {
    weekday: "short",
    year: "numeric",
    month: "short",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
    timeZoneName: "short",
};

export const absolute = (time: string) => dateAndTime.format(new Date(time));

/** A time with its weekday in another zone, or in UTC if the browser does not know that zone. */
export function absoluteIn(timeZone: string, time: string): string {
    const date = new Date(time);
    try {
        return date.toLocaleString(undefined, { ...WITH_WEEKDAY, timeZone });
    } catch {
        return date.toLocaleString(undefined, { ...WITH_WEEKDAY, timeZone: "UTC" });
    }
}

export const clock = (epochSeconds: number) => timeOfDay.format(epochSeconds * 1000);
export const zonedClock = (epochSeconds: number) => zonedTimeOfDay.format(epochSeconds * 1000);

/** An amount of memory: "48 MiB", "1.5 GiB". */
export function bytes(value: number | null | undefined): string {
    if (!value) return NO_VALUE;
    const mebibytes = value / 2 ** 20;
    return mebibytes < 1024 ? `${number(mebibytes)} MiB` : `${number(mebibytes / 1024)} GiB`;
}

/** The size of a payload, in the units of the filter `larger_than`: "312 B", "1.5 MB". */
export function size(value: number | null): string {
    if (!value) return NO_VALUE;
    const units = ["B", "kB", "MB", "GB"];
    const exponent = Math.min(units.length - 1, Math.floor(Math.log10(value) / 3));
    return `${number(value / 1000 ** exponent)} ${units[exponent]}`;
}

/** Turns an identifier such as "attempts_exhausted" into "Attempts exhausted". */
export function label(identifier: string): string {
    return identifier.charAt(0).toUpperCase() + identifier.slice(1).replaceAll("_", " ");
}

export function truncate(text: string, length: number): string {
    const characters = [...text];
    return characters.length > length ? `${characters.slice(0, length - 1).join("")}…` : text;
}

/** Describes a filter: "queue mail, tag user:7". */
export function describeFilter(filter: object): string {
    return Object.entries(filter)
        .flatMap(([name, value]) => {
            if (!value) return [];
            if (name === "key") return "the same error";
            return `${name.replace("_", " ")} ${value}`;
        })
        .join(", ");
}
