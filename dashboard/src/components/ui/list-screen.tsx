// A screen with one paged table that can be filtered by queue.
import { SearchX } from "lucide-preact";
import { useResource } from "../../lib/poll";
import { route } from "../../lib/router";
import { Filters, useQueueFilter } from "./form";
import { PageHeader } from "./page";
import { Empty, LoadedCard } from "./states";
import { Pager, Table, type TableProps } from "./table";

const INTERVAL_MS = 5000;
const NONE_SO_FAR = (
    <Empty icon={SearchX} title="None so far">
        The next page continues the search.
    </Empty>
);

export interface Page<Row> {
    rows: Row[];
    next: string | null;
}

interface ListScreenProps<Row> extends Omit<TableProps<Row>, "rows"> {
    loadPage: (queue?: string, after?: string) => Promise<Page<Row>>;
}

export function ListScreen<Row>({ loadPage, ...table }: ListScreenProps<Row>) {
    const { queue, after } = route.value.query;
    const page = useResource(`${queue},${after}`, () => loadPage(queue, after), INTERVAL_MS);
    return (
        <>
            <PageHeader title={table.label}>
                <Filters filters={[useQueueFilter()]} />
            </PageHeader>
            <LoadedCard resource={page}>
                {({ rows, next }) => (
                    <>
                        <Table {...table} rows={rows} empty={next ? NONE_SO_FAR : table.empty} />
                        <Pager next={next} />
                    </>
                )}
            </LoadedCard>
        </>
    );
}
