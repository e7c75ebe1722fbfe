import assert from "node:assert/strict";
import type { SafefileClient } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { runTransfers } from "../linear/transfers.js";
import { Cleanup } from "../support/cleanup.js";
import { type Mounted, newDirectory } from "./shared-volume.js";
import { placesOf } from "./stress.js";

const SLOWNESS = Number(process.env.SLOWNESS || 1);

export const STATES_TITLE = "I23: ReadFiles and follow show whole states of the other host";

/** Reads at each host what the other has just changed, and then runs transfers at both. Returns their summary. */
export async function checkStates(mounted: Mounted, config: Readonly<Record<string, unknown>>): Promise<string> {
  const cleanup = new Cleanup();
  try {
    const { clients } = await Cluster.start(cleanup, 2, config, placesOf(mounted, await newDirectory(mounted.volume)));
    await clients[0]!.write("tree/0/moved", "moved");
    for (let round = 1; round <= 4; round++) {
      const [reader, writer] = [clients[round % 2]!, clients[(round + 1) % 2]!];
      const [from, to] = [`tree/${round - 1}/moved`, `tree/${round}/moved`];
      const paths = [from, to, "tree/replaced"];
      // This fills the reader's caches, also with the absence of the new name.
      await reader.readFiles(paths);
      await writer.transaction((tx) => tx.move(from, to).write("tree/replaced", `${round}`));
      for (const state of await Promise.all([reader.readFiles(paths), reader.readTree("tree")]))
        assert.deepEqual(
          paths.map((path) => state.text(path)),
          [undefined, "moved", `${round}`],
        );
    }
    await checkListings(clients[0]!, clients[1]!);
    const { problems, summary } = await runTransfers(clients, 100, 20_000 * SLOWNESS);
    assert.deepEqual(problems, []);
    return summary;
  } finally {
    await cleanup.end();
  }
}

/** A listing that is answered from memory shows at once what the other host has acknowledged. */
async function checkListings(reader: SafefileClient, writer: SafefileClient): Promise<void> {
  const revisions = Array.from({ length: 16 }, () => 1);
  await Promise.all(revisions.map((_, at) => writer.write(`listed/${10 + at}`, "0")));
  for (let round = 1; round <= 6; round++) {
    await writer.write(`listed/${10 + (round % 2)}`, `${round}`);
    revisions[round % 2]! += 1;
    assert.deepEqual(await Array.fromAsync(reader.list("listed"), ({ revision }) => Number(revision)), revisions);
  }
}
