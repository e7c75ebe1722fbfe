import assert from "node:assert/strict";
import { mkdir, mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { Command } from "commander";
import type { CommandContext } from "./command-context.js";
import { type HostLocation, ServedVolume } from "./host-volume.js";
import { TypedPaths } from "./typed-paths.js";

/** The volume as seen by a caller without read permission. */
class Unreadable extends ServedVolume {
  override among = async (locations: readonly HostLocation[]) => locations[0];
  override hasOrHad = async () => false;
}

test("a path that the volume has itself is refused also for a caller that may only write", async (t) => {
  const root = await realpath(await mkdtemp(`${tmpdir()}/safefile-`));
  t.after(() => rm(root, { recursive: true }));
  await mkdir(`${root}/.safefile`);
  const context = {} as CommandContext;
  const meant = () => new TypedPaths(context, new Command("rm"), "/", new Unreadable(context)).meantBy(`${root}/a`);
  assert.equal(await meant(), "a");
  await mkdir(`${root}${root}`, { recursive: true });
  await assert.rejects(meant(), /has two meanings/);
});
