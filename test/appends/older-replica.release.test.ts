import { test } from "node:test";
import { olderVolume } from "../formats/older-volume.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { LOG_TITLE, logTrial } from "./trial.js";

test(`${LOG_TITLE}, beside a replica of 0.6.0`, { timeout: 400_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.6.0");
  if (!main) return t.skip("this needs the git history");
  const volume = await olderVolume(await tempVolume(cleanup));
  t.diagnostic(await logTrial([{ volume, main }, { volume }]));
});
