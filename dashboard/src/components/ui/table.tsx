// Tables and their pagination.
import {
    ArrowDown,
    ArrowUp,
    ChevronLeft,
    ChevronRight,
    ChevronsLeft,
    ChevronsRight,
} from "lucide-preact";
import type { ComponentChildren } from "preact";
import { number } from "../../lib/format";
import { linkWith, navigate, route } from "../../lib/router";
import { sortLink, type Order, type SortKey } from "../../lib/sort";
import { CardFooter } from "./page";

export interface Column<Row> {
    title: string;
    /** "text" wraps long values. "number" and "actions" are aligned to the right. */
    kind?: "text" | "number" | "actions";
    cell: (row: Row) => ComponentChildren;
    sort?: SortKey<Row>;
}

export interface TableProps<Row> {
    /** The table's name for screen readers. */
    label: string;
    columns: Column<Row>[];
    rows: Row[];
    rowKey: (row: Row) => string;
    /** Shown instead of the table if there are no rows. */
    empty?: ComponentChildren;
    /** The order of `rows`, if columns have sort keys. */
    order?: Order<Row>;
}

function Header<Row>({ title, kind, sort, order }: Column<Row> & { order?: Order<Row> }) {
    if (!sort) {
        return (
            <th scope="col" class={kind}>
                {kind === "actions" ? <span class="visually-hidden">{title}</span> : title}
            </th>
        );
    }
    const direction = order?.key === sort ? order.direction : undefined;
    const willDescend = direction ? direction === "ascending" : kind === "number";
    return (
        <th scope="col" class={kind} aria-sort={direction}>
            <button
                title={`Sort by ${title}`}
                onClick={() => navigate(sortLink(sort.name, willDescend))}
            >
                {title}
                {direction && (direction === "ascending" ? <ArrowUp /> : <ArrowDown />)}
            </button>
        </th>
    );
}

export function Table<Row>({ label, columns, rows, rowKey, empty, order }: TableProps<Row>) {
    if (rows.length === 0) return <>{empty}</>;
    return (
        <div class="table-scroll">
            <table class="table" aria-label={label}>
                <thead>
                    <tr>
                        {columns.map((column) => (
                            <Header {...column} order={order} />
                        ))}
                    </tr>
                </thead>
                <tbody>
                    {rows.map((row) => (
                        <tr key={rowKey(row)}>
                            {columns.map(({ title, kind, cell }) => (
                                <td class={kind} data-label={title}>
                                    {kind === "actions" ? (
                                        <div class="row">{cell(row)}</div>
                                    ) : (
                                        cell(row)
                                    )}
                                </td>
                            ))}
                        </tr>
                    ))}
                </tbody>
            </table>
        </div>
    );
}

/** A number in a table. Zero is dimmed and is not a link. */
export function Count({ value, href, danger }: { value: number; href?: string; danger?: boolean }) {
    if (value === 0) return <span class="muted">0</span>;
    const Tag = href ? "a" : "span";
    return (
        <Tag href={href} class={danger ? "danger" : undefined}>
            {number(value)}
        </Tag>
    );
}

interface PagerProps {
    /** The cursor of the next page, which becomes the URL's `after` parameter. */
    next: string | null;
    nextLabel?: string;
    /** The cursors of the previous and the last page, if the list can compute them. */
    previous?: string | null;
    last?: string | null;
    /** A summary of the current page. */
    children?: ComponentChildren;
}

export function Pager({ next, nextLabel = "Next page", previous, last, children }: PagerProps) {
    const isFirst = !route.value.query.after;
    if (isFirst && !next && !children) return null;

    const buttons = (
        <>
            {!isFirst && (
                <a class="button" href={linkWith({})}>
                    <ChevronsLeft />
                    First page
                </a>
            )}
            {previous && (
                <a class="button" href={linkWith({ after: previous })}>
                    <ChevronLeft />
                    Previous page
                </a>
            )}
            {next && (
                <a class="button" href={linkWith({ after: next })}>
                    {nextLabel}
                    <ChevronRight />
                </a>
            )}
            {last && (
                <a class="button" href={linkWith({ after: last })}>
                    Last page
                    <ChevronsRight />
                </a>
            )}
        </>
    );
    return <CardFooter buttons={buttons}>{children}</CardFooter>;
}
