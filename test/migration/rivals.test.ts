import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { schema } from "../../services/config/config.js";
import { VolumeMigration } from "../../services/replica/offline/volume-migration.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { assertMigrated, storedAs, unpack } from "../formats/stored.js";
import { Cleanup } from "../support/cleanup.js";
import { tampered } from "../support/core.js";
import { tempVolume } from "../support/volume.js";

const QUIET = {
  waiting: () => assert.fail("no replica runs"),
  progress: () => undefined,
  warn: (what: string) => assert.fail(what),
};

test("a process that joins a migration does not put the earlier format back when the other has ended", async (t) => {
  const cleanup = Cleanup.of(t);
  const volumeRoot = unpack(storedAs("3"), await tempVolume(cleanup));
  const file = `${volumeRoot}/.safefile/format`;
  const formatOf = () => JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, JSON.stringify({ ...formatOf(), features: ["migrating"] }));
  const config = schema.parse({ volumeRoot });
  const volume = cleanup.closing(await PosixVolume.open(volumeRoot, "local", assert.ifError));
  const versions: number[] = [];
  const slow = tampered(volume, {
    rename: async (real, from, to) => {
      if (!to.at.endsWith("/format")) return await real.rename(from, to);
      await new VolumeMigration(volume, config).run(QUIET);
      await real.rename(from, to);
      versions.push(formatOf().version);
    },
  });
  await new VolumeMigration(slow, config).run(QUIET);
  assert.deepEqual(versions, [5]);
  assertMigrated(volumeRoot);
});
