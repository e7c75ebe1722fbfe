import { setTimeout as sleep } from "node:timers/promises";
import { FileInfoSchema, LockSchema, type State, type Term, type Trouble } from "@safefile/client";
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

function recorder(troubles: Map<string, string[]>, handle: string): (trouble: Trouble | undefined) => void {
  const words: string[] = [];
  troubles.set(handle, words);
  return (trouble) => words.push(trouble ? (trouble.error.reason ?? "unanswered") : "over");
}

export const RECIPE_CALLS: Readonly<Record<string, Call>> = {
  readFiles: async ({ client }, { paths, asText, ...rest }, options) => {
    const state = await client.readFiles(paths, { ...options, ...rest });
    return asText ? { text: state.text(paths[0]) } : stateFacts(state);
  },
  readTree: async ({ client }, { path, ...rest }, options) =>
    stateFacts(await client.readTree(path, { ...options, ...rest })),
  nextState: async ({ client, follows, troubles }, { path, handle }) => {
    if (!follows.has(handle)) follows.set(handle, client.follow(path, { onTrouble: recorder(troubles, handle) }));
    return stateFacts((await follows.get(handle)!.next()).value);
  },
  changes: async ({ client }, { path, count, ...rest }, options) => {
    const changes = [];
    for await (const { revision, deleted, endsOperation } of client.changes(path, { ...options, ...rest }))
      if (changes.push({ path: revision.path, deleted, endsOperation }) === count) break;
    return { changes };
  },
  lead: async ({ client, leads, troubles }, { path, handle, target, pauseMs, appends, lastError, ...rest }) => {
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
    const failing = (term: Term) => work(term).finally(() => Promise.reject(new Error(lastError)));
    const options = { ...rest, signal: resigning.signal, onTrouble: recorder(troubles, handle) };
    await client.lead(path, lastError ? failing : work, options).catch((error) => {
      if (!resigning.signal.aborted || error.status !== "CANCELLED") throw error;
    });
    return { terms };
  },
  troubles: async ({ troubles }, { handle }) => ({ troubles: troubles.get(handle)?.join(" ") ?? "" }),
  resign: async ({ leads }, { handle }) => {
    leads.get(handle)!.abort();
    return {};
  },
  leader: async ({ client }, { path }, options) => ({ lock: json(LockSchema, await client.leader(path, options)) }),
};
