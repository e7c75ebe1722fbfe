import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { FilePath } from "../../services/model/paths/path.js";
import { pathHash } from "../../services/model/paths/path.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import { type Baton, batonName } from "../../services/storage/protocol/baton.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { isInnerDirectory } from "../../services/storage/protocol/staging.js";
import { Client } from "./client.js";
import { Simulation } from "./cluster.js";
import type { Flavour } from "./fake-disk.js";
import type { FakeRedis } from "./fake-redis.js";
import { FakeVolume } from "./fake-volume.js";
import type { Reported } from "./ledger.js";
import { LINK, PATHS } from "./paths.js";
import type { Replica } from "./replica.js";

export interface Result {
  readonly seed: number;
  readonly steps: number;
  readonly traceHash: number;
  readonly happened: ReadonlyMap<string, number>;
  /** The broken promise with the last steps. Undefined when all promises were kept. */
  readonly violation: string | undefined;
}

/** Runs one seed: replicas, callers and faults, and at the end a check of everything. */
export async function runSeed(seed: number, flavour?: Flavour, compacts = false): Promise<Result> {
  const world = new Simulation(seed, flavour, compacts);
  const restore = world.scheduler.install();
  let violation: string | undefined;
  try {
    const tree = new FakeVolume(world.disk, world.kind, "first");
    const volume = world.historyDisk?.join(tree) ?? tree;
    await openFormat(volume);
    world.disk.syncAll();
    world.watch();
    await live(world);
    await judge(world);
  } catch (error) {
    const { kind } = world;
    const what = error instanceof Error ? `${error.message}\n${error.stack}\n${cause(error)}` : String(error);
    violation = `seed ${seed} (${world.flavour}, ${kind}): ${what}\nlast steps:\n${world.lastSteps}`;
  } finally {
    world.stop();
    restore();
  }
  const { happened, traceHash } = world;
  return { seed, steps: world.scheduler.steps, traceHash, happened, violation };
}

const cause = (error: Error): string =>
  error.cause instanceof Error ? `caused by ${error.cause.stack}\n${cause(error.cause)}` : "";

/** Lets callers work while faults happen. */
async function live(world: Simulation): Promise<void> {
  const replicas = 2 + Math.floor(world.random() * 3);
  for (let slot = 0; slot < replicas; slot++) world.start(slot);
  const callers = 2 + Math.floor(world.random() * 3);
  let open = callers;
  for (let caller = 0; caller < callers; caller++) {
    const client = new Client(world, `c${caller}`);
    client.work(2 + Math.floor(world.random() * 3)).then(
      () => {
        open -= 1;
      },
      (error: unknown) => world.fail(error),
    );
  }
  await world.until("the callers' work", () => open === 0);
  world.calm();
  // Replicas that were paused must end the operations they had begun.
  await world.until("waking up", () => world.serving.every(({ engine }) => engine?.pipeline.size === 0));
  if (world.redis.areSeveral) await world.redis.checkAgreement();
}

/** A last replica recovers everything that the others left. Then its answers are checked. */
async function judge(world: Simulation): Promise<void> {
  if (world.chance(0.4)) world.faults.cut();
  for (const replica of world.slots) if (replica && world.chance(0.8)) world.kill(replica);
  for (const replica of world.slots) if (replica && !replica.isServing) world.kill(replica);
  const last = world.start(world.slots.length);
  await world.until("the last start", () => last.isServing || !last.isAlive);
  assert(last.isAlive, "a replica does not start though nothing is in its way");
  for (const replica of world.slots) if (replica && replica !== last) world.kill(replica);
  const engine = last.engine as Engine;
  const others = (): string[] =>
    [...world.disk.walk(world.disk.control, ["incarnations"]).entries.keys()].filter(
      (each) => each !== engine.incarnation.id,
    );
  await world.until("the recovery of the dead", () => others().length === 0);
  await world.settled(
    "the judgement",
    last.ground.actor.run(() => look(world, engine, last)),
  );
}

async function look(world: Simulation, engine: Engine, last: Replica): Promise<void> {
  world.isQuick = true;
  const { ledger } = world;
  await last.holdStill();
  await engine.rebuild.run();
  const committed = new Map<string, Map<string, number>>();
  for (const path of PATHS) {
    const history = await historyOf(world, engine, path);
    for (const { operation, revision, kind } of history) {
      if (kind.startsWith("EXTERNAL")) continue;
      const paths = committed.get(operation) ?? new Map<string, number>();
      committed.set(operation, paths.set(path, revision));
    }
    const operations = new Set(history.map(({ operation }) => operation));
    if (history.some(({ leader }) => leader && !operations.has(leader))) world.count("torn group replayed");
    ledger.checkPath(path, history, world.live(path));
    world.liveWrites.checkPath(path, history);
    checkNames(world, path, history);
    checkIndex(world.redis.byUrl.get(engine.index.line.url)!, path, history);
  }
  ledger.checkRequests(committed);
  checkLeftovers(world, last);
  if (world.compacts) await checkRetirement(world, engine);
  world.count("revisions checked");
}

async function historyOf(world: Simulation, engine: Engine, path: string): Promise<Reported[]> {
  const head = await engine.revisions.head(path as FilePath);
  if (!head) return [];
  const { revisions } = await engine.revisions.page(path as FilePath, 0, 1000);
  const history: Reported[] = [];
  for (const { revision, operation, kind, content, record, isCaptured = false } of revisions.toReversed()) {
    const chunks: Uint8Array[] = [];
    if (content) for await (const chunk of engine.store.read(content)) chunks.push(chunk);
    const change = record.changes.find((each) => each.path === path);
    const digest = createHash("sha256").update(Buffer.concat(chunks)).digest();
    assert(!content || digest.equals(content.sha256), `I4: revision ${revision} of ${path} has the wrong digest`);
    if (record.leader && !history.some(({ leader }) => leader === record.leader)) world.count("group committed");
    const isLink = Buffer.concat(chunks).toString().startsWith(LINK);
    assert.equal(content?.link !== undefined, isLink, `revision ${revision} of ${path} has the wrong type`);
    history.push({
      revision,
      operation,
      kind,
      content: content && Buffer.concat(chunks).toString(),
      epoch: change?.epoch ?? -1,
      baseOperation: change?.baseOperation ?? "",
      requestId: record.requestId,
      isCaptured,
      isMinor: change?.captured?.isMinor === true,
      leader: record.leader,
    });
  }
  return history;
}

/** Checks that a path has exactly one baton, which is finished and names the head; or none, if it is cold. */
function checkNames(world: Simulation, path: string, history: readonly Reported[]): void {
  const batons = world.batons.of(path);
  if (batons.length === 0 && (history.length === 0 || world.compacts)) return;
  assert.equal(batons.length, 1, `${path} has batons ${batons.map(batonName).join(", ")}`);
  const { epoch, owner, last } = batons[0] as Baton;
  const head = history.at(-1)?.operation ?? "-";
  assert.equal(last, head, `the baton of ${path} does not name its head`);
  // A replica may have taken the baton and died before its record was durable. `closed/` says that its operation can
  // never commit.
  const isClosed = world.disk.walk(world.disk.control, ["closed"]).entries.has(owner.split(".")[0] as string);
  assert(owner === last || isClosed, `the baton of ${path} is held by ${owner}, which is not closed`);
  assert(epoch >= (history.at(-1)?.epoch ?? 0), `the baton of ${path} is older than a record`);
}

/**
 * Whatever has happened, a replica that is alone can make every path cold. That changes no head.
 */
async function checkRetirement(world: Simulation, { history, revisions }: Engine): Promise<void> {
  const heads = () =>
    Promise.all(PATHS.map(async (path) => (await revisions.head(path as FilePath))?.record.operation));
  const before = await heads();
  await history.compact();
  for (const path of PATHS) assert.deepEqual(world.batons.of(path), [], `${path} does not go cold`);
  assert.deepEqual(await heads(), before, "I1: retirement has changed a head");
}

/** Checks that the rebuilt index agrees with the journals (I8). */
function checkIndex(redis: FakeRedis, path: string, history: readonly Reported[]): void {
  const key = redis.keys.find((each) => each.endsWith(`:f:${pathHash(path as FilePath)}`));
  const fields = key === undefined ? undefined : redis.hash(key);
  const newest = history.at(-1);
  assert.equal(fields?.get("h")?.toString(), newest && `${newest.revision} ${newest.operation}`, `I8: head of ${path}`);
  const revisions = [...(fields?.keys() ?? [])].filter((field) => /^\d+$/.test(field)).map(Number);
  assert.deepEqual(
    revisions.sort((left, right) => left - right),
    history.map(({ revision }) => revision),
    `I8: revisions of ${path}`,
  );
}

/** Checks that dead replicas have left no control file that could still decide an operation. */
function checkLeftovers(world: Simulation, last: Replica): void {
  const names = (directory: string): string[] => [
    ...world.disk.walk(world.disk.control, directory.split("/")).entries.keys(),
  ];
  const own = last.engine?.incarnation.id;
  // The staging directory of a replica that died before it had identified itself stays, and must be empty.
  const staged = (directory: string): string[] =>
    names(directory).flatMap((name) => (isInnerDirectory(name) ? staged(`${directory}/${name}`) : [name]));
  for (const each of names("staging")) {
    // The last replica still runs, and may be writing a checkpoint.
    const left = staged(`staging/${each}`).filter((name) => each !== own || !name.startsWith("checkpoint."));
    assert.deepEqual(left, [], "something of the dead is left");
  }
  assert(names("staging").includes(own ?? ""));
  assert.deepEqual(names("committed"), [], "decided operations are not finished");
}
