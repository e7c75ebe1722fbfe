import { setTimeout as sleep } from "node:timers/promises";
import { FileInfoSchema, LockSchema, type State, type Term } from "@safefile/client";
import type { Call } from "./calls.js";
import { contentFacts, json } from "./facts.js";

async function stateFacts({ files, missing, resumeToken }: State): Promise<object> {
  const found = [];
  for (const path of [...files.keys()].sort()) {
    const { file, bytes } = files.get(path)!;
    found.push({ path, file: json(FileInfoSchema, file), content: await contentFacts([bytes]) });
  }
  return { found, missing, resumeToken };
}

export const RECIPE_CALLS: Readonly<Record<string, Call>> = {
  readFiles: async ({ client }, { paths, ...rest }, options) =>
    stateFacts(await client.readFiles(paths, { ...options, ...rest })),
  readTree: async ({ client }, { path, ...rest }, options) =>
    stateFacts(await client.readTree(path, { ...options, ...rest })),
  nextState: async ({ client, follows }, { path, handle }) => {
    if (!follows.has(handle)) follows.set(handle, client.follow(path));
    return stateFacts((await follows.get(handle)!.next()).value);
  },
  changes: async ({ client }, { path, count, ...rest }, options) => {
    const changes = [];
    for await (const { revision, deleted, endsOperation } of client.changes(path, { ...options, ...rest }))
      if (changes.push({ path: revision.path, deleted, endsOperation }) === count) break;
    return { changes };
  },
  lead: async ({ client, leads }, { path, handle, target, pauseMs, appends, ...rest }) => {
    const resigning = new AbortController();
    leads.set(handle, resigning);
    let terms = 0;
    const work = async ({ signal, fencingToken }: Term): Promise<void> => {
      terms += 1;
      for (let count = 1; ; count++) {
        await client.append(target, `${fencingToken}\n`);
        if (count === appends) return;
        await sleep(pauseMs, undefined, { signal });
      }
    };
    await client.lead(path, work, { ...rest, signal: resigning.signal }).catch((error) => {
      if (!resigning.signal.aborted || error.status !== "CANCELLED") throw error;
    });
    return { terms };
  },
  resign: async ({ leads }, { handle }) => {
    leads.get(handle)!.abort();
    return {};
  },
  leader: async ({ client }, { path }, options) => ({ lock: json(LockSchema, await client.leader(path, options)) }),
};
