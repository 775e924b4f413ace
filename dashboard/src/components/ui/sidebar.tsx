// The navigation, the store's address, and the theme and sign-out buttons.
import {
    Boxes,
    CalendarClock,
    CircleX,
    Gauge,
    Layers,
    List,
    LogOut,
    Moon,
    Server,
    Stethoscope,
    Sun,
    Timer,
    Workflow,
} from "lucide-preact";
import { serverInfo } from "../../lib/api";
import { link, route } from "../../lib/router";
import { hostApplication, signOut } from "../../lib/session";
import { chooseTheme, theme } from "../../lib/theme";
import { useScrollToCurrent } from "./form";

const SECTIONS = [
    { section: "", label: "Overview", Icon: Gauge },
    { section: "queues", label: "Queues", Icon: Layers },
    { section: "jobs", label: "Jobs", Icon: List },
    { section: "dead", label: "Dead jobs", Icon: CircleX },
    { section: "metrics", label: "Job metrics", Icon: Timer },
    { section: "workers", label: "Workers", Icon: Server },
    { section: "schedules", label: "Schedules", Icon: CalendarClock },
    { section: "flows", label: "Flows", Icon: Workflow },
    { section: "batches", label: "Batches", Icon: Boxes },
    { section: "doctor", label: "Doctor", Icon: Stethoscope },
];

const THEMES = [
    { value: "light", label: "Light theme", Icon: Sun },
    { value: "dark", label: "Dark theme", Icon: Moon },
] as const;

export function Brand() {
    return (
        <div class="brand">
            <img
                src={document.querySelector<HTMLLinkElement>("link[rel=icon]")?.href}
                alt=""
                width={28}
                height={28}
            />
            jobqueue
        </div>
    );
}

export function Sidebar() {
    const info = serverInfo.value;
    const nav = useScrollToCurrent(route.value.section);
    const sections = SECTIONS.filter(({ section }) => section !== "batches" || info?.batches);
    return (
        <header class="sidebar">
            <div class="sidebar-content">
                <Brand />
                <nav ref={nav} aria-label="Main">
                    {sections.map(({ section, label, Icon }) => (
                        <a
                            href={link(section)}
                            aria-current={section === route.value.section ? "page" : undefined}
                        >
                            <Icon />
                            {label}
                        </a>
                    ))}
                </nav>
                {info && (
                    <div class="store-info">
                        <strong>
                            {info.driver} · jobqueue {info.version}
                        </strong>
                        <span>{info.dsn}</span>
                    </div>
                )}
                <div class="row sidebar-tools">
                    <div class="segmented">
                        {THEMES.map(({ value, label, Icon }) => (
                            <button
                                aria-label={label}
                                title={label}
                                aria-pressed={theme.value === value}
                                onClick={() => chooseTheme(value)}
                            >
                                <Icon />
                            </button>
                        ))}
                    </div>
                    {!hostApplication && (
                        <button class="button" onClick={() => signOut()}>
                            <LogOut />
                            Sign out
                        </button>
                    )}
                </div>
            </div>
        </header>
    );
}
