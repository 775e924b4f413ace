// Remembers which jobs the dashboard has shown or created. If the store cannot find one of them, it
// has finished or was deleted, whereas any other id may be mistyped.

/** Keeps a dashboard that stays open for weeks from growing. */
const MAX_IDS = 10_000;

/** The least recently seen comes first. */
const ids = new Set<string>();

export function rememberJob(id: string) {
    ids.delete(id);
    ids.add(id);
    if (ids.size > MAX_IDS) ids.delete(ids.values().next().value!);
}

export const isKnownJob = (id: string) => ids.has(id);
