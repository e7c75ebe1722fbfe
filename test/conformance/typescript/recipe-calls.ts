import { once } from "node:events";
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
  return (trouble) =>
    words.push(trouble ? (trouble.error.reason ?? "unanswered") + (trouble.workError ? "+work" : "") : "over");
}

export const RECIPE_CALLS: Readonly<Record<string, Call>> = {
  readFiles: async ({ client }, { paths, textOf, ...rest }, options) => {
    const state = await client.readFiles(paths, { ...options, ...rest });
    return textOf ? { text: state.text(textOf) } : stateFacts(state);
  },
  readTree: async ({ client }, { path, textOf, ...rest }, options) => {
    const state = await client.readTree(path, { ...options, ...rest });
    return textOf ? { text: state.text(textOf) } : stateFacts(state);
  },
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
  lead: async ({ client, leads, troubles }, args) => {
    const { path, handle, target, pauseMs, appends, lastError, ignoresErrors, lingers, ...rest } = args;
    const resigning = new AbortController();
    leads.set(handle, resigning);
    let terms = 0;
    const work = async ({ signal, fencingToken }: Term): Promise<void> => {
      terms += 1;
      for (let count = 1; ; count++) {
        await client.append(target, `${fencingToken}\n`).catch((error) => ignoresErrors || Promise.reject(error));
        if (count === appends) return;
        await sleep(pauseMs, undefined, { signal });
      }
    };
    const end = async (): Promise<void> => {
      if (lingers && !resigning.signal.aborted) await once(resigning.signal, "abort");
      if (lastError) throw new Error(lastError);
    };
    const options = { ...rest, signal: resigning.signal, onTrouble: recorder(troubles, handle) };
    await client
      .lead(path, (term) => work(term).finally(end), options)
      .catch((error) => {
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
