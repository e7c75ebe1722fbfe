/** What the tests of capture do and look at. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { CaptureDifference } from "../../../services/capture/engine/difference.js";
import type { CaptureRequest, CaptureScope } from "../../../services/capture/engine/outcome.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import type { CoreOptions } from "../../support/core.js";

/** A local volume is read by threads, and every other one by single calls. */
export const SCANNERS: readonly (readonly [name: string, options: CoreOptions])[] = [
  ["by threads", { isUnwrapped: true }],
  ["by single calls", { config: { volumeKind: "network", baseSettleMs: 0 } }],
];

/** Writes files as another program does. */
export function plant(root: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), content);
  }
}

const lineOf = (item: CaptureDifference): string =>
  `${item.state === "left out" ? item.reason : item.state} ${item.path}`;

export async function statusOf(core: Engine, tree = "", more: Partial<CaptureScope> = {}): Promise<string[]> {
  return (await all(core.captures.differences({ tree: tree as FilePath, ...more }))).map(lineOf);
}

/** Captures, and returns what was reported, sorted. */
export async function capture(core: Engine, tree = "", more: Partial<CaptureRequest> = {}): Promise<string[]> {
  const lines: string[] = [];
  const onItem = (item: CaptureDifference): void => void lines.push(lineOf(item));
  const { seen, unchanged } = await core.captures.capture({ tree: tree as FilePath, onItem, ...more });
  assert.equal(seen - unchanged, lines.length, "the summary counts what was reported");
  return lines.sort();
}

/** The revisions of a path, oldest first: the kind, and the bytes if it has any. */
export async function historyOf(core: Engine, file: string): Promise<string[]> {
  const lines: string[] = [];
  const at = file as FilePath;
  for await (const { kind, content } of core.revisions.back(at, await core.revisions.head(at)))
    lines.unshift(content ? `${kind} ${Buffer.concat(await all(core.store.read(content)))}` : kind);
  return lines;
}

export async function headOf(core: Engine, file: string) {
  const head = await core.revisions.head(file as FilePath);
  assert(head, `${file} has a history`);
  return head.change;
}

export async function bytesOf(core: Engine, file: string): Promise<Buffer> {
  return Buffer.concat(await all(core.store.read((await headOf(core, file)).content!)));
}

/** Waits until the volume's clock has left the change times of all files behind, so that those prove something. */
export async function settle(root: string): Promise<void> {
  const probe = path.join(root, ".safefile/probe");
  const nowMs = (): number => {
    fs.writeFileSync(probe, "x");
    return fs.statSync(probe).ctimeMs;
  };
  for (const untilMs = nowMs() + 25; nowMs() < untilMs; ) await new Promise((resolve) => setTimeout(resolve, 5));
  fs.rmSync(probe);
}

export const packsIn = (root: string): string[] => fs.readdirSync(path.join(root, ".safefile/history/packs"));

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}
