import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";

/** Gets tokens from a program, such as the login of a company. A token is kept until the service refuses it. */
export class TokenCommand {
  readonly #command: readonly string[];
  readonly #signal: AbortSignal | undefined;
  #token: Promise<string> | undefined;
  #isRunning = false;

  constructor(command: readonly string[], signal: AbortSignal | undefined) {
    this.#command = command;
    this.#signal = signal;
  }

  token(isRefused: boolean): Promise<string> {
    // When a token expires, several concurrent calls are rejected at once. They all share one run of the command.
    if (this.#token === undefined || (isRefused && !this.#isRunning))
      this.#token = this.#run().catch((error: unknown) => {
        this.#token = undefined;
        throw error;
      });
    return this.#token;
  }

  async #run(): Promise<string> {
    const [program, ...args] = this.#command;
    this.#isRunning = true;
    try {
      // The program must not inherit stdin, which may carry the content of a file.
      const child = spawn(program!, args, { stdio: ["ignore", "pipe", "inherit"], signal: this.#signal });
      const ended = new Promise<number | null>((resolve, reject) => child.once("error", reject).once("close", resolve));
      const [code, printed] = await Promise.all([ended, text(child.stdout)]);
      if (code === 0) return printed.trim();
      throw new Error(code === null ? "it was ended by a signal" : `it ended with code ${code}`);
    } catch (cause) {
      throw new Error(`The tokenCommand ${program} gave no token: ${(cause as Error).message}.`, { cause });
    } finally {
      this.#isRunning = false;
    }
  }
}
