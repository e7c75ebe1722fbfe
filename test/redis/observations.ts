import assert from "node:assert/strict";
import type { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";

/** Begins a watch of `path`. The result waits until the kinds of its events, joined by commas, match a pattern. */
export async function watched(cleanup: Cleanup, client: SafefileClient, path: string) {
  const ended = new AbortController();
  cleanup.defer(() => ended.abort());
  const seen: unknown[] = [];
  void (async () => {
    for await (const { event } of client.watch(path, { signal: ended.signal })) seen.push(event.case);
  })().catch((error: unknown) => seen.push(error));
  await eventually(() => assert(seen.length > 0));
  return (pattern: RegExp) => eventually(() => assert.match(seen.join(), pattern));
}

/** Waits until the incidents whose message matches are just these. */
export const hasIncidents = (client: SafefileClient, pattern: RegExp, ...states: ("open" | "over")[]): Promise<void> =>
  eventually(async () => {
    const found = (await Array.fromAsync(client.incidents())).filter(({ message }) => pattern.test(message));
    assert.deepEqual(
      found.map(({ resolveTime }) => (resolveTime ? "over" : "open")),
      states,
    );
  });
