import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { context, propagation } from "@opentelemetry/api";
import { type CallOptions, SafefileClient } from "@safefile/client";
import { type Args, CALLS } from "./calls.js";
import { golden } from "./golden.js";
import { HISTORY_CALLS } from "./history-calls.js";
import { LOCK_CALLS } from "./lock-calls.js";
import { Party } from "./party.js";
import { PAST_CALLS } from "./past-calls.js";
import { RECIPE_CALLS } from "./recipe-calls.js";
import { timing } from "./timing.js";

/** The clients of the driver, by name. */
export class Parties {
  readonly #parties = new Map<string, Party>();
  /** Closed clients that have led. A lead may outlast its client, and still resign. */
  readonly #closedLeaders = new Map<string, Party>();

  async tell(name: string, verb: string, args: Args): Promise<object> {
    if (verb === "golden") return golden(args.kind, await readFile(args.file));
    if (verb === "threads") return { count: process.getActiveResourcesInfo().length };
    if (verb === "open") return this.#open(name, args);
    const party = this.#parties.get(name) ?? (verb === "resign" ? this.#closedLeaders.get(name) : undefined);
    if (party === undefined) throw new Error(`no client is called ${name}`);
    if (verb === "close") {
      this.#parties.delete(name);
      if (party.leads.size > 0) this.#closedLeaders.set(name, party);
      party.end();
      return {};
    }
    if (verb === "sleep") return await sleep(args.ms, {});
    if (verb === "time") return await timing(party.client, args);
    if (verb === "within") return await this.#within(name, party, args);
    const call = CALLS[verb] ?? LOCK_CALLS[verb] ?? HISTORY_CALLS[verb] ?? PAST_CALLS[verb] ?? RECIPE_CALLS[verb];
    if (call === undefined) throw new Error(`${verb} is no verb`);
    const { traceparent, cancelAfterMs, deadlineMs, ...rest } = args as {
      traceparent?: string;
      cancelAfterMs?: number;
      deadlineMs?: number;
    };
    const options: CallOptions = {
      ...(deadlineMs === undefined ? {} : { deadlineMs }),
      ...(cancelAfterMs === undefined ? {} : { signal: AbortSignal.timeout(cancelAfterMs) }),
    };
    const run = () => call(party, rest as never, options);
    if (traceparent === undefined) return await run();
    return await context.with(propagation.extract(context.active(), { traceparent }), run);
  }

  #within(name: string, { client }: Party, { targets, steps, cancelAfterMs, ...options }: Args): Promise<object> {
    const work = async () => {
      const values = [];
      for (const { verb, args } of steps as { verb: string; args: Args }[])
        values.push(await this.tell(name, verb, args));
      return { values };
    };
    const signal = cancelAfterMs === undefined ? undefined : AbortSignal.timeout(cancelAfterMs);
    return client.locks.withLock(targets, work, { ...options, signal });
  }

  #open(name: string, { tokens, tokenFile, ...settings }: { tokens?: string[]; tokenFile?: string }): object {
    const token = tokens && { token: () => (tokens.length > 1 ? tokens.shift()! : tokens[0]!) };
    const fromFile = tokenFile && { token: () => readFileSync(tokenFile, "utf8") };
    const client = new SafefileClient({ ...settings, ...token, ...fromFile });
    this.#parties.set(name, new Party(client));
    return {};
  }

  end(): void {
    for (const party of this.#parties.values()) party.end();
  }
}
