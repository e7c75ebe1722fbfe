// redlock 5.0.0-beta.2 has types, but its "exports" do not name them. This declares the part that is used here.
declare module "redlock" {
  import type { Redis } from "ioredis";

  export interface Settings {
    readonly driftFactor: number;
    readonly retryCount: number;
    readonly retryDelay: number;
    readonly retryJitter: number;
  }

  /** Overrides for redlock's Lua scripts. Each function gets the default script, and returns the script to run. */
  export interface Scripts {
    readonly acquireScript: (script: string) => string;
    readonly extendScript: (script: string) => string;
    readonly releaseScript: (script: string) => string;
  }

  export class Lock {
    readonly attempts: ReadonlyArray<Promise<unknown>>;
    /** When the lock expires, in milliseconds since 1970 by the wall clock. */
    expiration: number;
    release(): Promise<unknown>;
  }

  export default class Redlock {
    constructor(clients: Iterable<Redis>, settings?: Partial<Settings>, scripts?: Scripts);
    /** Generates the random value that redlock stores under a lock's key to identify the holder. */
    _random: () => string;
    acquire(resources: string[], durationMs: number, settings?: Partial<Settings>): Promise<Lock>;
    extend(lock: Lock, durationMs: number, settings?: Partial<Settings>): Promise<Lock>;
    on(event: "error", listener: (error: Error) => void): this;
    quit(): Promise<void>;
  }
}
