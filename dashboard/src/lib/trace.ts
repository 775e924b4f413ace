// Separates the application's frames in a stack trace from those of libraries, and shortens paths.
// It knows the formats of PHP, of Python's tracebacks and of faulthandler, and keeps other text.

/** Matches a line, or a Python frame with its source lines. Exception groups put "|" before each. */
const ENTRY = /^([ |]*)File ".*(?:\n\1 .*)*|^.+/gm;
const FRAME = /^#\d+ (.+?)\(\d+\): |^#\d+ ([[{])|^[ |]*File "(.+?)", line /;

/** The first pattern that matches a path captures the name of its library, if it has one. */
const LIBRARIES = [
    /(?:^|\/)vendor\/([^/]+\/[^/]+)/,
    /\/(?:site|dist)-packages\/([^/.]+)/,
    /\/lib(?:64)?\/python3[^/]*\/([^/.]+)/,
    // jobqueue's own packages, when they are used from its source tree
    /\/integrations\/(?:laravel\/src|symfony\/src|shared)\/|\/python-ext\/\w+\/jobqueue\//,
    // Frames without a file, and the frameworks' entry scripts
    /^[[{<]|(?:^|\/)(?:artisan|bin\/console|manage\.py)$/,
];
const PYTHON_LIBRARY_PATH = /\/[^\s"]*\/(?:(?:site|dist)-packages|lib(?:64)?\/python3[^/]*)\//g;

const findLibrary = (path: string) => LIBRARIES.map((pattern) => pattern.exec(path)).find(Boolean);
const pathOf = (entry: string) => FRAME.exec(entry)?.slice(1).find(Boolean);

/** Returns the directory that has vendor/, or else the parent of the application's directory. */
function findRoot(paths: string[]): string {
    const vendor = paths.find((path) => path.includes("/vendor/"));
    if (vendor) return vendor.slice(0, vendor.indexOf("/vendor/"));
    const own = paths.filter((path) => !findLibrary(path));
    const parts = own[0]?.split("/").slice(0, -2) ?? [];
    while (parts.length > 0 && !own.every((path) => path.startsWith(`${parts.join("/")}/`))) {
        parts.pop();
    }
    return parts.join("/");
}

/** Consecutive entries of one kind. */
export interface TraceSection {
    kind: "application" | "library" | "text";
    entries: string[];
    libraries: Set<string>;
}

export function parseTrace(trace: string) {
    const entries = trace.match(ENTRY) ?? [];
    const root = `${findRoot(entries.flatMap((entry) => pathOf(entry) ?? []))}/`;
    // Only the start of a path is removed, because a root such as /app/ can occur in it again.
    const shorten = (text: string) =>
        text
            .replace(PYTHON_LIBRARY_PATH, "")
            .replace(/(?<=^|[ ":])\/[^":\n]*/g, (path) =>
                root !== "/" && path.startsWith(root) ? path.slice(root.length) : path,
            );

    const sections: TraceSection[] = [];
    for (const entry of entries) {
        const path = pathOf(entry);
        const library = path ? findLibrary(path) : null;
        const kind = library ? "library" : path ? "application" : "text";
        if (sections.at(-1)?.kind !== kind)
            sections.push({ kind, entries: [], libraries: new Set() });
        sections.at(-1)!.entries.push(shorten(entry));
        if (library?.[1]) sections.at(-1)!.libraries.add(library[1]);
    }
    return { sections, shorten };
}
