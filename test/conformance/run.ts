import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { until } from "../support/eventually.js";
import { asUser } from "../support/ordinary-user.js";
import { type CallStep, type Case, GOLDEN, type Step } from "./case.js";
import type { Answer, Driver } from "./driver.js";
import type { Fault } from "./fault.js";
import { FaultyProxy, type ProxyTls, type Seen } from "./faulty-proxy.js";
import { differences, filled } from "./match.js";
import { normal } from "./normal.js";

/** Two replicas of one volume. */
export interface Service {
  readonly volume: string;
  readonly a: string;
  readonly b: string;
  /** For replicas that speak TLS. */
  readonly proxyTls?: ProxyTls;
  /** Arguments with which every client is opened. */
  readonly credentials?: { readonly token?: string };
  /** The name that these credentials give the caller. A case finds it as `$caller`. */
  readonly identity?: string;
}

/** A local port where no server listens. */
const NOBODY = "127.0.0.1:1";
/** Ends a step that hangs. A snapshot may take long: it packs what all earlier cases wrote, beside other tests. */
const STEP_MS_MAX = 120_000;
/** For a call or a state that must come by itself. A planted bug uses all of it, within the time limit of its test. */
const WAIT_MS_MAX = 45_000;
const POLL_MS = 20;
/** Another program of the replicas' user writes a file. */
const WRITE = 'mkdir -p "$(dirname "$1")" && printf %s "$2" >"$1"';
/** The arguments that hold a path, and those that hold a name that is valid for the whole volume. */
const PATHS = ["path", "paths", "target", "targetPath", "basePath", "removePaths", "textOf"];
const IDS = ["requestId", "uploadId", "handle", "name", "namePrefix", "snapshot", "asOfSnapshot"];

export class Failed extends Error {}

/**
 * Runs a case with a driver. Throws `Failed` when something differs from the case. All its paths lie in `directory`,
 * which is removed from the answers.
 */
export async function runCase(
  one: Case,
  driver: Driver,
  service: Service,
  directory: string,
  plant?: Case["plants"][number],
): Promise<void> {
  const run = new Run(one, driver, service, directory, plant);
  try {
    await run.all();
  } finally {
    await run.end();
  }
}

class Run {
  readonly #variables = new Map<string, unknown>();
  readonly #later = new Map<string, { readonly verb: string; readonly answer: Promise<Answer> }>();
  readonly #proxies: { readonly a: FaultyProxy; readonly b: FaultyProxy };
  readonly #clients = new Set<string>();
  readonly #golden: string;

  constructor(
    private readonly one: Case,
    private readonly driver: Driver,
    private readonly service: Service,
    private readonly directory: string,
    plant: Case["plants"][number] | undefined,
  ) {
    this.#proxies = {
      a: new FaultyProxy(service.a, service.proxyTls, one.streamsMax),
      b: new FaultyProxy(service.b, service.proxyTls, one.streamsMax),
    };
    this.#variables.set("caller", service.identity ?? "anonymous");
    this.#golden = plant !== undefined && "golden" in plant ? plant.golden : "";
    if (plant !== undefined && "on" in plant) for (const proxy of this.#both) proxy.misbehave(plant);
  }

  get #id(): string {
    return this.directory.replaceAll("/", ":");
  }

  get #both(): readonly FaultyProxy[] {
    return [this.#proxies.a, this.#proxies.b];
  }

  async all(): Promise<void> {
    await Promise.all(this.#both.map((proxy) => proxy.start()));
    for (const [place, step] of this.one.steps.entries()) {
      try {
        await this.#step(step);
      } catch (error) {
        if (!(error instanceof Failed)) throw error;
        throw new Failed(
          `step ${place + 1} (${Object.entries(step)[0]!
            .map((part) => (typeof part === "string" ? part : ""))
            .join(" ")
            .trim()}): ${error.message}`,
        );
      }
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.#both.map((proxy) => proxy.stop()));
    const closing = [...this.#clients].map((name) =>
      this.driver.tell({ verb: "close", client: this.#named(name), args: {} }),
    );
    await this.#withinTime(Promise.all(closing), "closing");
    // Calls that still run end with their client.
    await this.#withinTime(Promise.all([...this.#later.values()].map(({ answer }) => answer)), "what was begun");
  }

  async #step(step: Step): Promise<void> {
    if ("do" in step) return await this.#call(step);
    if ("join" in step) {
      const begun = this.#later.get(step.join);
      if (begun === undefined) throw new Error(`nothing was begun as ${step.join}`);
      this.#later.delete(step.join);
      const answer = await this.#withinTime(begun.answer, begun.verb);
      return this.#judge(begun.verb, answer, { ...step, as: step.join });
    }
    if ("fault" in step) return this.#proxies[step.at].misbehave(step.fault as Fault);
    if ("behave" in step) return this.#proxies[step.behave].behave();
    if ("break" in step) return this.#proxies[step.break].breakConnections();
    if ("freeze" in step) return this.#proxies[step.freeze].relay.freeze();
    if ("stall" in step) return this.#proxies[step.stall].relay.stall();
    if ("thaw" in step) return this.#proxies[step.thaw].relay.thaw();
    if ("connectionsAtLeast" in step) {
      const count = this.#both.reduce((sum, { relay }) => sum + relay.accepted, 0);
      if (count < step.connectionsAtLeast) throw new Failed(`${count} connections`);
      return;
    }
    if ("ended" in step) return await this.#until(step.ended, (seen) => seen.every(({ endMs }) => endMs !== undefined));
    if ("leave" in step) return await this.#proxies[step.leave].leave();
    if ("wire" in step) return this.#wire(step.wire);
    if ("until" in step) return await this.#until(step.until.on, (seen) => seen.length >= step.until.calls);
    const name = path.join(this.service.volume, this.directory, ("outside" in step ? step.outside : step.file).path);
    if ("outside" in step) {
      const [program, ...words] = [...asUser(), "sh", "-c", WRITE, "sh", name, step.outside.text];
      return void (await promisify(execFile)(program!, words));
    }
    const found = await readFile(name, "utf8").catch(() => null);
    if (found !== step.file.text) throw new Failed(`${step.file.path} holds ${JSON.stringify(found)}`);
  }

  async #call(step: CallStep): Promise<void> {
    if (step.do !== "open" && step.do !== "golden") await this.#ensure(step.client);
    const given = this.#placed(filled(step.with, this.#variables)) as { handle?: string };
    const tell = (_: unknown, at: number) => {
      const args = at > 0 && given.handle ? { ...given, handle: `${given.handle}-${at}` } : given;
      return this.driver.tell({ verb: step.do, client: this.#named(step.client), args });
    };
    const ask = async () => {
      const answers = await Promise.all(Array.from({ length: step.times }, tell));
      return answers.find(({ error }) => error !== undefined) ?? answers[0]!;
    };
    if (step.later) {
      this.#later.set(step.as!, { verb: step.do, answer: ask() });
      return;
    }
    const endMs = performance.now() + WAIT_MS_MAX;
    for (;;) {
      const answer = await this.#withinTime(ask(), step.do);
      try {
        this.#judge(step.do, answer, step);
        return;
      } catch (error) {
        if (!step.eventually || performance.now() > endMs) throw error;
        await sleep(POLL_MS);
      }
    }
  }

  async #ensure(client: string): Promise<void> {
    if (this.#clients.has(client)) return;
    this.#clients.add(client);
    const address = { a: this.#proxies.a.address, b: this.#proxies.b.address, nobody: NOBODY };
    // The client named "other" is connected to the second replica.
    const known = client === "other" ? (["b"] as const) : this.one.addresses;
    if (known.join() === "a,b") this.#preferFirst();
    const { credentials } = this.service;
    // A service that checks tokens knows none of those that a case makes up.
    const tokens = credentials?.token && "tokens" in (this.one.settings ?? {}) && { tokens: [credentials.token] };
    const args = { addresses: known.map((name) => address[name]), ...credentials, ...this.one.settings, ...tokens };
    const { error } = await this.#withinTime(
      this.driver.tell({ verb: "open", client: this.#named(client), args }),
      "open",
    );
    if (error !== undefined) throw new Failed(`open: ${JSON.stringify(error)}`);
  }

  /**
   * gRPC also tries the second address when the first has not connected within 250 ms, as on a busy machine. Cases
   * expect their client at `a`, so `b` completes no connection until a call has reached `a`.
   */
  #preferFirst(): void {
    const { a, b } = this.#proxies;
    const { length } = a.seen;
    b.relay.hold(until(() => a.seen.length > length || !a.relay.isPassing));
  }

  /** The client's name in the driver, which runs several cases at once. */
  #named(client: string): string {
    return `${this.directory}:${client}`;
  }

  #judge(
    verb: string,
    { value, error }: Answer,
    { as, expect, error: expectedError }: Pick<CallStep, "as" | "expect" | "error">,
  ): void {
    if (expectedError !== undefined) {
      if (error === undefined) throw new Failed(`did not fail: ${JSON.stringify(value)}`);
      this.#compare(expectedError, error, as);
      return;
    }
    if (error !== undefined) throw new Failed(`failed: ${JSON.stringify(error)}`);
    this.#compare(expect, messagesOf(verb, value), as);
  }

  #compare(expect: unknown, actual: Readonly<Record<string, unknown>>, as: string | undefined): void {
    const found = this.#unplaced(actual);
    if (as !== undefined) this.#variables.set(as, found);
    const differing = differences(filled(expect, this.#variables), found);
    if (differing.length > 0) throw new Failed(differing.join("; "));
  }

  #wire(expected: Extract<Step, { wire: unknown }>["wire"]): void {
    const seen = this.#seen(expected.on, expected.at);
    const sum = (field: "bytes" | "messages") => seen.reduce((total, one) => total + one[field], 0);
    const ids = new Set(seen.map(({ requestId }) => requestId));
    const pauses = seen.slice(1).map((one, place) => one.startMs - (seen[place]!.endMs ?? seen[place]!.startMs));
    const check = (is: boolean, what: string) => {
      if (!is) throw new Failed(`${expected.on}: ${what}`);
    };
    const { calls, callsAtLeast = 0, requestIds, pauseMsAtLeast = 0 } = expected;
    const { goesOnFrom = 0, bytesAtMost, messagesAtLeast = 0, traceId } = expected;
    check(calls === undefined || seen.length === calls, `${seen.length} calls, not ${calls}`);
    check(seen.length >= callsAtLeast, `${seen.length} calls, fewer than ${callsAtLeast}`);
    check(requestIds === undefined || (ids.size === requestIds && !ids.has(undefined)), `${ids.size} request ids`);
    check(
      pauses.every((ms) => ms >= pauseMsAtLeast),
      `pauses of ${pauses.map(Math.round)} ms`,
    );
    const from = seen.at(-1)?.firstOffset ?? 0;
    check(from >= goesOnFrom, `the last one goes on from ${from}`);
    check(bytesAtMost === undefined || sum("bytes") <= bytesAtMost, `${sum("bytes")} bytes`);
    check(sum("messages") >= messagesAtLeast, `${sum("messages")} messages`);
    const traces = seen.map(({ traceparent }) => traceparent?.split("-")[1] ?? "");
    check(traceId === undefined || traces.every((trace) => trace === traceId), `traces ${traces}`);
  }

  async #until(on: string, isReached: (seen: readonly Seen[]) => boolean): Promise<void> {
    const endMs = performance.now() + WAIT_MS_MAX;
    while (!isReached(this.#seen(on))) {
      if (performance.now() > endMs) throw new Failed(`${this.#seen(on).length} calls of ${on}`);
      await sleep(POLL_MS);
    }
  }

  #seen(method: string, at?: "a" | "b"): Seen[] {
    const all = (at ? [this.#proxies[at]] : this.#both)
      .flatMap(({ seen }) => seen)
      .filter((one) => one.method === method);
    return all.sort((one, other) => one.startMs - other.startMs);
  }

  async #withinTime<T>(work: Promise<T>, what: string): Promise<T> {
    const timer = new AbortController();
    const late = sleep(STEP_MS_MAX, undefined, { signal: timer.signal }).then(
      () => {
        throw new Failed(`${what} took longer than ${STEP_MS_MAX} ms`);
      },
      () => work,
    );
    try {
      return await Promise.race([work, late]);
    } finally {
      timer.abort();
    }
  }

  /** Puts the paths in arguments into the directory of this run. */
  #placed(value: unknown, name = ""): unknown {
    if (typeof value === "string") {
      if (name === "requestId" && value === "") return value;
      if (name === "file") return path.join(GOLDEN, this.#golden || value);
      // A driver runs several cases at once, and an id is valid for the whole volume, so each run has its own ids.
      if (IDS.includes(name)) return `${this.#id}:${value}`;
      if (!PATHS.includes(name) || /^\$|^\//.test(value)) return value;
      return value === "." ? this.directory : `${this.directory}/${value}`;
    }
    if (Array.isArray(value)) return value.map((one) => this.#placed(one, name));
    if (typeof value !== "object" || value === null) return value;
    // A field of bytes, such as the target of a link.
    if ("$base64" in value) return Buffer.from(String(value.$base64)).toString("base64");
    return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, this.#placed(one, key)]));
  }

  #unplaced<T>(value: T): T {
    if (typeof value === "string")
      return value.replaceAll(`${this.directory}/`, "").replaceAll(`${this.#id}:`, "") as T;
    if (Array.isArray(value)) return value.map((one) => this.#unplaced(one)) as T;
    if (typeof value !== "object" || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, this.#unplaced(one)])) as T;
  }
}

function messagesOf(verb: string, value: Readonly<Record<string, unknown>>): Record<string, unknown> {
  try {
    return normal(verb, value);
  } catch (error) {
    throw new Failed(`is not the message that it should be: ${error}: ${JSON.stringify(value)}`);
  }
}
