/**
 * `make demo`: shows what Safefile does with a real tree, the project's own node_modules. Everything is real: the
 * replicas are processes, the files are on a disk, and the kill is a kill -9. The exit code is 0 only if every check
 * has held.
 *
 * SAFEFILE_DEMO_FILES limits how many files of the tree are used. SAFEFILE_DEMO_DIR is the directory for the temporary
 * volume, by default ./.run. The system's temporary directory may be in memory, where an fsync has no effect.
 */
import { rmSync } from "node:fs";
import { mkdir, mkdtemp, realpath } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { Cleanup } from "../test/support/cleanup.js";
import { Cluster, LEASE_MS } from "./cluster.js";
import { damage } from "./damage.js";
import { thinned, walk } from "./local-tree.js";
import { race } from "./race.js";
import { restoreTree } from "./restore.js";
import { bytes, duration, many, Story } from "./story.js";
import { traceOne } from "./trace.js";
import { upload } from "./upload.js";

const root = fileURLToPath(new URL("../../", import.meta.url));
const TARGET = "node_modules";
/** With fewer files, the damaged, deleted and rewritten ones would overlap. */
const FILES_MIN = 30;
const LOG_CHARS_MAX = 2_000;

function filesMax(): number {
  const wanted = Number(process.env.SAFEFILE_DEMO_FILES || Number.POSITIVE_INFINITY);
  if (wanted >= FILES_MIN) return wanted;
  process.stderr.write(`SAFEFILE_DEMO_FILES must be a number of at least ${FILES_MIN}.\n`);
  process.exit(1);
}

async function tell(story: Story, cleanup: Cleanup, dir: string, limit: number): Promise<void> {
  const whole = await walk(await realpath(path.join(root, TARGET)));
  const tree = thinned(whole, limit);

  story.chapter("Two replicas of one volume");
  const cluster = await Cluster.start(cleanup, dir);
  try {
    const { a, b, redis } = cluster;
    story.say(`Replica A  ${a.address}  process ${a.pid}  incarnation ${a.incarnation}`);
    story.say(`Replica B  ${b.address}  process ${b.pid}  incarnation ${b.incarnation}`);
    story.say(
      `Redis      ${redis.url.slice("redis://".length)}  process ${redis.pid}  append-only, with an fsync for each write`,
    );
    story.say(`Volume     ${cluster.volume}`);
    story.say(
      `Leases last ${duration(LEASE_MS)} instead of 10 s, so that you need not wait. All other settings are the defaults.`,
    );
    story.check(a.incarnation !== b.incarnation, "both replicas serve");

    story.chapter("A real tree is uploaded through both replicas");
    const skipped = `${many(whole.symlinks, "symlink")} skipped`;
    const part = tree.files.length < whole.files.length ? `, out of ${many(whole.files.length, "file")}` : "";
    story.say(`./node_modules: ${many(tree.files.length, "file")}, ${bytes(tree.sizeBytes)}, ${skipped}${part}.`);
    await upload(story, cluster, tree, TARGET);

    story.chapter("Many writers change one file, and one replica is killed");
    await race(story, cluster);

    story.chapter("Another program damages files, and they are restored");
    await damage(story, cluster, tree, TARGET);

    story.chapter("A whole tree is restored to an earlier time");
    await restoreTree(story, cluster, tree, TARGET);

    story.chapter("The trace of one operation");
    await traceOne(story, cluster, tree, TARGET);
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
