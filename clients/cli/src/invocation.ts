import { ADDRESS_DEFAULT, clientOptionsOf, SafefileClient } from "@safefile/client";
import type { Command } from "commander";
import { accessFor, accessWords } from "./access.js";
import type { CommandContext } from "./command-context.js";
import { type PathUse, withRelease } from "./deployed-path.js";
import { EXIT } from "./failure.js";
import { UMASK } from "./local-rights.js";
import { lockScopeOf } from "./lock-scope.js";
import { Output, type Streams } from "./output.js";
import { withRealCause } from "./real-cause.js";
import { Stdout } from "./stdout.js";
import { TypedPaths } from "./typed-paths.js";

/** These take about two seconds. */
const BRIEF_ATTEMPTS_MAX = 5;

interface GlobalOptions {
  readonly volume?: string;
  /** In milliseconds. */
  readonly timeout?: number;
  readonly json?: boolean;
  readonly progress?: boolean;
}

export interface Surroundings extends Streams {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  readonly now: () => Date;
}

/** One run of the command: its global options, its client and its exit code. */
export class Invocation {
  exitCode: number = EXIT.ok;
  /** The address of the service, for messages. */
  address = ADDRESS_DEFAULT;
  readonly stdout: Stdout;

  constructor(
    private readonly program: Command,
    readonly around: Surroundings,
  ) {
    this.stdout = new Stdout(around.stdout, around.signal);
  }

  get options(): GlobalOptions {
    return this.program.opts<GlobalOptions>();
  }

  get output(): Output {
    return new Output(this.around, this.options.json ?? false, this.stdout, accessWords(this.program));
  }

  /**
   * Wraps `action` as a commander action for a command that calls the service. The wrapper opens a client, converts the
   * typed paths to volume paths, and adds a more helpful message to errors.
   */
  readonly connected =
    <A extends unknown[]>(action: (context: CommandContext, ...args: A) => Promise<void>, pathUse?: PathUse) =>
    (...args: [...A, Command]): Promise<void> => {
      const command = args.at(-1) as Command;
      const work = (context: CommandContext) =>
        new TypedPaths(context, command, this.around.env.PWD).run(args, async (meant) => {
          try {
            await withRelease(context, meant, pathUse, (given) => action(context, ...(given as A)));
          } catch (error) {
            throw await withRealCause(error, context, command);
          }
        });
      // A person at a terminal, or a probe, should learn within seconds that no server is there.
      return this.withClient(work, !this.output.isAttended && command.name() !== "health");
    };

  /**
   * Opens a client for `work`, and closes it afterwards. If `isPatient`, it repeats calls for as long as the libraries
   * do, so that a script outlasts the restart of a replica.
   */
  async withClient<T>(work: (context: CommandContext) => Promise<T>, isPatient = false): Promise<T> {
    const { volume, timeout: timeoutMs, progress } = this.options;
    const { env, signal, now } = this.around;
    const access = await accessFor(this.program, env);
    this.address = access.addresses?.join(", ") ?? ADDRESS_DEFAULT;
    const options = await clientOptionsOf(access, signal);
    // This command may run inside several nested `safefile lock --run` commands. A change must then fail if any of
    // their locks has been lost, so the client sends the lock ids with it. `slice(1)` drops the innermost lock, which
    // is already sent as --lock-id (by default from SAFEFILE_LOCK_ID).
    const fencingLockIds = lockScopeOf(env, this.address)?.lockIds.slice(1);
    const retry = isPatient ? { ...(timeoutMs && { timeMsMax: timeoutMs }) } : { attemptsMax: BRIEF_ATTEMPTS_MAX };
    const client = new SafefileClient({
      ...options,
      retry,
      volume,
      deadlineMs: timeoutMs,
      idleMs: timeoutMs,
      fencingLockIds,
      umask: UMASK,
    });
    try {
      return await work({
        client,
        volume,
        address: this.address,
        output: this.output,
        progress,
        timeoutMs,
        signal,
        now,
      });
    } finally {
      client.close();
    }
  }
}
