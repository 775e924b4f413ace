// What is shown instead of data or next to it: loading, empty and error states, and notices.
import {
    CircleAlert,
    CircleCheck,
    CloudOff,
    Info,
    SearchX,
    TriangleAlert,
    type LucideIcon,
} from "lucide-preact";
import type { ComponentChildren } from "preact";
import type { ApiError } from "../../lib/api";
import type { Resource } from "../../lib/poll";
import { Card } from "./page";

const NOTICE_ICONS = {
    danger: CircleAlert,
    warning: TriangleAlert,
    info: Info,
    success: CircleCheck,
};

interface NoticeProps {
    tone: keyof typeof NOTICE_ICONS;
    title?: string;
    action?: ComponentChildren;
    children?: ComponentChildren;
}

export function Notice({ tone, title, action, children }: NoticeProps) {
    const Icon = NOTICE_ICONS[tone];
    return (
        <div class={`notice tone-${tone}`} role={tone === "danger" ? "alert" : undefined}>
            <Icon />
            <div>
                {title && <strong>{title} </strong>}
                {children}
            </div>
            {action}
        </div>
    );
}

interface EmptyProps {
    icon: LucideIcon;
    title: string;
    children?: ComponentChildren;
}

export function Empty({ icon: Icon, title, children }: EmptyProps) {
    return (
        <div class="empty">
            <Icon />
            <strong>{title}</strong>
            {children && <p>{children}</p>}
        </div>
    );
}

export function Loading() {
    return (
        <div class="loading" role="progressbar" aria-label="Loading">
            <div />
            <div />
            <div />
            <div />
        </div>
    );
}

function Failure({ error, notFound }: { error: ApiError; notFound?: ComponentChildren }) {
    // app.tsx shows the cause of an outage once for the whole screen.
    if (error.isOutage) {
        return (
            <Empty icon={CloudOff} title="No data">
                It will appear when the connection is restored.
            </Empty>
        );
    }
    if (error.status === 404)
        return (
            <Empty icon={SearchX} title="Not found">
                {notFound ?? error.message}
            </Empty>
        );
    return (
        <Empty icon={CircleAlert} title="The request failed">
            {error.message}
        </Empty>
    );
}

interface LoadedProps<T> {
    resource: Resource<T>;
    /** Replaces the server's message if the resource does not exist. */
    notFound?: ComponentChildren;
    children: (data: T) => ComponentChildren;
}

/** Renders `children` with the resource's data, or else its loading or error state. */
export function Loaded<T>({ resource: { data, error }, notFound, children }: LoadedProps<T>) {
    if (data === undefined)
        return error ? <Failure error={error} notFound={notFound} /> : <Loading />;
    return (
        <>
            {error && !error.isOutage && (
                <Notice tone="danger" title="This data could not be updated.">
                    {error.message}
                </Notice>
            )}
            {children(data)}
        </>
    );
}

export const LoadedCard = <T,>(props: LoadedProps<T>) => (
    <Card>
        <Loaded {...props} />
    </Card>
);
