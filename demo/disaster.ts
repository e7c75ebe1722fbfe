import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { SafefileClient } from "@safefile/client";
import type { Cluster } from "./cluster.js";
import { contentsOf } from "./local-tree.js";
import { SNAPSHOT } from "./protect.js";
import { COUNTER } from "./race.js";
import { count, duration, type Story } from "./story.js";
import { Terminal } from "./terminal.js";

/** Deletes the volume with its history, and rebuilds it from the mirror. */
export async function disaster(story: Story, cluster: Cluster, target: string): Promise<void> {
  const terminal = new Terminal(story, cluster);
  const { volume, mirrorUrl } = cluster;
  const waited = await terminal.safefile("mirror wait");
  story.check(waited.code === 0, "the mirror has all that was acknowledged");
  const files = contentsOf(volume);
  const revisions = await revisionsOf(cluster.client(cluster.a));

  story.say("Both replicas are killed.");
  await Promise.all([cluster.a.kill(), cluster.b.kill()]);
  terminal.shell(`rm -rf '${volume.replaceAll("'", "'\\''")}'`);
  story.check(!existsSync(volume), "files and history are gone");

  const { code, tookMs } = terminal.server("rebuild", volume, "--from", mirrorUrl);
  story.check(
    code === 0 && isDeepStrictEqual(contentsOf(volume), files),
    `all ${count(files.length)} entries are back, with their content, mode and owner`,
  );
  await cluster.startA();
  const client = cluster.client(cluster.a);
  story.check(
    isDeepStrictEqual(await revisionsOf(client), revisions) && (await client.snapshots.get(SNAPSHOT)).path === target,
    `a new replica serves them, with the ${count(revisions.length)} revisions of the race and the snapshot ${SNAPSHOT}`,
  );
  story.figure(`the deleted volume rebuilt from its mirror in ${duration(tookMs)}`);
}

async function revisionsOf(client: SafefileClient): Promise<string[]> {
  const found: string[] = [];
  for await (const { revision, operationId } of client.revisions(COUNTER)) found.push(`${revision} ${operationId}`);
  return found;
}
