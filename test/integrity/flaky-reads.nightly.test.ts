/** Reads of the store fail at random while no stored byte changes. That must cost no revision (I19). */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { SafefileClient, SafefileError } from "@safefile/client";
import { VolumeFailingError } from "../../services/integrity/salvage/bad-blocks.js";
import { isUnreadable } from "../../services/volume/unreadable.js";
import { listOf, noise } from "../history/packs/fixture.js";
import { Rng } from "../locks/leases/rng.js";
import { FIRST_SEED } from "../support/seed.js";
import { failReadsWhere, forgetBadSectors } from "./bad-sectors.js";
import { start } from "./repair/repairs.js";

afterEach(forgetBadSectors);

/** In a record, in an object, and in many blocks of a pack. */
const SIZES = [500, 6_000, 150_000];
const PLACES = {
  packs: /\/\.safefile\/(history\/packs\/|found\/)/,
  "the history": /\/\.safefile\/(history|journal|objects|found)\//,
};

const refused = (error: unknown): undefined => void assert(error instanceof SafefileError, error as Error);

for (const [place, pattern] of Object.entries(PLACES))
  test(`I19: after reads of ${place} have failed at random, every revision reads`, async (t) => {
    const rng = new Rng(FIRST_SEED);
    const { site } = await start(t, { leaseMs: 5_000 });
    const written: { path: string; revision: bigint; bytes: Buffer }[] = [];
    let count = 0;
    const writeAll = async (client: SafefileClient): Promise<void> => {
      for (const sizeBytes of SIZES) {
        const [path, bytes] = [`file-${sizeBytes}`, noise(`${count++}`, sizeBytes)];
        const { file } = (await client.write(path, bytes).catch(refused)) ?? {};
        if (file) written.push({ path, revision: file.revision, bytes });
      }
    };
    {
      await using served = await site.serve();
      for (const _round of [1, 2]) await writeAll(served.client);
      await served.client.applyRetention();
      assert.equal(written.length, 2 * SIZES.length);
    }

    const between = (low: number, high: number): number => low + rng.below(high - low + 1);
    const percents = [between(1, 15), between(16, 49), between(50, 85), between(86, 99), 100];
    let failures = 0;
    for (const percent of [...percents, 0]) {
      const fail = () => failReadsWhere((file) => pattern.test(file) && rng.chance(percent / 100) && ++failures > 0);
      {
        await using served = await site.serve();
        for (const { path, revision, bytes } of written) {
          const read = await served.client.readRevision(path, revision).catch((error: Error) => error);
          assert(
            "bytes" in read && bytes.equals(read.bytes),
            `seed ${FIRST_SEED}, before ${percent} % of ${percents}: ${read}`,
          );
        }
        if (percent === 0) break;
        const client = new SafefileClient({ address: served.address, retry: { attemptsMax: 1 } });
        fail();
        await writeAll(client);
        await listOf(client.verifyStore()).catch(refused);
        await client.applyRetention().catch(refused);
        await writeAll(client);
        forgetBadSectors();
        client.close();
      }
      fail();
      const report = await site.repair().catch((error: unknown) => {
        assert(error instanceof VolumeFailingError || isUnreadable(error), error as Error);
      });
      forgetBadSectors();
      assert.deepEqual(report?.losses ?? [], [], `seed ${FIRST_SEED}, ${percent} %`);
    }
    assert(failures > percents.length);
  });
