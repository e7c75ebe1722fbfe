import { IncidentKind, isReason, type Revision, type SafefileClient, SafefileError } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import { snapshotTree } from "../../test/support/volume.js";
import { piecesIn, sha256Of } from "./content.js";
import { Fold } from "./fold.js";
import { increment } from "./meter.js";
import { isOfPrograms } from "./programs.js";
import { describe, hasExpired, type Reported, reportedBy } from "./reported.js";
import type { SnapshotRecord } from "./snapshot-record.js";
import { Violation } from "./violation.js";
import type { Watcher } from "./watcher.js";
import type { Due } from "./worker.js";

/** How many paths are compared at the same time. */
const PARALLEL = 8;
/**
 * How many revisions of each path are read completely, besides the newest one. All others are compared by their hash.
 */
const CONTENTS_A_PATH = 6;
/** How far the watch may lag behind the last answer. */
const WATCH_MS_MAX = 30_000;
const WATCH_POLL_MS = 100;
/** Incidents that this load must not cause. Other kinds, for example a slow Redis, are only counted. */
const NEVER_HAPPENED = ["CORRUPTION", "DURABILITY", "EXTERNAL_CHANGE", "REPLAY", "LOCK_BROKEN"];

export interface Judged {
  paths: number;
  revisions: number;
  /** Those of them that retention had removed. */
  removed: number;
  contents: number;
  liveFiles: number;
  /** Changes with an unknown outcome that turned out to be committed. */
  openFound: number;
  readonly incidents: Map<string, number>;
  /** The newest revision of each path. */
  readonly heads: ReadonlyMap<string, Reported>;
}

export interface Case {
  readonly clients: readonly SafefileClient[];
  readonly volume: string;
  readonly dues: readonly Due[];
  /** The newest revisions of the paths that have no dues, because their programs have judged them. */
  readonly otherHeads: ReadonlyMap<string, Reported> | undefined;
  readonly pictures: readonly SnapshotRecord[];
  readonly watcher: Watcher;
  readonly rng: Rng;
  readonly retentionMs: number;
}

/** Compares the final state of the volume with all answers. Throws the first violation. */
export async function judge(given: Case): Promise<Judged> {
  const { clients, volume, dues, otherHeads, pictures, watcher, rng, retentionMs } = given;
  const heads = new Map(otherHeads);
  const judged: Judged = {
    paths: 0,
    revisions: 0,
    removed: 0,
    contents: 0,
    liveFiles: 0,
    openFound: 0,
    incidents: new Map(),
    heads,
  };
  const queue = [...merged(dues)].entries();
  const work = async (): Promise<void> => {
    for (const [at, due] of queue) {
      const client = clients[at % clients.length] as SafefileClient;
      const history = await historyOf(client, due.path).catch(unreadable(due.path));
      const whole = withRemoved(history, watcher, retentionMs);
      judged.removed += whole.length - history.length;
      compare(due, whole, judged);
      const reported = whole.map(reportedBy);
      for (const picture of pictures) picture.compare(due.path, reported);
      const newest = history.at(-1);
      if (!newest) continue;
      heads.set(due.path, reportedBy(newest));
      await readSome(client, history, rng, judged, retentionMs).catch(unreadable(due.path));
      await isWatched(watcher, reportedBy(newest));
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, work));
  for (const { name, files } of pictures)
    for (const path of files.keys())
      if (!heads.has(path)) throw Violation.at(path, "nothing", `a file in snapshot ${name}`);
  judged.liveFiles = await compareLive(clients, volume, heads);
  for await (const { event } of (clients[0] as SafefileClient).verifyStore({ dryRun: true }))
    if (event.case === "finding") throw Violation.at(event.value.path, "a sound store", event.value.message);
  for await (const incident of (clients[0] as SafefileClient).incidents()) {
    const { kind, message, path } = incident;
    const name = IncidentKind[kind] ?? `${kind}`;
    increment(judged.incidents, name);
    if (NEVER_HAPPENED.includes(name) && !isOfPrograms(incident))
      throw Violation.at(path, "no incident of the kind", `${name}: ${message}`);
  }
  return judged;
}

/** No replica is killed any more, so every acknowledged revision must be readable. */
function unreadable(path: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof SafefileError ? Violation.at(path, "a history that can be read", `${error}`) : error;
  };
}

/** Combines what several processes know about the same path. */
function merged(dues: readonly Due[]): Due[] {
  const byPath = Map.groupBy(dues, ({ path }) => path);
  return [...byPath].map(([path, parts]) => {
    const fold = new Fold();
    for (const part of parts) fold.merge(part);
    const { count, sum } = fold;
    return { path, count, sum, head: parts[0]?.head, open: parts.flatMap(({ open }) => open) };
  });
}

/** The whole history, oldest first. Empty if the path has none. */
async function historyOf(client: SafefileClient, path: string): Promise<Revision[]> {
  const history: Revision[] = [];
  try {
    for await (const revision of client.revisions(path)) history.push(revision);
  } catch (error) {
    if (!isReason(error, "PATH_NOT_FOUND")) throw error;
  }
  return history.reverse();
}

/** Fills the gaps of a history from the watch. Each removed revision must have been replaced long enough ago. */
function withRemoved(history: readonly Revision[], watcher: Watcher, retentionMs: number): Revision[] {
  const newest = history.at(-1);
  if (!newest || !Number.isFinite(retentionMs)) return [...history];
  const { path } = newest;
  const kept = new Map(history.map((each) => [Number(each.revision), each]));
  const whole = [newest];
  for (let revision = Number(newest.revision) - 1; revision > 0; revision--) {
    const mayBeGone = whole.length > 1 && hasExpired(reportedBy(whole.at(-1) as Revision), retentionMs);
    if (!kept.has(revision) && !mayBeGone) throw Violation.at(path, `revision ${revision} is kept`, "it is not listed");
    const found = kept.get(revision) ?? watcher.revisions.get(path)?.get(revision);
    if (!found) throw new Error(`revision ${revision} of ${path} cannot be judged: it fell into a gap of the watch`);
    whole.push(found);
  }
  return whole.reverse();
}

/** The history must contain every acknowledged revision unchanged, and otherwise only open changes (I1, I5, I6). */
function compare({ path, count, sum, head, open }: Due, history: readonly Revision[], judged: Judged): void {
  const found = new Fold();
  const ids = new Set<string>();
  let token = 0;
  history.forEach((revision, at) => {
    const reported = reportedBy(revision);
    const { labels } = revision;
    if (reported.revision !== at + 1) throw Violation.at(path, `revision ${at + 1} (I4)`, describe(reported));
    if (labels.value !== undefined && Number(labels.value) !== reported.revision)
      throw Violation.at(path, "revision n holds the value n (I3)", `${describe(reported)} holds ${labels.value}`);
    const tokenNow = Number(labels.token ?? 0);
    if (tokenNow < token)
      throw Violation.at(path, `token ${token} before`, `${describe(reported)} under token ${tokenNow}`);
    token = tokenNow;
    // Captured revisions have no id.
    if (reported.id !== "" && ids.has(reported.id))
      throw Violation.at(path, `${reported.id} is there once (I5)`, describe(reported));
    ids.add(reported.id);
    if (open.includes(reported.id)) judged.openFound += 1;
    else found.add(reported);
  });
  judged.paths += 1;
  judged.revisions += history.length;
  if (!found.equals({ count, sum }))
    throw Violation.at(
      path,
      `${count} revisions, with sum ${sum.toString(16)}, and perhaps ${open.length} more`,
      `${found.count} that were not left open, with sum ${found.sum.toString(16)}`,
    );
  const newest = history.at(-1);
  if (!head || !newest) return;
  const reported = reportedBy(newest);
  if (reported.revision !== head.revision || reported.sha256 !== head.sha256)
    throw Violation.at(path, `revision ${head.revision}, SHA-256 ${head.sha256}`, describe(reported));
}

async function readSome(
  client: SafefileClient,
  history: readonly Revision[],
  rng: Rng,
  judged: Judged,
  retentionMs: number,
) {
  const withContent = history.filter(({ sha256 }) => sha256.length > 0);
  const newest = withContent.at(-1);
  if (!newest) return;
  const some = Array.from({ length: CONTENTS_A_PATH }, () => rng.of(withContent));
  for (const due of new Set([newest, ...some])) {
    const found = await client.readRevision(due.path, due.revision).catch((error: unknown) => {
      // Retention goes on beside the verdict.
      const mayBeGone = !history.slice(-2).includes(due) && hasExpired(reportedBy(due), retentionMs);
      if (!(mayBeGone && isReason(error, "BACKUP_VERSION"))) throw error;
    });
    if (!found) continue;
    const { bytes } = found;
    piecesIn(due.path, bytes);
    if (sha256Of(bytes) !== reportedBy(due).sha256)
      throw Violation.at(due.path, describe(reportedBy(due)), `SHA-256 ${sha256Of(bytes)}`);
    judged.contents += 1;
  }
}

async function isWatched(watcher: Watcher, head: Reported): Promise<void> {
  const untilMs = performance.now() + WATCH_MS_MAX;
  for (;;) {
    const reported = watcher.newestOf(head.path);
    if (reported === head.revision || (reported === undefined && watcher.gaps > 0)) return;
    if (performance.now() > untilMs)
      throw Violation.at(head.path, describe(head), `the watch told of ${reported} last`);
    await Promise.race([watcher.failed, new Promise((resolve) => setTimeout(resolve, WATCH_POLL_MS))]);
  }
}

/**
 * The files on disk must agree with the newest revisions byte for byte, and so must the listing of each replica (I2).
 * Returns their number.
 */
export async function compareLive(
  clients: readonly SafefileClient[],
  volume: string,
  heads: ReadonlyMap<string, Reported>,
): Promise<number> {
  const due = new Map([...heads].filter(([, { sha256 }]) => sha256 !== ""));
  const onDisk = await snapshotTree(volume, { ignore: [".safefile"] });
  for (const [path, { type, sha256 }] of onDisk) {
    if (type === "directory") continue;
    const head = due.get(path);
    const live = `a ${type} on disk, SHA-256 ${sha256}`;
    if (sha256 !== head?.sha256) throw Violation.at(path, head ? describe(head) : "nothing", live);
  }
  for (const [path, head] of due) if (!onDisk.has(path)) throw Violation.at(path, describe(head), "nothing on disk");
  for (const client of clients) {
    const missing = new Map(due);
    for await (const { path, type, revision, sha256 } of client.list("", { recursive: true })) {
      if (sha256.length === 0) {
        if (due.has(path))
          throw Violation.at(path, describe(due.get(path) as Reported), `of type ${type}, of no revision`);
        continue;
      }
      const head = due.get(path);
      missing.delete(path);
      const reported = `listed as revision ${revision}, SHA-256 ${Buffer.from(sha256).toString("hex")}`;
      if (!head || Number(revision) !== head.revision || Buffer.from(sha256).toString("hex") !== head.sha256)
        throw Violation.at(path, head ? describe(head) : "nothing", reported);
    }
    for (const [path, head] of missing) throw Violation.at(path, describe(head), "nothing listed");
  }
  return due.size;
}
