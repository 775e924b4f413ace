// Pauses and resumes a queue, some of its jobs, a worker or a host (rule U13).
import type { LucideIcon } from "lucide-preact";
import type { VNode } from "preact";
import { post, serverNow, type ApiError } from "../../lib/api";
import { relative } from "../../lib/format";
import { ONCE, useResource } from "../../lib/poll";
import { describeTarget, isWholeQueue, loadRules, type Target } from "../../lib/rules";
import type { Pause } from "../../lib/types";
import { path, type Params } from "../../lib/url";
import { ActionButton } from "../ui/action";
import { Dialog, openDialog } from "../ui/dialog";
import { InputField, NoteField, withFieldLabels } from "../ui/form";
import { Notice } from "../ui/states";
import { Time, UpcomingTime } from "../ui/time";
import { report, type Result } from "./outcome";

type Attribution = Pick<Pause, "set_by" | "set_at" | "note">;
type AnyPause = Attribution & Pick<Pause, "until"> & { throttled?: boolean };

/** Something that can be paused. */
export interface Pausable {
    /** Such as "the queue mail". */
    title: string;
    /** Reads its own pause from the store. */
    load: () => Promise<AnyPause | undefined>;
    send: (action: "pause" | "resume", params?: Params) => Promise<unknown>;
    /** Replaces the server's message if another pause remains, where that names a command. */
    stillPaused?: string;
}

export const jobsIn = (queue: string, selector: Target & Params): Pausable => ({
    title: isWholeQueue(selector)
        ? `the queue ${queue}`
        : `${describeTarget(selector)} in ${queue}`,
    load: async () => (await loadRules(queue, selector)).pauses[0],
    send: (action, params) => post(path`queues/${queue}/${action}`, { ...selector, ...params }),
});

export function SetBy({ set_by, set_at, note }: Attribution) {
    if (!set_by) return null;
    return (
        <>
            Set by {set_by} <Time at={set_at} />
            {note ? `: ${note}` : "."}
        </>
    );
}

export const PauseDetails = ({ pause }: { pause: AnyPause }) => (
    <>
        {pause.until && ["Resumes ", <UpcomingTime at={pause.until} />, ". "]}
        <SetBy {...pause} />
    </>
);

/** A handler's throttling is no decision of a colleague, so an operator's action overrides it. */
const unlessThrottled = (pause?: AnyPause) => (pause?.throttled ? undefined : pause);

export function PauseFields({ subjects }: { subjects: Pausable[] }) {
    const load = () => Promise.all(subjects.map((each) => each.load().then(unlessThrottled)));
    const existing = useResource("pauses", load, ONCE).data ?? [];
    const ifEmpty = existing.some(Boolean)
        ? "An existing pause keeps its end if this is empty, and loses it with 0s."
        : "Leave it empty to resume by hand.";
    return (
        <>
            {existing.map(
                (pause, i) =>
                    pause && (
                        <Notice tone="info">
                            Already paused: {subjects[i]?.title}. <PauseDetails pause={pause} />
                        </Notice>
                    ),
            )}
            <input type="hidden" name="seen" value={existing.map((each) => each?.set_at).join()} />
            <InputField
                label="Duration"
                hint={`Such as 30m, 2h or 1d. ${ifEmpty}`}
                name="ttl"
                pattern=".*[a-z]"
                title="A number and a unit, such as 30m"
                autocapitalize="none"
            />
            <NoteField />
        </>
    );
}

/** Takes the values of <PauseFields>. An existing pause keeps what they leave empty. */
export async function pause(subject: Pausable, values: Record<string, string>): Promise<Result> {
    const existing = unlessThrottled(await subject.load());
    const { until, note } = existing ?? {};
    if (existing && !values.ttl && !values.note) {
        const end = until ? `Resumes ${relative(until, serverNow())}.` : "";
        return { changed: false, text: `Already paused: ${subject.title}. ${end}`.trim() };
    }
    // A duration could end a pause that a colleague has set since the form was opened.
    if (existing?.set_at && values.ttl && !values.seen?.includes(existing.set_at)) {
        throw new Error(
            `${existing.set_by} has paused ${subject.title} meanwhile. Check that pause, and try again.`,
        );
    }
    const secondsLeft = until && Math.max(1, Math.ceil((Date.parse(until) - serverNow()) / 1000));
    await subject
        .send("pause", { ttl: values.ttl || secondsLeft, note: values.note || note })
        .catch(withFieldLabels({ ttl: "Duration", note: "Note" }));
    const verb = existing ? "Changed the pause of" : "Paused";
    return { changed: true, text: `${verb} ${subject.title}.` };
}

/** Ends the pause `current`. The request is sent even without one, as a global pause may apply. */
async function endPause(subject: Pausable, current?: AnyPause) {
    const notPaused = { changed: false, text: `Already resumed: ${subject.title}.` };
    try {
        await subject.send("resume");
    } catch (failure) {
        const { status, message } = failure as ApiError;
        if (status === 404) return notPaused;
        if (status !== 409) throw failure;
        const text = subject.stillPaused ?? `Resumed ${subject.title}: ${message}.`;
        return { changed: false, text, isStillPaused: true };
    }
    return current ? { changed: true, text: `Resumed ${subject.title}.` } : notPaused;
}

const isNewer = (current: AnyPause | undefined, seen: AnyPause | null): current is AnyPause =>
    Boolean(unlessThrottled(current)) && current?.set_at !== seen?.set_at;

/** For the first half of another action. It succeeds if the pause `seen` has already ended. */
export async function ensureResumed(subject: Pausable, seen: AnyPause) {
    const current = await subject.load();
    if (isNewer(current, seen)) {
        const note = current.note ? ` (${current.note})` : "";
        throw new Error(
            `Nothing was changed, because ${current.set_by} has paused these jobs again${note}.`,
        );
    }
    await endPause(subject, current);
}

function PausedAgainDialog({ subject, current }: { subject: Pausable; current: AnyPause }) {
    const resume = async () => report(await endPause(subject, await subject.load()));
    return (
        <Dialog title="This pause has changed" submitLabel="Resume anyway" onSubmit={resume}>
            <p>
                Someone has paused <strong>{subject.title}</strong> again.{" "}
                <PauseDetails pause={current} />
            </p>
        </Dialog>
    );
}

interface ResumeButtonProps {
    subject: Pausable;
    /** The pause that the screen shows. */
    seen: AnyPause | null;
    label?: string;
    icon?: LucideIcon;
    /** Opens instead of a message if another pause remains. */
    stillPausedDialog?: VNode;
}

export function ResumeButton({ subject, seen, stillPausedDialog, ...button }: ResumeButtonProps) {
    async function resume() {
        const current = await subject.load();
        if (isNewer(current, seen)) {
            openDialog(<PausedAgainDialog subject={subject} current={current} />);
            return null;
        }
        const outcome = await endPause(subject, current);
        if (!stillPausedDialog || !("isStillPaused" in outcome)) return report(outcome);
        openDialog(stillPausedDialog);
        return null;
    }
    return <ActionButton label="Resume" {...button} run={resume} />;
}
