/** Many callers that change one path, beside the same callers on many paths. */
import assert from "node:assert/strict";
import { stat } from "node:fs/promises";
import path from "node:path";
import { chunksOf } from "../contender.js";
import { run } from "../contenders/job.js";
import { type Safefile, startSafefile } from "../contenders/safefile.js";
import { Generator, percentile, type Sent, type Writes } from "../generator.js";
import { median } from "../load.js";
import { digits, ratioOf } from "../report.js";
import { MS, ROUNDS, WARM_MS } from "../settings.js";
import type { Figure, Measure } from "./figure.js";

const CALLERS = 16;
const PATHS = 1_000;
const LINE_BYTES = 64;
const LARGE_BYTES = 10_000_000;
const WRITE = { size: 4_096, append: false };
const APPEND = { size: LINE_BYTES, append: true };

type Change = typeof WRITE;

/** The replicas of one volume. Their callers divide evenly among them. */
class Target {
  private files = 0;

  constructor(
    private readonly generator: Generator,
    private readonly safefile: Safefile,
  ) {}

  manyPaths(change: Change, until: Pick<Writes, "ms" | "count">): Promise<Sent> {
    return this.send({ ...change, ...until, directory: change.append ? "logs" : "files", paths: PATHS });
  }

  /** Each time the path is a new one, so that a file which has grown does not slow later rounds down. */
  async onePath(change: Change, ms: number, callers = CALLERS, startBytes = 0): Promise<Sent> {
    const { clients, volume } = this.safefile;
    this.files += 1;
    const directory = `one-${this.files}`;
    const file = `${directory}/0/0`;
    if (startBytes > 0) await clients[0]?.upload(file, chunksOf(startBytes), { sizeBytes: startBytes });
    const sent = await this.send({ ...change, ms, callers, directory, paths: 1 });
    const sizeBytes = change.append ? startBytes + sent.latenciesMs.length * change.size : change.size;
    assert.equal((await stat(path.join(volume, file))).size, sizeBytes, "the file is not what was acknowledged");
    return sent;
  }

  private async send(writes: Omit<Writes, "addresses">): Promise<Sent> {
    const { replicas, volume } = this.safefile;
    // Otherwise this load would pay for the write-back of the one before.
    await run({ command: ["sync", "-f", volume] });
    return this.generator.send({ callers: CALLERS, ...writes, addresses: replicas.map(({ address }) => address) });
  }
}

export const onePath: Measure = async (cleanup, base) => {
  const generator = Generator.build();
  const start = async (replicas: number): Promise<Target> =>
    new Target(generator, await startSafefile({ cleanup, directory: path.join(base, `${replicas}`) }, replicas));
  const [one, two] = await Promise.all([start(1), start(2)]);
  for (const change of [WRITE, APPEND]) {
    await one.manyPaths(change, { count: PATHS });
    await one.manyPaths(change, { ms: WARM_MS / 4 });
    await one.onePath(change, WARM_MS / 4);
    await two.onePath(change, WARM_MS / 2);
  }

  const loads = {
    writesMany: () => one.manyPaths(WRITE, { ms: MS }),
    writes: () => one.onePath(WRITE, MS),
    writesTwo: () => two.onePath(WRITE, MS),
    appendsMany: () => one.manyPaths(APPEND, { ms: MS }),
    appends: () => one.onePath(APPEND, MS),
    appendsTwo: () => two.onePath(APPEND, MS),
    largeAlone: () => one.onePath(APPEND, MS, 1, LARGE_BYTES),
    large: () => one.onePath(APPEND, MS, CALLERS, LARGE_BYTES),
  };
  type Name = keyof typeof loads;
  const names = Object.keys(loads) as Name[];
  const found = new Map(names.map((name): [Name, Sent[]] => [name, []]));
  for (let round = 0; round < ROUNDS; round++)
    for (const name of round % 2 === 0 ? names : names.toReversed()) found.get(name)?.push(await loads[name]());

  const figure = (what: string, of: Name, to: Name): Figure => {
    const sides = [found.get(of) ?? [], found.get(to) ?? []];
    const [ours = [], theirs = []] = sides.map((side) => side.map(({ perSecond }) => perSecond));
    const p99Ms = sides.map((side) => digits(median(side.map(({ latenciesMs }) => percentile(latenciesMs, 99)))));
    const ratio = ratioOf(ours.map((rate, round) => (theirs[round] ?? Number.NaN) / rate));
    const rates = `${digits(median(ours))} / ${digits(median(theirs))} a second`;
    return { what, value: `${ratio} the time; ${rates}; p99 ${p99Ms.join(" / ")} ms` };
  };
  const many = `one path / ${PATHS.toLocaleString("en")} paths`;
  return [
    figure(`${CALLERS} callers write 4 KiB: ${many}`, "writes", "writesMany"),
    figure(`${CALLERS} callers append a line of ${LINE_BYTES} bytes: ${many}`, "appends", "appendsMany"),
    figure("those writes to one path: through two replicas / one", "writesTwo", "writes"),
    figure("those appends to one path: through two replicas / one", "appendsTwo", "appends"),
    figure(`appends of a line to a file of ${LARGE_BYTES / 1e6} MB: ${CALLERS} callers / one`, "large", "largeAlone"),
  ];
};
