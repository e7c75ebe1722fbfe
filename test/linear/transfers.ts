import { setTimeout as sleep } from "node:timers/promises";
import { type SafefileClient, SafefileError, type State } from "@safefile/client";
import { nowNs } from "./history.js";
import { isSerializable, type Read, type Span } from "./serializable.js";

const BANK = "bank";
const ACCOUNTS = Array.from({ length: 8 }, (_, at) => `${BANK}/${at % 2}/account-${at}`);
const BALANCE = 100;
const PAUSE_MS = 25;
/** How long `follow` may take to reach the last state. It may have to wait for the recovery of a dead replica. */
const LATE_MS_MAX = 30_000 * Number(process.env.SLOWNESS || 1);

/** An account's file holds its balance, and the name of the transfer that wrote it. */
const accountsIn = (state: State) =>
  ACCOUNTS.map((path) => {
    const [balance, transfer = ""] = state.text(path)?.split(" ") ?? [];
    return { path, balance: Number(balance), transfer, revision: Number(state.files.get(path)?.file.revision) };
  });

/** Moves money between account files by ReadFiles and a transaction, while `follow` keeps a copy of all accounts. */
export class Transfers {
  private readonly reads: Read[] = [];
  private readonly transfers = new Map<string, Span>();
  private readonly problems: string[] = [];
  private followed: number[] = [];
  private states = 0;
  committed = 0;

  constructor(private readonly clients: () => readonly SafefileClient[]) {}

  get summary(): string {
    return `${this.committed} transfers, ${this.reads.length} reads of all accounts, ${this.states} states followed`;
  }

  async open(): Promise<void> {
    const start = nowNs();
    await this.client(0).transaction((tx) => {
      for (const path of ACCOUNTS) tx.write(path, `${BALANCE} opening`);
    });
    this.transfers.set("opening", { start, end: nowNs() });
  }

  /** Works until `isDone`, after which all replicas must answer. Returns what was wrong, one line for each. */
  async run(callers: number, isDone: () => boolean): Promise<string[]> {
    const end = new AbortController();
    const following = this.follow(end.signal).catch((error: unknown) => this.problems.push(`follow: ${error}`));
    try {
      await Promise.all(Array.from({ length: callers }, (_, caller) => this.work(caller, isDone)));
      await this.awaitFollower();
    } finally {
      end.abort();
      await following;
    }
    if (this.committed === 0) this.problems.push("no transfer has committed");
    if (!isSerializable(this.reads, this.transfers))
      this.problems.push("I23: the reads of the accounts are NOT linearizable");
    return this.problems.slice(0, 10);
  }

  private client(at: number): SafefileClient {
    const clients = this.clients();
    return clients[at % clients.length] as SafefileClient;
  }

  /** Reads and transactions take the replicas in different turns. */
  private async work(caller: number, isDone: () => boolean): Promise<void> {
    for (let round = 0; !isDone(); round++)
      try {
        const accounts = await this.read(this.client(caller + (round >> 1)));
        const pair = [-1, 1].map((sign) => ({
          sign,
          ...accounts.splice(Math.floor(Math.random() * accounts.length), 1)[0]!,
        }));
        const [name, amount, start] = [`${caller}-${round}`, 1 + Math.floor(Math.random() * 50), nowNs()];
        // Without an answer, it may commit at any later time.
        this.transfers.set(name, { start, end: Infinity });
        await this.client(caller + round).transaction((tx) => {
          for (const { path, balance, revision, sign } of pair)
            tx.write(path, `${balance + sign * amount} ${name}`, { ifRevision: revision || 0 });
        });
        this.transfers.set(name, { start, end: nowNs() });
        this.committed += 1;
      } catch (error) {
        if (!(error instanceof SafefileError)) throw error;
        if (error.reason === "INTERNAL") this.problems.push(error.message);
        if (error.reason !== "PRECONDITION_FAILED") await sleep(PAUSE_MS);
      }
  }

  private async read(client: SafefileClient) {
    const start = nowNs();
    const state = await (Math.random() < 0.5 ? client.readFiles(ACCOUNTS) : client.readTree(BANK));
    this.reads.push({ start, end: nowNs(), accounts: accountsIn(state) });
    return this.checked("a read", state);
  }

  private checked(what: string, state: State) {
    const accounts = accountsIn(state);
    const total = accounts.reduce((sum, { balance }) => sum + balance, 0);
    if (total !== BALANCE * ACCOUNTS.length)
      this.problems.push(
        `I23: ${what} has the total ${total}: ${accounts.map(({ balance, revision }) => `${balance} at ${revision}`)}`,
      );
    return accounts;
  }

  private async follow(until: AbortSignal): Promise<void> {
    while (!until.aborted) {
      const client = this.client(0);
      // A replica that starts again has a new address, and so a new client.
      const replaced = new AbortController();
      const timer = setInterval(() => this.client(0) !== client && replaced.abort(), PAUSE_MS);
      try {
        for await (const state of client.follow(BANK, { signal: AbortSignal.any([until, replaced.signal]) })) {
          const revisions = this.checked("a state of follow", state).map(({ revision }) => revision);
          if (this.followed.some((before, at) => before > revisions[at]!)) this.problems.push("I23: follow went back");
          this.followed = revisions;
          this.states += 1;
        }
      } catch (error) {
        if (!(error instanceof SafefileError)) throw error;
      } finally {
        clearInterval(timer);
      }
      await sleep(PAUSE_MS);
    }
  }

  private async awaitFollower(): Promise<void> {
    for (const untilMs = performance.now() + LATE_MS_MAX; performance.now() < untilMs; await sleep(PAUSE_MS))
      if ((await this.read(this.client(1))).every(({ revision }, at) => revision === this.followed[at])) return;
    this.problems.push("follow has not reached the last state");
  }
}

/** Runs `count` transfers without faults. */
export async function runTransfers(clients: readonly SafefileClient[], count: number, msMax: number) {
  const transfers = new Transfers(() => clients);
  await transfers.open();
  const untilMs = performance.now() + msMax;
  const problems = await transfers.run(6, () => transfers.committed >= count || performance.now() > untilMs);
  return { problems, summary: transfers.summary };
}
