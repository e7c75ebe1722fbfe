/** A thread with many followers, each with its own client. It posts the text of `conf/mode` in each of their states. */
import { parentPort, workerData } from "node:worker_threads";
import { SafefileClient } from "@safefile/client";

const { addresses, count } = workerData as { addresses: string[]; count: number };
const followers = Array.from({ length: count }, async (_, follower) => {
  for await (const state of new SafefileClient({ addresses }).follow("conf", { onTrouble: () => undefined }))
    parentPort?.postMessage({ follower, mode: state.text("conf/mode"), files: state.files.size });
});
await Promise.all(followers);
