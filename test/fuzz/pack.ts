import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { PackDamagedError, PackRefusedError } from "../../services/history/packs/pack.js";
import { refOf } from "../../services/history/packs/pack-file.js";
import { Packs } from "../../services/history/packs/packs.js";
import { inline } from "../../services/history/packs/work.js";
import { listOf, noise, packFixture, packOf, readOf } from "../history/packs/fixture.js";
import { type FuzzTarget, mutated } from "./target.js";

const FILES = { a: [noise(1, 300), Buffer.alloc(2_000, "text")], "d/b": [noise(2, 10)] };

/**
 * Reads changed packs, on the manifest's word or on that of their own trailer. A read is right, or reports damage (I9).
 */
export const packTarget: FuzzTarget = async (cleanup) => {
  const { volume, directory } = await packFixture({ after: (end) => cleanup.defer(end as () => unknown) });
  const packs = new Packs(volume, { work: inline });
  const written = await packOf(packs, FILES);
  const file = `${directory}/${written.name}`;
  const sound = readFileSync(file);
  return async (rng) => {
    writeFileSync(file, rng.chance(0.02) ? sound : mutated(rng, sound));
    const reader = packs.fresh();
    try {
      const ref = rng.chance(0.5) ? written : await refOf(volume, written.name);
      assert.equal((await listOf(reader.paths(ref))).length, 2);
      assert.equal((await listOf(reader.receipts(ref))).length, 3);
      for (const [path, revisions] of Object.entries(FILES))
        for (const [at, bytes] of revisions.entries()) assert(bytes.equals(await readOf(reader, ref, path, at + 1)));
      return "taken";
    } catch (error) {
      if (!(error instanceof PackDamagedError || error instanceof PackRefusedError)) throw error;
      return "refused";
    }
  };
};
