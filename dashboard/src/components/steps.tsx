// A job's steps and unused signals, what it is waiting for, and the dialog that sends a signal.
import type { ComponentChildren } from "preact";
import { post } from "../lib/api";
import { duration, number } from "../lib/format";
import { flowLink } from "../lib/router";
import type { Job, Step, StepList } from "../lib/types";
import { path } from "../lib/url";
import { DialogButton } from "./action";
import { StateBadge, toneOf } from "./badge";
import { Json } from "./code";
import { Dialog } from "./dialog";
import { InputField } from "./form";
import { errorText } from "./job-table";
import { Card } from "./page";
import { Pager } from "./table";
import { Time } from "./time";

type Waiting = NonNullable<StepList["waiting_for"]>;

const KINDS = {
    function: "Step",
    sleep: "Sleep",
    wait: "Wait for a signal",
    call: "Call",
    signal: "Signal",
};

export function explainWaiting({ name, kind, signals, due_at }: Waiting): ComponentChildren {
    const subject = <strong>{signals || name}</strong>;
    if (kind === "call") return <>Waiting for the child jobs of {subject}.</>;
    if (kind === "sleep") {
        return (
            <>
                Waiting for the sleep {subject}, which ends <Time at={due_at} />.
            </>
        );
    }
    if (!due_at) return <>Waiting for the signal {subject}, without a timeout.</>;
    return (
        <>
            Waiting for the signal {subject}. The wait times out <Time at={due_at} />.
        </>
    );
}

/** A job that was cancelled or killed keeps the states of its steps, which then no longer apply. */
function stateOf(step: Step, job: Job): string {
    if (step.kind === "signal") return "unused";
    if (step.state === "suspended") return job.state === "delayed" ? "waiting" : "unfinished";
    return step.state === "running" && job.state !== "reserved" ? "unfinished" : step.state;
}

function RetryDialog({ step, job, title }: { step: Step; job: Job; title: string }) {
    async function retry() {
        await post(path`jobs/${job.id}/retry`, { step: `${step.name} #${step.occurrence + 1}` });
        return `Retried the job from ${title}.`;
    }
    return (
        <Dialog title={`Retry from ${title}?`} submitLabel="Retry" destructive onSubmit={retry}>
            <p>
                This step and those after it will run again. Earlier steps will not, even if a later
                one has undone them, as a refund undoes a charge.
            </p>
        </Dialog>
    );
}

function StepEntry({ step, job }: { step: Step; job: Job }) {
    const state = stateOf(step, job);
    const title = step.occurrence > 0 ? `${step.name} #${step.occurrence + 1}` : step.name;
    const error = errorText(step.error_class, step.error_message);
    return (
        <li class={`tone-${toneOf(state)}`}>
            <div class="row">
                <h3>{title}</h3>
                <StateBadge state={state} />
                {step.started_at && <Time at={step.started_at} />}
                {job.state === "dead" && step.kind !== "signal" && (
                    <DialogButton
                        label="Retry from here"
                        dialog={<RetryDialog step={step} job={job} title={title} />}
                    />
                )}
            </div>
            <p class="muted">
                {KINDS[step.kind]}
                {step.kind !== "signal" &&
                    step.duration !== null &&
                    ` · ${duration(step.duration)}`}
                {step.state === "running" && step.value !== null && " · last checkpoint:"}
                {step.flow_id && (
                    <>
                        {" · "}
                        <a href={flowLink(step.flow_id)}>View child jobs</a>
                    </>
                )}
            </p>
            {error && <p class="job-error">{error}</p>}
            {step.value_error && <p class="muted">{step.value_error}</p>}
            {step.value !== null && <Json label={`Value of ${title}`} value={step.value} />}
        </li>
    );
}

export function StepsCard({ list, job }: { list: StepList; job: Job }) {
    return (
        <Card title="Steps" aside={<span class="muted">{number(list.total)}</span>}>
            <ol class="card-body timeline steps" aria-label="Steps">
                {list.steps.map((step, index) => (
                    <StepEntry key={index} step={step} job={job} />
                ))}
            </ol>
            <Pager next={list.next} />
        </Card>
    );
}

export function SignalDialog({ job, waiting }: { job: Job; waiting?: Waiting | null }) {
    async function send({ name, value }: Record<string, string>) {
        await post(path`jobs/${job.id}/signal`, { name }, value?.trim());
        return "Sent the signal.";
    }
    return (
        <Dialog title="Send a signal" submitLabel="Send signal" onSubmit={send}>
            <InputField
                label="Name"
                hint="The job keeps the signal until it waits for this name."
                name="name"
                required
                autocomplete="off"
                defaultValue={waiting?.kind === "wait" ? waiting.name : ""}
            />
            <InputField
                label="Value"
                hint={'JSON, such as true, "yes" or {"by": "ada"}. Empty is null.'}
                name="value"
                autocomplete="off"
            />
        </Dialog>
    );
}
