import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { findingsOf } from "../../integrity/verify/store.js";
import { World } from "../../support/core.js";
import { seeds } from "../../support/seed.js";
import { policy, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { at, Edits } from "./edits.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_LOAN_SEEDS ?? 2);
const STEPS = 90;
const PATHS = ["a", "b", "c"];

for (const seed of seeds(SEEDS))
  test(`each kept revision reads right among random edits, compactions and retention: seed ${seed}`, async (t) => {
    let draws = 0;
    const below = (limit: number): number => noise(`${seed} ${draws++}`, 4).readUInt32LE() % limit;
    const any = <T>(items: readonly T[]): T => items[below(items.length)]!;
    const bytes = (sizeBytes: number) => (below(6) ? noise(`${seed} ${draws++}`, sizeBytes) : Buffer.alloc(sizeBytes));
    const world = await World.start(t);
    const config = { inlineBytesMax: 500, volumeKind: seed % 2 ? "local" : "network" } as const;
    const packKeys = seed % 2 ? parseKeys(noise("key", 32).toString("hex")) : [];
    const cores = [await world.core({ config, packKeys }), await world.core({ config, packKeys })] as const;
    const edits = new Edits(cores[0]);
    await cores[0].history.setPolicies(() => [policy({ last: 2 + below(4) })]);
    await edits.write("a", bytes(400_000));

    const steps: ((path: string, other: string, sizeBytes: number) => Promise<unknown>)[] = [
      (path) => edits.append(path, bytes(1 + below(100))),
      (path) => edits.append(path, bytes(1 + below(below(4) ? 100 : 300_000))),
      (path, _other, sizeBytes) => {
        const offsets = Array.from({ length: 1 + below(4) }, () => below(sizeBytes + 1)).sort((a, b) => a - b);
        const lengthAt = (index: number) =>
          below(Math.min(30_000, (offsets[index + 1] ?? sizeBytes) - offsets[index]!) + 1);
        return edits.patch(
          path,
          offsets.map((offset, index) => ({ offset, lengthBytes: lengthAt(index), data: bytes(below(200)) })),
        );
      },
      (path) => edits.chmod(path, 0o600 + below(64)),
      (path, other) => (below(3) ? edits.move(path, other) : edits.copy(path, other)),
      async (path, other) => {
        const { revision } = any(await edits.kept(path));
        if (below(3) === 0) await edits.core.history.pin(at(path), revision, below(4) > 0);
        else if (below(3) > 0) await edits.rollback(path, revision);
        else await edits.write(other, bytes(below(200_000)));
      },
      async (path) => {
        if (below(3) === 0) {
          appendFileSync(`${world.root}/${path}`, "from outside");
          edits.live.set(path, readFileSync(`${world.root}/${path}`));
        }
        await edits.append(path, "line");
      },
      // A reader that began before must go on, unless its own revision is removed.
      async (path) => {
        const { content } = (await edits.kept(path))[0]!;
        const reading = any(cores).store.read(content);
        const parts = [(await reading.next()).value ?? Buffer.alloc(0)];
        const { history } = edits.core;
        // Retention for one path merges no packs, so deltas in other packs are rebased.
        const forPath = () => history.applyRetention({ path: at(path), dryRun: false });
        await any([() => history.compact(), () => history.runPeriodic(), forPath, forPath, () => prune(edits.core)])();
        for await (const part of reading) parts.push(part);
        assert(edits.live.get(path)!.equals(Buffer.concat(parts)));
      },
    ];
    for (let step = 1; step <= STEPS; step++) {
      if (below(8) === 0) edits.core = any(cores);
      const path = any([...edits.live.keys()]);
      await any(steps)(path, any(PATHS.filter((each) => each !== path)), edits.live.get(path)!.length);
      if (step % 30 === 0) await edits.check(any(cores));
    }
    for (const core of cores) await prune(core);
    await edits.check();
    for (const [path, held] of edits.live) assert(held.equals(readFileSync(`${world.root}/${path}`)));
    assert.deepEqual(await findingsOf(cores[0], { recordBytesMax: 8 * 1024 * 1024 }), []);
  });
