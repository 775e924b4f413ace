// Draws a flow as SVG. The dagre library computes the layout.
import {
    Graph,
    layout,
    type EdgeLabel,
    type GraphLabel,
    type NodeLabel,
    type Point,
} from "@dagrejs/dagre";
import { useMemo } from "preact/hooks";
import { truncate } from "../../lib/format";
import { jobLink } from "../../lib/router";
import type { FlowMember } from "../../lib/types";
import { stateLabel, toneOf } from "../ui/badge";

const NODE = { width: 176, height: 54 };
const GAP = 18;
/** Columns that have arrows between them are further apart. */
const ARROW_GAP = 48;
const GRID_COLUMNS = 5;
const MAX_NAME_LENGTH = 20;
const MAX_KEY_LENGTH = 14;

/** A wide graph shrinks to this fraction of its size, and scrolls if it is still too wide. */
const MIN_SCALE = 0.8;

/** More dependencies would be unreadable, and their layout would block the page. */
const MAX_EDGES = 600;

interface Layout {
    width: number;
    height: number;
    /** The top left corner of each member. */
    positions: Point[];
    edges: Point[][];
}

/** Arranges independent members in rows, which is more compact than dagre's single column. */
function gridLayout(count: number): Layout {
    const cell = { x: NODE.width + GAP, y: NODE.height + GAP };
    return {
        width: Math.min(count, GRID_COLUMNS) * cell.x - GAP,
        height: Math.ceil(count / GRID_COLUMNS) * cell.y - GAP,
        positions: Array.from({ length: count }, (_, i) => ({
            x: (i % GRID_COLUMNS) * cell.x,
            y: Math.floor(i / GRID_COLUMNS) * cell.y,
        })),
        edges: [],
    };
}

/** `dependencies` holds, for each member, the indexes of the members that it waits for. */
function graphLayout(dependencies: number[][]): Layout {
    const graph = new Graph<GraphLabel, NodeLabel, EdgeLabel>();
    graph.setGraph({ rankdir: "LR", ranksep: ARROW_GAP, nodesep: GAP });
    dependencies.forEach((_, i) => graph.setNode(`${i}`, { ...NODE }));
    dependencies.forEach((sources, i) =>
        sources.forEach((source) => graph.setEdge(`${source}`, `${i}`, {})),
    );
    layout(graph);

    const center = (node: string): Point => {
        const { x = 0, y = 0 } = graph.node(node);
        return { x, y };
    };
    const positions = dependencies.map((_, i) => {
        const { x, y } = leftSide(center(`${i}`));
        return { x, y: y - NODE.height / 2 };
    });
    const edges = graph.edges().map((edge) => {
        const { v: source, w: target } = edge;
        return [
            rightSide(center(source)),
            ...waypoints(graph.edge(edge).points ?? []),
            leftSide(center(target)),
        ];
    });
    const { width = 0, height = 0 } = graph.graph();
    return { width, height, positions, edges };
}

/** Given the center of a box, these return the middle of one of its sides. */
const leftSide = ({ x, y }: Point): Point => ({ x: x - NODE.width / 2, y });
const rightSide = ({ x, y }: Point): Point => ({ x: x + NODE.width / 2, y });

/**
 * Returns the points that lead a long edge straight through the columns between its ends, so that
 * it misses their boxes. Dagre's route has a point in each column and in each gap between columns.
 */
function waypoints(route: Point[]): Point[] {
    const withoutEnds = route.slice(2, -2); // Each end has a point at its box and one in the gap.
    const inColumns = withoutEnds.filter((_, index) => index % 2 === 0);
    return inColumns.flatMap((point) => [leftSide(point), rightSide(point)]);
}

/** Returns an SVG path that joins the points with S-shaped curves. */
function curve(points: Point[]): string {
    return points
        .map(({ x, y }, i) => {
            const previous = points[i - 1];
            if (!previous) return `M${x},${y}`;
            const middle = (previous.x + x) / 2;
            const endX = x - 1; // The arrowhead extends a little beyond the end of the path.
            return `C${middle},${previous.y} ${middle},${y} ${endX},${y}`;
        })
        .join("");
}

function Member({ member, position }: { member: FlowMember; position: Point }) {
    // A batch does not record the name of a member that did not complete.
    const name = member.name ?? `Member ${member.key}`;
    const box = (
        <g
            class={`tone-${toneOf(member.state)}`}
            transform={`translate(${position.x} ${position.y})`}
        >
            <rect {...NODE} rx={9} />
            <text x={13} y={23}>
                {truncate(name, MAX_NAME_LENGTH)}{" "}
            </text>
            <text x={13} y={41}>
                <tspan>{stateLabel(member.state)}</tspan>
                {member.name && ` · ${truncate(member.key, MAX_KEY_LENGTH)}`}
            </text>
        </g>
    );
    // Inside the link, the tooltip would replace the visible text as its accessible name.
    return (
        <g>
            <title>{`${member.key}: ${name}`}</title>
            {member.job_id ? <a href={jobLink(member.job_id)}>{box}</a> : box}
        </g>
    );
}

export function FlowGraph({ members }: { members: FlowMember[] }) {
    // Members are identified by index, because dagre stores its nodes in plain objects, where a
    // key such as "__proto__" is not safe.
    const indexes = new Map(members.map(({ key }, i) => [key, i]));
    // A large flow is listed only in part, so some of the keys in `after` may be missing.
    const dependencies = members.map(({ after }) => after.flatMap((key) => indexes.get(key) ?? []));
    const edgeCount = dependencies.flat().length;
    const drawEdges = edgeCount > 0 && edgeCount <= MAX_EDGES;
    const { width, height, positions, edges } = useMemo(
        () => (drawEdges ? graphLayout(dependencies) : gridLayout(members.length)),
        [JSON.stringify(dependencies)],
    );

    return (
        <div class="graph" role="group" aria-label="Flow graph" tabIndex={0}>
            {edgeCount > MAX_EDGES && <p class="muted">There are too many dependencies to draw.</p>}
            <svg
                width={width}
                viewBox={`0 0 ${width} ${height}`}
                style={{ minWidth: `${width * MIN_SCALE}px` }}
            >
                <marker
                    id="arrow"
                    viewBox="0 0 8 8"
                    refX={7}
                    refY={4}
                    markerWidth={5}
                    markerHeight={5}
                    orient="0"
                >
                    <path d="M0,0 L8,4 L0,8 z" />
                </marker>
                {edges.map((points) => (
                    <path class="edge" d={curve(points)} marker-end="url(#arrow)" />
                ))}
                {members.map((member, i) => (
                    <Member key={member.position} member={member} position={positions[i]!} />
                ))}
            </svg>
        </div>
    );
}
