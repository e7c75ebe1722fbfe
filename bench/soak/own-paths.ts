import { setTimeout as sleep } from "node:timers/promises";
import { isReason } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import { Account } from "./account.js";
import type { Caller } from "./caller.js";
import { type Reported, reportedBy } from "./reported.js";

/** So few small files that they are often deleted, created again and moved onto each other. */
const FILES = 32;
const UPLOADED_FILES = 2;
const POLL_MS = 200;
export const PAGE = 20;

/** The paths that only one worker changes. So it knows the correct result of every call. */
export class OwnPaths {
  readonly directory: string;
  readonly files: readonly Account[];
  readonly uploaded: readonly Account[];

  constructor(
    worker: string,
    private readonly caller: Caller,
    private readonly rng: Rng,
  ) {
    this.directory = `own/${worker}`;
    const named = (kind: string, count: number) =>
      Array.from({ length: count }, (_, at) => new Account(`${this.directory}/${kind}-${at}`));
    this.files = named("file", FILES);
    this.uploaded = named("upload", UPLOADED_FILES);
  }

  get accounts(): readonly Account[] {
    return [...this.files, ...this.uploaded];
  }

  /** A random small file that suits, if there is one. */
  one(suits: (account: Account) => boolean): Account | undefined {
    const found = this.files.filter(suits);
    return found.length > 0 ? this.rng.of(found) : undefined;
  }

  /** Checks whether open changes have appeared in the history, up to the revision before `before`. */
  async look(account: Account, before = Number.POSITIVE_INFINITY): Promise<void> {
    const history = await this.newest(account, ({ revision }) => revision > account.revision);
    account.learn(history.filter(({ revision }) => revision < before));
  }

  /** Reads the newest revisions while `goesOn` returns true. Returns them oldest first. */
  newest({ path }: Account, goesOn: (reported: Reported, count: number) => boolean): Promise<Reported[]> {
    return this.caller.read(async (client) => {
      const newest: Reported[] = [];
      try {
        for await (const revision of client.revisions(path, { pageSize: PAGE })) {
          const reported = reportedBy(revision);
          if (!goesOn(reported, newest.length)) break;
          newest.push(reported);
        }
      } catch (error) {
        // The path has no history.
        if (!isReason(error, "PATH_NOT_FOUND")) throw error;
      }
      return newest.reverse();
    });
  }

  /** Waits until there are no open changes. */
  async settle(): Promise<void> {
    for (const account of this.accounts)
      while (account.isInDoubt) {
        await this.look(account);
        account.giveUp();
        await sleep(POLL_MS);
      }
  }
}
