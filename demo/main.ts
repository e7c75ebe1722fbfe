/**
 * `make demo`: shows what Safefile does with a tree that exists already, a copy of the project's node_modules. The
 * replicas are processes, the files are on a disk, and the kill is a kill -9. The exit code is 0 only if every check
 * has held.
 *
 * SAFEFILE_DEMO_FILES says how many files of the tree are used. SAFEFILE_DEMO_DIR is the directory for the temporary
 * volume, by default ./.run. The system's temporary directory may be in memory, where an fsync has no effect.
 */
import { rmSync } from "node:fs";
import { mkdir, mkdtemp, realpath } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { Cleanup } from "../test/support/cleanup.js";
import { Cluster, LEASE_MS } from "./cluster.js";
import { damage } from "./damage.js";
import { disaster } from "./disaster.js";
import { copyTree, FILE_BYTES_MAX } from "./local-tree.js";
import { protect } from "./protect.js";
import { race } from "./race.js";
import { rollingRestart } from "./rolling-restart.js";
import { ruin } from "./ruin.js";
import { bytes, duration, many, Story } from "./story.js";
import { traceOne } from "./trace.js";

const root = fileURLToPath(new URL("../../", import.meta.url));
const TARGET = "node_modules";
/** With fewer files, the tree may lack something to ruin. */
const FILES_MIN = 30;
/** Enough to be a real tree, and few enough for the whole demo to take less than a minute on two cores. */
const FILES = 3_500;
const LOG_CHARS_MAX = 2_000;

function filesMax(): number {
  const wanted = Number(process.env.SAFEFILE_DEMO_FILES || FILES);
  if (wanted >= FILES_MIN) return wanted;
  process.stderr.write(`SAFEFILE_DEMO_FILES must be a number of at least ${FILES_MIN}.\n`);
  process.exit(1);
}

async function tell(story: Story, cleanup: Cleanup, dir: string, limit: number): Promise<void> {
  const volume = path.join(dir, "volume");
  story.chapter("Two replicas begin to serve a tree that exists already");
  const tree = copyTree(await realpath(path.join(root, TARGET)), path.join(volume, TARGET), limit);
  const counts = `${many(tree.files.length, "file")}, ${bytes(tree.sizeBytes)}, ${many(tree.links, "symbolic link")}`;
  story.say(`A plain copy of files up to ${bytes(FILE_BYTES_MAX)} from all over ./node_modules: ${counts}.`);
  const cluster = await Cluster.start(cleanup, volume, path.join(dir, "mirror"));
  try {
    const { a, b, redis } = cluster;
    story.say(`Replica A  ${a.address}  process ${a.pid}  id ${a.incarnation}`);
    story.say(`Replica B  ${b.address}  process ${b.pid}  id ${b.incarnation}`);
    story.say(
      `Redis      ${redis.url.slice("redis://".length)}  process ${redis.pid}  append-only, with an fsync for each write`,
    );
    story.say(`Volume     ${cluster.volume}`);
    story.say(`Mirror     ${cluster.mirrorUrl}`);
    story.say(
      `Leases last ${duration(LEASE_MS)} instead of 10 s, so that you need not wait. All other settings are the defaults.`,
    );
    story.check(a.incarnation !== b.incarnation, "both replicas serve");

    story.chapter("The tree is captured");
    await protect(story, cluster, tree, TARGET);

    story.chapter("Plain commands ruin it, and a snapshot brings it back");
    await ruin(story, cluster, tree, TARGET);

    story.chapter("Many writers change one file, and one replica is killed");
    await race(story, cluster);

    story.chapter("Both replicas restart in turn, and no call fails");
    await rollingRestart(story, cluster);

    story.chapter("A single damaged file goes back, and the damage is kept");
    await damage(story, cluster, tree, TARGET);

    story.chapter("The trace of one operation");
    await traceOne(story, cluster, tree, TARGET);

    story.chapter("The whole volume is deleted, and its mirror brings it back");
    await disaster(story, cluster, TARGET);
  } catch (error) {
    for (const replica of [cluster.a, cluster.b])
      process.stderr.write(
        `\nThe last lines of the log of ${replica.address}:\n${replica.logs().slice(-LOG_CHARS_MAX)}\n`,
      );
    throw error;
  }
}

async function main(): Promise<number> {
  const limit = filesMax();
  const parent = process.env.SAFEFILE_DEMO_DIR ?? path.join(root, ".run");
  await mkdir(parent, { recursive: true });
  const dir = await mkdtemp(path.join(await realpath(parent), "demo-"));
  // All temporary files of the demo are made in this directory.
  process.env.TMPDIR = dir;
  const cleanup = new Cleanup();
  // Also runs after an interrupt. The processes have been killed by then, but one may still write while it ends.
  const remove = () => rmSync(dir, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  process.once("exit", remove);
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.once(signal, () => process.stderr.write("\nInterrupted: ending the replicas, removing the volume.\n"));
  }
  process.once("SIGHUP", () => process.exit(129));

  const story = new Story(process.stdout);
  try {
    await tell(story, cleanup, dir, limit);
    return story.end();
  } catch (error) {
    process.stderr.write(`\nThe demo had to stop: ${(error as Error).stack ?? error}\n`);
    return 1;
  } finally {
    await cleanup.end();
  }
}

process.exit(await main());
