// The building blocks of a screen: its header, cards, statistics and lists of properties.
import { ChevronLeft } from "lucide-preact";
import { Fragment, type ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import type { Tone } from "./badge";
import { Name } from "./name";

interface PageHeaderProps {
    title: string;
    badge?: ComponentChildren;
    subtitle?: ComponentChildren;
    back?: { label: string; href: string };
    /** Buttons and other controls. */
    children?: ComponentChildren;
}

export function PageHeader({ title, badge, subtitle, back, children }: PageHeaderProps) {
    useEffect(() => {
        document.title = `${title} · jobqueue`;
    }, [title]);

    return (
        <div class="page-header">
            <div>
                {back && (
                    <a class="back" href={back.href}>
                        <ChevronLeft />
                        {back.label}
                    </a>
                )}
                <div class="row">
                    <h1>
                        <Name>{title}</Name>
                    </h1>
                    {badge}
                </div>
                {subtitle && <p class="subtitle">{subtitle}</p>}
            </div>
            {children && <div class="row">{children}</div>}
        </div>
    );
}

interface CardProps {
    title?: string;
    /** Shown to the right of the title. */
    aside?: ComponentChildren;
    /** For content that has no margins of its own. */
    padded?: boolean;
    children: ComponentChildren;
}

export function Card({ title, aside, padded, children }: CardProps) {
    const titleId = useId();
    return (
        <section class="card" aria-labelledby={title && titleId}>
            {title && (
                <div class="card-header">
                    <h2 id={titleId}>{title}</h2>
                    {aside}
                </div>
            )}
            {padded ? <div class="card-body">{children}</div> : children}
        </section>
    );
}

interface CardFooterProps {
    /** Shown to the right of the text. */
    buttons?: ComponentChildren;
    children: ComponentChildren;
}

export function CardFooter({ buttons, children }: CardFooterProps) {
    return (
        <div class="card-footer">
            <p>{children}</p>
            <div class="row">{buttons}</div>
        </div>
    );
}

export interface Stat {
    label: string;
    value: string;
    note?: string;
    href?: string;
    tone?: Tone | false;
}

export function Stats({ stats }: { stats: Stat[] }) {
    return (
        <ul class="stats" aria-label="Statistics">
            {stats.map(({ label, value, note, href, tone }) => {
                const Tag = href ? "a" : "div";
                return (
                    <li key={label} class={tone ? `tone-${tone}` : undefined}>
                        <Tag class="card stat" href={href}>
                            <span>{label}</span> <strong>{value}</strong>{" "}
                            {note && <small>{note}</small>}
                        </Tag>
                    </li>
                );
            })}
        </ul>
    );
}

/** Lists names and values. Entries without a value are left out. */
export function Properties({ entries }: { entries: [string, ComponentChildren][] }) {
    return (
        <dl class="card-body properties">
            {entries
                .filter(([, value]) => value != null && value !== false && value !== "")
                .map(([name, value]) => (
                    <Fragment key={name}>
                        <dt>{name}</dt>
                        <dd>{value}</dd>
                    </Fragment>
                ))}
        </dl>
    );
}
