import { randomBytes, randomInt } from "node:crypto";
import { mkdir, open } from "node:fs/promises";
import path from "node:path";
import { bytesIn, run } from "../contenders/job.js";
import { EDIT_BYTES, LARGE_BYTES, type Round } from "./rows.js";
import { assertSame, progressOf } from "./served.js";
import type { Site } from "./tree-round.js";

/** Snapshots of one file of random bytes, which another program changes in place before each. */
export async function largeRounds(
  { served, restic, scratch }: Site,
  count: number,
): Promise<{ rounds: Round[]; storedBytes: number; peerStoredBytes: number }> {
  const directory = path.join(served.volume, "large");
  const repository = path.join(scratch, "large-repository");
  const file = path.join(directory, "file");
  const got = path.join(scratch, "large-file");
  await mkdir(directory);
  await run({ command: ["sh", "-c", `head -c ${LARGE_BYTES} /dev/urandom >"$0"`, file] });
  await served.run("snapshot", "create", "large", "large-0");
  await restic?.backup(directory, repository);
  const sizes = async () => {
    await served.settle();
    return [await bytesIn(path.join(served.volume, ".safefile")), restic ? await bytesIn(repository) : 0] as const;
  };
  const before = await sizes();
  const rounds: Round[] = [];
  for (let number = 1; number <= count; number++) {
    await edit(file);
    const round: Round = { rows: {}, peerSeconds: {} };
    const sides = [
      async () => (round.rows.large = await served.run("snapshot", "create", "large", `large-${number}`)),
      async () => {
        if (restic) round.peerSeconds.again = (await restic.backupAgain(directory, repository)).seconds;
      },
    ];
    for (const side of number % 2 === 0 ? sides : sides.reverse()) await served.settle().then<unknown>(side);
    console.error(`round-${number}, large: ${progressOf(round.rows.large!, 1)}`);
    rounds.push(round);
  }
  const after = await sizes();
  await served.run("get", "--snapshot", `large-${count}`, "large/file", got);
  await assertSame(file, got);
  await run({ command: ["rm", "-rf", directory, repository, got] });
  return { rounds, storedBytes: (after[0] - before[0]) / count, peerStoredBytes: (after[1] - before[1]) / count };
}

async function edit(file: string): Promise<void> {
  await using handle = await open(file, "r+");
  await handle.write(randomBytes(EDIT_BYTES), 0, EDIT_BYTES, randomInt(LARGE_BYTES - EDIT_BYTES));
}
