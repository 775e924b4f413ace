// Draws the members of a flow and their dependencies. The dagre library computes the layout.
import {
    Graph,
    layout,
    type EdgeLabel,
    type GraphLabel,
    type NodeLabel,
    type Point,
} from "@dagrejs/dagre";
import { useMemo } from "preact/hooks";
import { label, truncate } from "../lib/format";
import { jobLink } from "../lib/router";
import type { FlowMember } from "../lib/types";
import { toneOf } from "./badge";

const NODE = { width: 176, height: 54 };
const GAP = { x: 48, y: 18 };
const GRID_COLUMNS = 5;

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
    const cell = { x: NODE.width + GAP.y, y: NODE.height + GAP.y };
    return {
        width: Math.min(count, GRID_COLUMNS) * cell.x - GAP.y,
        height: Math.ceil(count / GRID_COLUMNS) * cell.y - GAP.y,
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
    graph.setGraph({ rankdir: "LR", ranksep: GAP.x, nodesep: GAP.y });
    dependencies.forEach((_, i) => graph.setNode(`${i}`, { ...NODE }));
    dependencies.forEach((sources, i) =>
        sources.forEach((source) => graph.setEdge(`${source}`, `${i}`, {})),
    );
    layout(graph);

    const side = (node: string, direction: -1 | 1): Point => {
        const { x = 0, y = 0 } = graph.node(node);
        return { x: x + (direction * NODE.width) / 2, y };
    };
    return {
        width: graph.graph().width ?? 0,
        height: graph.graph().height ?? 0,
        positions: dependencies.map((_, i) => {
            const { x, y } = side(`${i}`, -1);
            return { x, y: y - NODE.height / 2 };
        }),
        // The inner points lead a long edge around the members between its ends.
        edges: graph
            .edges()
            .map((edge) => [
                side(edge.v, 1),
                ...(graph.edge(edge).points ?? []).slice(2, -2).flatMap(passage),
                side(edge.w, -1),
            ]),
    };
}

/** Dagre alternates points in a column of members with points between two columns. */
function passage({ x, y }: Point, index: number): Point[] {
    return index % 2 === 0
        ? [
              { x: x - NODE.width / 2, y },
              { x: x + NODE.width / 2, y },
          ]
        : [];
}

function curve(points: Point[]): string {
    return points
        .map(({ x, y }, i) => {
            const previous = points[i - 1];
            if (!previous) return `M${x},${y}`;
            const middle = (previous.x + x) / 2;
            return `C${middle},${previous.y} ${middle},${y} ${x - 1},${y}`;
        })
        .join("");
}

function Member({ member, position }: { member: FlowMember; position: Point }) {
    // A batch does not record the name of a member that did not complete.
    const name = member.name ?? `Member ${member.key}`;
    const description = `${member.key}: ${name}, ${member.state}`;
    const box = (
        <g
            class={`tone-${toneOf(member.state)}`}
            transform={`translate(${position.x} ${position.y})`}
        >
            <title>{description}</title>
            <rect {...NODE} rx={9} />
            <text x={13} y={23}>
                {truncate(name, 20)}
            </text>
            <text x={13} y={41}>
                <tspan>{label(member.state)}</tspan>
                {member.name && ` · ${truncate(member.key, 14)}`}
            </text>
        </g>
    );
    return member.job_id ? (
        <a href={jobLink(member.job_id)} aria-label={description}>
            {box}
        </a>
    ) : (
        box
    );
}

export function FlowGraph({ members }: { members: FlowMember[] }) {
    // Members are identified by index, because dagre stores its nodes in plain objects, where a
    // key such as "__proto__" is not safe.
    const indexes = new Map(members.map(({ key }, i) => [key, i]));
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
                    <Member key={member.key} member={member} position={positions[i]!} />
                ))}
            </svg>
        </div>
    );
}
