/** The driver of the TypeScript client; see PROTOCOL.md. */
import { createInterface } from "node:readline";
import { startTelemetry } from "./telemetry.js";

const sdk = await startTelemetry(process.env.SAFEFILE_DRIVER_OTLP);
// The instrumentation sees only modules that are loaded after it.
const { SafefileError } = await import("@safefile/client");
const { errorFacts } = await import("./facts.js");
const { Parties } = await import("./parties.js");

const parties = new Parties();

async function answer(line: string): Promise<void> {
  const { id, client, verb, args } = JSON.parse(line);
  let outcome: object;
  try {
    outcome = { value: await parties.tell(client, verb, args) };
  } catch (error) {
    outcome = { error: error instanceof SafefileError ? errorFacts(error) : { other: String(error) } };
  }
  process.stdout.write(`${JSON.stringify({ id, ...outcome })}\n`);
}

const open = new Set<Promise<void>>();
for await (const line of createInterface({ input: process.stdin })) {
  const answering = answer(line).finally(() => open.delete(answering));
  open.add(answering);
}
parties.end();
await Promise.all(open);
await sdk.shutdown();
process.exit(0);
