// The findings of `jobqueue doctor`, which checks the store's configuration and the workers.
import { RefreshCw } from "lucide-preact";
import { useState } from "preact/hooks";
import { StateBadge } from "../components/badge";
import { Card, PageHeader } from "../components/page";
import { Loaded, Notice } from "../components/states";
import { Table, type Column } from "../components/table";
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

async function runChecks(stopped: AbortSignal): Promise<Doctor> {
    for (;;) {
        const report = await get<Doctor>("doctor");
        if (report.complete || stopped.aborted) return report;
        await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
}

function Report({ report: { findings, problems } }: { report: Doctor }) {
    const sorted = findings.toSorted(
        (a, b) => SEVERITY_ORDER[a.severity] - SEVERITY_ORDER[b.severity],
    );
    return (
        <>
            {problems > 0 ? (
                <Notice tone="warning" title={`Found ${plural(problems, "problem")}.`} />
            ) : (
                <Notice tone="success" title="No problems found." />
            )}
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
    // The checks are expensive, so they run only when the user asks for them.
    const [run, setRun] = useState(0);
    const report = useResource(`${run}`, runChecks, ONCE);
    const running = !report.data && !report.error;
    return (
        <>
            <PageHeader
                title="Doctor"
                subtitle="Checks the connection, the store's configuration and the workers."
            >
                <button
                    class="button"
                    aria-disabled={running}
                    onClick={() => running || setRun(run + 1)}
                >
                    <RefreshCw />
                    Run again
                </button>
            </PageHeader>
            <Loaded resource={report}>{(data) => <Report report={data} />}</Loaded>
        </>
    );
}
