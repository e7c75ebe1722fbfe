import type { Profiler } from "node:inspector";

/** A function in the call tree and the time spent in it. Calls from the same callers are one frame. */
export interface Frame {
  readonly name: string;
  /** Where the function comes from: a file in services/, `npm:` and a package, a module of Node, or (native). */
  readonly origin: string;
  /** Microseconds in this function and the functions that it called. */
  us: number;
  /** Microseconds in this function itself. */
  selfUs: number;
  readonly callees: Map<string, Frame>;
}

const PACKAGE = /node_modules\/((?:@[^/]+\/)?[^/]+)\/(?!.*node_modules\/)/;
const OURS = /\/dist\/(services\/.+)\.js$/;

function originOf(url: string): string {
  const ours = OURS.exec(url)?.[1];
  if (ours) return ours;
  const name = PACKAGE.exec(url)?.[1];
  if (name) return `npm:${name}`;
  return url.startsWith("node:") ? url : "(native)";
}

const newFrame = (name: string, origin: string): Frame => ({ name, origin, us: 0, selfUs: 0, callees: new Map() });

/** Not counted: waiting for work, and starting the recording. */
const IDLE = new Set(["(idle)", "(program)", "post node:inspector"]);

/** Turns a profile into one call tree, without idle time. */
export function treeOf(profile: Profiler.Profile): Frame {
  const nodes = new Map(profile.nodes.map((node) => [node.id, node]));
  const selfUs = new Map<number, number>();
  for (const [at, id] of (profile.samples ?? []).entries())
    selfUs.set(id, (selfUs.get(id) ?? 0) + (profile.timeDeltas?.[at] ?? 0));
  const add = (id: number, caller: Frame): number => {
    const node = nodes.get(id);
    if (!node) return 0;
    const { functionName, url } = node.callFrame;
    if (IDLE.has(functionName) || IDLE.has(`${functionName} ${url}`)) return 0;
    const name = functionName || "(anonymous)";
    const origin = originOf(url);
    const key = `${name} ${origin}`;
    const frame = caller.callees.get(key) ?? newFrame(name, origin);
    caller.callees.set(key, frame);
    let us = selfUs.get(id) ?? 0;
    frame.selfUs += us;
    for (const callee of node.children ?? []) us += add(callee, frame);
    frame.us += us;
    return us;
  };
  const root = newFrame("event loop", "");
  for (const callee of profile.nodes[0]?.children ?? []) root.us += add(callee, root);
  return root;
}

/**
 * Sums up the time by part. Each sample counts for the innermost part of the service on its stack, or else for the
 * package that runs.
 */
export function partsOf(root: Frame): Map<string, number> {
  const parts = new Map<string, number>();
  const walk = (frame: Frame, part: string): void => {
    const own = partOf(frame) ?? part;
    parts.set(own, (parts.get(own) ?? 0) + frame.selfUs);
    for (const callee of frame.callees.values()) walk(callee, own);
  };
  walk(root, "Node");
  return new Map([...parts].sort(([, left], [, right]) => right - left));
}

/**
 * services/write/pipeline/backup.ts counts for "services/write/pipeline", and services/replica/wiring/engine.ts for
 * "services".
 */
function partOf({ name, origin }: Frame): string | undefined {
  if (name === "(garbage collector)") return "garbage collector";
  const parts = origin.split("/");
  if (parts[0] === "services") return parts.length > 2 ? `services/${parts[1]}` : "services";
  return origin.startsWith("npm:") ? origin : undefined;
}

/** The functions that take the most time themselves. */
export function hottest(root: Frame, count: number): { name: string; origin: string; selfUs: number }[] {
  const found = new Map<string, { name: string; origin: string; selfUs: number }>();
  const walk = (frame: Frame): void => {
    const key = `${frame.name} ${frame.origin}`;
    const one = found.get(key) ?? { name: frame.name, origin: frame.origin, selfUs: 0 };
    one.selfUs += frame.selfUs;
    found.set(key, one);
    for (const callee of frame.callees.values()) walk(callee);
  };
  walk(root);
  return [...found.values()].sort((left, right) => right.selfUs - left.selfUs).slice(0, count);
}
