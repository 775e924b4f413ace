// Separates the application's frames in a stack trace from those of libraries, and shortens paths.
// It knows the formats of PHP, of Python's tracebacks and of faulthandler, and keeps other text.

/** Matches a line, or a Python frame with its source lines. Exception groups indent with "|". */
const ENTRY = /^([ |]*)File ".*(?:\n\1 .*)*|^.+/gm;

/** Each pattern captures the path of a frame, or the bracket that PHP prints instead of one. */
const FRAMES = [
    /^#\d+ (.+?)\(\d+\): /, // #0 /app/src/Mail.php(12): send()
    /^#\d+ ([[{])/, // #1 [internal function] and #2 {main}
    /^[ |]*File "(.+?)", line /, // File "/app/mail.py", line 12, in send
];

/** The first pattern that matches a path captures the name of its library, if it has one. */
const LIBRARIES = [
    /(?:^|\/)vendor\/([^/]+\/[^/]+)/,
    /\/(?:site|dist)-packages\/([^/.]+)/,
    /\/lib(?:64)?\/python3[^/]*\/([^/.]+)/,
    // jobqueue's own packages, when they are used from its source tree
    /\/integrations\/(?:laravel|symfony|composer)\/src\/|\/python-ext\/\w+\/jobqueue\//,
    // Frames without a file, and the frameworks' entry scripts
    /^[[{<]|(?:^|\/)(?:artisan|bin\/console|manage\.py)$/,
];

/** The directory of installed packages or of the standard library. */
const PYTHON_LIBRARY_PATH = /\/[^\s"]*\/(?:(?:site|dist)-packages|lib(?:64)?\/python3[^/]*)\//g;

const ABSOLUTE_PATH = /(?<=^|[ ":])\/[^":\n]*/g;

const firstMatch = (patterns: RegExp[], text: string) =>
    patterns.map((pattern) => pattern.exec(text)).find(Boolean);

/** Returns undefined for an entry that is not a frame. */
const pathOf = (entry: string) => firstMatch(FRAMES, entry)?.[1];

/**
 * Guesses the project's root directory. That is the one that has vendor/, or else the deepest one
 * that contains all of the application's files. The first file always keeps its own directory:
 * /app/shop/mail.py alone gives /app, and is shown as shop/mail.py.
 */
function findRoot(paths: string[]): string {
    const vendor = paths.find((path) => path.includes("/vendor/"));
    if (vendor) return vendor.slice(0, vendor.indexOf("/vendor/"));

    const ownPaths = paths.filter((path) => !firstMatch(LIBRARIES, path));
    const containsAll = (root: string) => ownPaths.every((path) => path.startsWith(`${root}/`));
    const segments = ownPaths[0]?.split("/").slice(0, -2) ?? [];
    while (segments.length > 0 && !containsAll(segments.join("/"))) segments.pop();
    return segments.join("/");
}

/** Consecutive entries of one kind. */
export interface TraceSection {
    kind: "application" | "library" | "text";
    entries: string[];
    libraries: Set<string>;
}

function classify(entry: string): { kind: TraceSection["kind"]; library?: string } {
    const path = pathOf(entry);
    if (!path) return { kind: "text" };
    const match = firstMatch(LIBRARIES, path);
    return match ? { kind: "library", library: match[1] } : { kind: "application" };
}

/** Returns the trace's sections, and a function that shortens the paths in other text likewise. */
export function parseTrace(trace: string) {
    const entries = trace.match(ENTRY) ?? [];
    const root = `${findRoot(entries.flatMap((entry) => pathOf(entry) ?? []))}/`;
    // Only the start of a path is removed, because a root such as /app/ can occur in it again.
    const removeRoot = (path: string) =>
        root !== "/" && path.startsWith(root) ? path.slice(root.length) : path;
    const shorten = (text: string) =>
        text.replace(PYTHON_LIBRARY_PATH, "").replace(ABSOLUTE_PATH, removeRoot);

    const sections: TraceSection[] = [];
    for (const entry of entries) {
        const { kind, library } = classify(entry);
        let section = sections.at(-1);
        if (section?.kind !== kind) {
            section = { kind, entries: [], libraries: new Set() };
            sections.push(section);
        }
        section.entries.push(shorten(entry));
        if (library) section.libraries.add(library);
    }
    return { sections, shorten };
}
