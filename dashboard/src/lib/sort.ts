// The order of a table's rows. It is in the URL: `sort=ready` ascends, and `sort=-ready` descends.
import { linkWith, route } from "./router";

export interface SortKey<Row> {
    /** The key's name in the URL. */
    name: string;
    value: (row: Row) => string | number;
}

export interface Order<Row> {
    key: SortKey<Row>;
    direction: "ascending" | "descending";
}

/** The first key is the default. */
export function currentOrder<Row>(keys: SortKey<Row>[]): Order<Row> {
    const { sort = "" } = route.value.query;
    return {
        key: keys.find(({ name }) => name === sort.replace(/^-/, "")) ?? keys[0]!,
        direction: sort.startsWith("-") ? "descending" : "ascending",
    };
}

export const sortLink = (name: string, isDescending: boolean) =>
    linkWith({ sort: isDescending ? `-${name}` : name });

const collator = new Intl.Collator("en", { numeric: true });

function compare(a: string | number, b: string | number): number {
    if (a === b) return 0;
    return typeof a === "number" ? a - Number(b) : collator.compare(a, String(b));
}

export function sortRows<Row>(rows: Row[], { key, direction }: Order<Row>): Row[] {
    const sign = direction === "ascending" ? 1 : -1;
    return rows.toSorted((a, b) => sign * compare(key.value(a), key.value(b)));
}
