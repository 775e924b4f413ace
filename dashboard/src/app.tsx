// Chooses the screen for the current URL, and surrounds it with the sidebar and global notices.
import { SearchX } from "lucide-preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Alerts } from "./components/monitoring/alerts";
import { closeDialog, DialogHost } from "./components/ui/dialog";
import { PageHeader } from "./components/ui/page";
import { Sidebar } from "./components/ui/sidebar";
import { Empty, Loaded, Notice } from "./components/ui/states";
import { ToastHost } from "./components/ui/toast";
import { get, serverInfo } from "./lib/api";
import { ONCE, outage, useResource } from "./lib/poll";
import { route, type Route } from "./lib/router";
import { hostApplication, token } from "./lib/session";
import type { Info } from "./lib/types";
import { BatchesScreen, BatchScreen } from "./screens/batches";
import { DeadScreen } from "./screens/dead";
import { DoctorScreen } from "./screens/doctor";
import { FlowScreen } from "./screens/flow";
import { FlowsScreen } from "./screens/flows";
import { JobScreen } from "./screens/job";
import { JobTypeScreen } from "./screens/job-type";
import { JobsScreen } from "./screens/jobs";
import { MetricsScreen } from "./screens/metrics";
import { OverviewScreen } from "./screens/overview";
import { QueueScreen } from "./screens/queue";
import { QueuesScreen } from "./screens/queues";
import { SchedulesScreen } from "./screens/schedules";
import { SignInScreen } from "./screens/sign-in";
import { WorkersScreen } from "./screens/workers";

function screenFor({ section, item }: Route) {
    switch (section) {
        case "":
            return <OverviewScreen />;
        case "queues":
            return item ? <QueueScreen name={item} /> : <QueuesScreen />;
        case "jobs":
            return item ? <JobScreen id={item} /> : <JobsScreen />;
        case "metrics":
            return item ? <JobTypeScreen name={item} /> : <MetricsScreen />;
        case "dead":
            return <DeadScreen />;
        case "workers":
            return <WorkersScreen />;
        case "schedules":
            return <SchedulesScreen />;
        case "flows":
            return item ? <FlowScreen id={item} /> : <FlowsScreen />;
        case "batches":
            return item ? <BatchScreen id={item} /> : <BatchesScreen />;
        case "doctor":
            return <DoctorScreen />;
        default:
            return (
                <>
                    <PageHeader title="Page not found" />
                    <Empty icon={SearchX} title="There is no page at this address" />
                </>
            );
    }
}

function Notices() {
    const error = outage.value;
    const subject = error?.code === "store_unavailable" ? "store" : "dashboard server";
    return (
        <>
            {error?.code === "denied" && (
                <Notice tone="danger" title="You are signed out.">
                    Your session has expired, or you no longer have access.
                    <div>
                        <button class="button" onClick={() => location.reload()}>
                            Sign in again
                        </button>
                    </div>
                </Notice>
            )}
            {error && error.code !== "denied" && (
                <Notice tone="danger" title={`The ${subject} is unavailable.`}>
                    The data below may be out of date. Reconnecting automatically.
                    <div>
                        <code>{error.message}</code>
                    </div>
                </Notice>
            )}
            {serverInfo.value?.read_only && (
                <Notice tone="info" title="Read-only mode.">
                    {hostApplication
                        ? "You may view jobs, but not change them."
                        : "Actions are disabled on this server."}
                </Notice>
            )}
        </>
    );
}

async function loadServerInfo() {
    serverInfo.value = await get<Info>("info");
    return serverInfo.value;
}

function Shell() {
    const main = useRef<HTMLElement>(null);
    const info = useResource("info", loadServerInfo, ONCE);
    const { section, item, query } = route.value;
    const pageCursor = query.after;

    /** Does what a browser does when it loads another page. */
    function resetView() {
        closeDialog();
        main.current?.focus({ preventScroll: true });
        scrollTo(0, 0);
    }

    // As the effect's cleanup function, resetView runs on each navigation but not on the first
    // render, where the focus should stay at the top of the document.
    useLayoutEffect(() => resetView, [section, item, pageCursor]);

    return (
        <div class="shell">
            <button class="button skip-link" onClick={() => main.current?.focus()}>
                Skip to content
            </button>
            <Sidebar />
            <main ref={main} class="stack" tabIndex={-1}>
                <Notices />
                <Alerts />
                <Loaded resource={info}>{() => screenFor(route.value)}</Loaded>
            </main>
            <DialogHost />
            <ToastHost />
        </div>
    );
}

export function App() {
    // A host application, such as Laravel, has its own login. `jobqueue serve` needs a token.
    const isSignedIn = hostApplication || token.value;
    // The key makes a new token discard what was loaded with the old one.
    return isSignedIn ? <Shell key={token.value} /> : <SignInScreen />;
}
