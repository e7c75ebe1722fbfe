/**
 * Makes flushes and closes fail below all of Safefile's code: the real call is made, then an error is reported. Import
 * this before anything that imports services/volume.
 */
import fs from "node:fs";

export type Call = "fdatasync" | "fsync" | "close";

/** Decides whether `call` on the file named `at` fails. Undefined: nothing fails. */
let failing: ((call: Call, at: string) => boolean) | undefined;
let failureCode = "EIO";

/** Makes the next `times` calls on files whose name matches fail with `code`. */
export function failNext(call: Call, name: RegExp, times = 1, code = "EIO"): { readonly left: number } {
  const state = { left: times };
  failureCode = code;
  failing = (made, at) => {
    if (made !== call || state.left === 0 || !name.test(at)) return false;
    state.left -= 1;
    return true;
  };
  return state;
}

export function failNoMore(): void {
  failing = undefined;
}

type Done = (error?: Error | null) => void;

const failure = (call: Call): Error =>
  Object.assign(new Error(`${failureCode}: i/o error, ${call}`), { code: failureCode });

for (const call of ["fdatasync", "fsync", "close"] as const) {
  const real = fs[call] as (fd: number, done?: Done) => void;
  const flawed = (fd: number, done?: Done): void => {
    const fails = failing?.(call, nameOf(fd)) === true;
    real(fd, (error) => done?.(fails ? failure(call) : error));
  };
  Object.assign(fs, { [call]: flawed });
}

// Closes on a thread of their own bypass the functions above, so they fail here. Import it only now.
const { thread } = await import("../../services/volume/thread/thread.js");
const close = thread.close;
Object.assign(thread, {
  async close(fd: number): Promise<void> {
    const fails = failing?.("close", nameOf(fd)) === true;
    await close(fd);
    if (fails) throw failure("close");
  },
});

function nameOf(fd: number): string {
  try {
    return fs.readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return "";
  }
}
