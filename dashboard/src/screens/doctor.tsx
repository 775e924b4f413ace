// The findings of `jobqueue doctor`, which checks the store's configuration and the workers.
import { RefreshCw } from "lucide-preact";
import { useState } from "preact/hooks";
import { StateBadge } from "../components/ui/badge";
import { Card, PageHeader } from "../components/ui/page";
import { Loaded, Notice } from "../components/ui/states";
import { Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { get } from "../lib/api";
import { label, plural } from "../lib/format";
import { ONCE, useResource } from "../lib/poll";
import type { Doctor, Finding } from "../lib/types";

const SEVERITY_ORDER = { problem: 0, note: 1, ok: 2 };

const COLUMNS: Column<Finding>[] = [
    { title: "Check", cell: ({ check }) => <strong>{label(check)}</strong> },
    { title: "Result", cell: ({ severity }) => <StateBadge state={severity} /> },
    {
        title: "Finding",
        kind: "text",
        cell: ({ text, advice }) => (
            <>
                {text}
                {advice && <p class="muted">{advice}</p>}
            </>
        ),
    },
];

const POLL_INTERVAL_MS = 250;

/** Asks until the checks are complete. `refresh` makes the server ignore its cached findings. */
async function runChecks(refresh: boolean, stopped: AbortSignal): Promise<Doctor> {
    for (;;) {
        const report = await get<Doctor>("doctor", { refresh });
        if (report.complete || stopped.aborted) return report;
        await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
}

function Report({ report: { findings, problems, sampled_at } }: { report: Doctor }) {
    const sorted = findings.toSorted(
        (a, b) => SEVERITY_ORDER[a.severity] - SEVERITY_ORDER[b.severity],
    );
    const title = problems > 0 ? `Found ${plural(problems, "problem")}.` : "No problems found.";
    return (
        <>
            <Notice tone={problems > 0 ? "warning" : "success"} title={title}>
                Checked <Time at={sampled_at} />.
            </Notice>
            <Card>
                <Table
                    label="Findings"
                    columns={COLUMNS}
                    rows={sorted}
                    rowKey={({ check, text }) => `${check} ${text}`}
                />
            </Card>
        </>
    );
}

export function DoctorScreen() {
    // The checks are expensive, so only the button repeats them. The first load accepts findings
    // that the server has cached.
    const [reruns, setReruns] = useState(0);
    const refresh = reruns > 0;
    const report = useResource(`${reruns}`, (stopped) => runChecks(refresh, stopped), ONCE);
    const running = !report.data && !report.error;

    function runAgain() {
        if (!running) setReruns(reruns + 1);
    }

    return (
        <>
            <PageHeader
                title="Doctor"
                subtitle="Checks the connection, the store's configuration and the workers."
            >
                <button class="button" aria-disabled={running} onClick={runAgain}>
                    <RefreshCw />
                    Run again
                </button>
            </PageHeader>
            <Loaded resource={report}>{(data) => <Report report={data} />}</Loaded>
        </>
    );
}
