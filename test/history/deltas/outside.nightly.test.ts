/** A model of what each revision holds, against random work of other programs, of callers and of retention. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { capture, plant } from "../../capture/engine/fixture.js";
import { findingsOf } from "../../integrity/verify/store.js";
import { World } from "../../support/core.js";
import { FIRST_SEED } from "../../support/seed.js";
import { beside, filesWith, numbersOf, purge } from "../forget/fixture.js";
import { pack, policy, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { at, Edits, spliced } from "./edits.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_LOAN_SEEDS ?? 1);
const STEPS = 50;
const PATHS = ["a", "b", "c", "d"];

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++)
  test(`each kept revision reads right among edits, renames, copies, expiry and purges: seed ${seed}`, async (t) => {
    let draws = 0;
    const below = (limit: number): number => noise(`${seed} ${draws++}`, 4).readUInt32LE() % limit;
    const any = <T>(items: readonly T[]): T => items[below(items.length)]!;
    const bytes = (sizeBytes: number) => (below(6) ? noise(`${seed} ${draws++}`, sizeBytes) : Buffer.alloc(sizeBytes));
    const world = await World.start(t);
    const { root } = world;
    const config = { compactBytesPerSecond: 0, baseSettleMs: 0, volumeKind: seed % 2 ? "local" : "network" } as const;
    const packKeys = seed % 3 ? [] : parseKeys(noise("key", 32).toString("hex"));
    const cores = [await world.core({ config, packKeys }), await world.core({ config, packKeys })] as const;
    const edits = new Edits(cores[0]);
    const { live } = edits;
    await cores[0].history.setPolicies(() => [policy({ last: 2 + below(4), deletedMs: seed % 4 ? 1 : 0 })]);
    await edits.write("a", bytes(600_000));

    const edited = (path: string): Buffer => {
      let next = live.get(path)!;
      for (let count = 1 + below(5); count > 0; count--) {
        const length = below(below(4) ? 5000 : 150_000);
        const [removed, added] = any([
          [length, length],
          [0, length],
          [length >> 1, 0],
        ] as const);
        next = spliced(next, any([0, below(next.length + 1), next.length]), removed, bytes(added));
      }
      return next;
    };
    const upkeep = (path: string): Promise<unknown> => {
      const core = any(cores);
      const forPath = () => core.history.applyRetention({ path: at(path), dryRun: false });
      return any([
        () => pack(core),
        () => core.history.compact(),
        () => core.history.runPeriodic(),
        forPath,
        () => prune(core),
      ])();
    };
    /** Captures what another program has made of these paths, often during the background work of either replica. */
    const captured = async (...paths: string[]): Promise<void> => {
      await Promise.all([capture(edits.core), below(2) && upkeep(paths[0]!)]);
      for (const path of paths) {
        const now = fs.existsSync(`${root}/${path}`) && fs.readFileSync(`${root}/${path}`);
        if (!now) live.delete(path);
        else {
          const { revision } = (await edits.core.revisions.head(at(path)))!.change;
          edits.revisions.set(path, (edits.revisions.get(path) ?? new Map()).set(revision, now));
          live.set(path, now);
        }
      }
    };
    const change = async (path: string, next = edited(path)): Promise<void> => {
      plant(root, { [path]: next });
      await captured(path);
    };
    const steps: ((path: string, other: string) => Promise<unknown>)[] = [
      (path) => change(path),
      (path) => change(path),
      (path) => edits.write(path, edited(path)),
      (path) => edits.append(path, bytes(1 + below(100))),
      async (path) => {
        // The size differs, so that the write finds the change within one tick of the clock, too.
        const next = edited(path);
        live.set(path, next.length === live.get(path)!.length ? Buffer.concat([next, bytes(1)]) : next);
        plant(root, { [path]: live.get(path)! });
        await edits.write(path, edited(path));
      },
      async (path, other) => {
        if (below(3) === 0) plant(root, { [path]: edited(path) });
        fs.renameSync(`${root}/${path}`, `${root}/${other}`);
        await captured(path, other);
      },
      async (path, other) => {
        fs.copyFileSync(`${root}/${path}`, `${root}/${other}`);
        await captured(other);
      },
      upkeep,
      async (path) => {
        const secret = `secret ${noise(draws++, 8).toString("hex")}`;
        const before = live.get(path)!;
        await change(path, spliced(before, below(before.length + 1), 0, Buffer.from(secret)));
        const revision = (await numbersOf(edits.core, path)).at(-1)!;
        await change(path, before);
        await purge(edits.core, path, { revision });
        assert.deepEqual(await filesWith(edits.core, root, secret), []);
      },
      async (_path, other) => {
        if (live.has(other) || (await numbersOf(edits.core, other)).length === 0) return;
        await purge(edits.core, other);
        assert.deepEqual(await numbersOf(edits.core, other), []);
      },
    ];
    const check = async (): Promise<void> => {
      const core = any(cores);
      for (const path of edits.revisions.keys())
        if ((await numbersOf(core, path)).length === 0) assert(edits.revisions.delete(path) && !live.has(path));
      await edits.check(core);
    };
    const run = async (): Promise<void> => {
      for (let step = 1; step <= STEPS; step++) {
        if (below(6) === 0) edits.core = any(cores);
        const path = any([...live.keys()]);
        await any(steps)(path, any(PATHS.filter((each) => each !== path)));
        if (step % 10 === 0) await check();
      }
      for (const core of cores) await prune(core);
    };
    await beside(cores, run());
    await check();
    assert.deepEqual(await findingsOf(cores[0], { recordBytesMax: 8 * 1024 * 1024 }), []);
  });
