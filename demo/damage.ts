import { open, rm } from "node:fs/promises";
import { isReason, type Revision, RevisionKind, type SafefileClient } from "@safefile/client";
import { all } from "./all.js";
import type { Cluster } from "./cluster.js";
import { type LocalFile, type LocalTree, sha256Of } from "./local-tree.js";
import { bytes, many, type Story } from "./story.js";

const DAMAGE = Buffer.from("### overwritten by hand, past the service ###");

/** Damages files as a program that does not know the service would, and restores them. */
export async function damage(story: Story, cluster: Cluster, tree: LocalTree, target: string): Promise<void> {
  const client = cluster.client(cluster.b, cluster.a);
  const [small, deleted, large] = victims(tree);
  let restored = 0;
  for (const file of [small, large]) {
    await overwrite(cluster.local(`${target}/${file.relative}`), file.sizeBytes);
    story.say(`${target}/${file.relative} (${bytes(file.sizeBytes)}): a program overwrites bytes in the middle.`);
    restored += await restore(story, cluster, client, file, target, RevisionKind.EXTERNAL);
  }
  await rm(cluster.local(`${target}/${deleted.relative}`));
  story.say(`${target}/${deleted.relative} (${bytes(deleted.sizeBytes)}): a program deletes it.`);
  restored += await restore(story, cluster, client, deleted, target, RevisionKind.EXTERNAL_DELETE);
  story.figure(
    `${many(restored, "file")} damaged by another program: noticed, the damage kept as a revision, the content restored`,
  );
}

/** Two small files and the largest one. */
function victims({ files }: LocalTree): [LocalFile, LocalFile, LocalFile] {
  const bySize = files.toSorted((left, right) => left.sizeBytes - right.sizeBytes);
  const large = bySize.pop();
  const [small, deleted] = bySize.filter(({ sizeBytes }) => sizeBytes > 4 * DAMAGE.length);
  if (!small || !deleted || !large) throw new Error("the tree has too few files to damage");
  return [small, deleted, large];
}

/** Overwrites bytes in place. The file keeps its inode and its size. */
export async function overwrite(local: string, sizeBytes: number): Promise<void> {
  const handle = await open(local, "r+");
  try {
    await handle.write(DAMAGE, 0, DAMAGE.length, Math.floor((sizeBytes - DAMAGE.length) / 2));
  } finally {
    await handle.close();
  }
}

async function restore(
  story: Story,
  cluster: Cluster,
  client: SafefileClient,
  file: LocalFile,
  target: string,
  kind: RevisionKind,
): Promise<number> {
  const path = `${target}/${file.relative}`;
  const local = cluster.local(path);
  const expected = sha256Of(file.local);
  story.check(await isNoticed(client, path), "the service notices the change");
  const damaged = kind === RevisionKind.EXTERNAL ? sha256Of(local) : undefined;
  await client.rollback(path, 1);
  const isBack = sha256Of(local) === expected;
  story.check(isBack, "after a rollback to revision 1, the file is the same as before, byte for byte");

  const revisions = await all(client.revisions(path));
  for (const revision of revisions) story.say(`    ${lineOf(revision)}`);
  const kept = revisions[1]?.kind === kind ? revisions[1] : undefined;
  if (damaged === undefined) story.check(kept !== undefined, "the history shows that the file was missing");
  else {
    const isKept = kept !== undefined && Buffer.from(kept.sha256).toString("hex") === damaged;
    const holds = isKept && (await holdsDamage(client, path, kept, file));
    story.check(holds, `revision ${kept?.revision} keeps the damaged content, in case the change was intended`);
  }
  return Number(isBack && kept !== undefined);
}

async function isNoticed(client: SafefileClient, path: string): Promise<boolean> {
  try {
    return (await client.stat(path)).externallyChanged;
  } catch (error) {
    if (isReason(error, "PATH_NOT_FOUND")) return true;
    throw error;
  }
}

async function holdsDamage(client: SafefileClient, path: string, kept: Revision, file: LocalFile): Promise<boolean> {
  const offset = Math.floor((file.sizeBytes - DAMAGE.length) / 2);
  const { bytes: part } = await client.readRevision(path, kept.revision, { offset, limit: DAMAGE.length });
  return DAMAGE.equals(part);
}

function lineOf({ revision, kind, sizeBytes, sha256 }: Revision): string {
  const digest =
    sha256.length > 0 ? `${bytes(Number(sizeBytes))}, sha256 ${Buffer.from(sha256).toString("hex").slice(0, 12)}…` : "";
  return `revision ${revision}  ${(RevisionKind[kind] ?? String(kind)).padEnd(15)}  ${digest}`.trimEnd();
}
