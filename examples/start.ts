/** Starts three replicas on a temporary volume, the web service, two workers and the gateway. run.sh builds them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { startCluster } from "@safefile/client/testing";

const ending = new AbortController();
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => ending.abort());
const ended = once(ending.signal, "abort");

await using cluster = await startCluster({ replicas: 3 });
const address = cluster.addresses.join(",");
// A profile or token of the user is meant for another cluster.
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("SAFEFILE_"));
const env = { ...Object.fromEntries(inherited), SAFEFILE_ADDRESS: address };

/** Shows the output of a program, and returns the last word of its first line. */
function start(name: string, program: string, ...args: string[]): Promise<string> {
  const child = spawn(program, args, { env, signal: ending.signal, stdio: ["ignore", "pipe", "inherit"] });
  return new Promise((resolve, reject) => {
    child.on("error", reject).on("exit", () => reject(new Error(`${name} has ended`)));
    createInterface({ input: child.stdout }).on("line", (line) => {
      console.log(`${name} (process ${child.pid}): ${line}`);
      resolve(line.split(" ").at(-1)!);
    });
  });
}

try {
  const upstream = await start("web", process.execPath, "dist/examples/web/main.js");
  const settings = JSON.stringify({ upstream, writers: ["alice"] });
  await cluster.client.transaction((tx) =>
    tx.write("config/gateway.json", settings).write("config/keys/alice", "open-sesame"),
  );
  const [url] = await Promise.all([
    start("gateway", "dist/examples/gateway"),
    ...["worker 1", "worker 2"].map((name) => start(name, "python", "examples/worker/worker.py")),
  ]);
  console.log(`
The example is ready. Ctrl-C ends it, and removes its files.

  Files    ${cluster.volume}
  Console  ${cluster.console}

In another terminal:

  export URL=${url} SAFEFILE_ADDRESS=${address}
  curl -u alice:open-sesame -T README.md $URL/documents/
  curl -u alice:open-sesame $URL/documents
`);
  await ended;
} finally {
  ending.abort();
}
