/**
 * Shows a test the calls within the jobs of the filler, which `counting` does not see. Import it before the first job:
 * each thread that starts from then on loads this file, too.
 */
import fs from "node:fs";
import { BroadcastChannel, isMainThread } from "node:worker_threads";

/** The thread waits until `answer` has a verdict. */
interface Asked {
  readonly line: string;
  readonly answer: Int32Array;
}

const WAITING = 0;
const GOES_ON = 1;
const FAILS = 2;
const STAGED = /\/trees\/[^/]+\/put\//;

const channel = new BroadcastChannel("filler calls");
channel.unref();
let listener: (line: string) => unknown = () => undefined;

/**
 * Calls `onCall` before each write, read and close of a staged file, with a line such as "filler write PATH". The
 * thread stands still meanwhile. If `onCall` returns "fail", the call is made and then reports EIO.
 */
export function beforeFillerCalls(onCall: typeof listener): void {
  listener = onCall;
}

function verdictOn(line: string): number {
  const answer = new Int32Array(new SharedArrayBuffer(4));
  channel.postMessage({ line, answer } satisfies Asked);
  Atomics.wait(answer, 0, WAITING);
  return Atomics.load(answer, 0);
}

if (isMainThread) {
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --import ${import.meta.url}`;
  channel.onmessage = (message) => {
    const { line, answer } = (message as { data: Asked }).data;
    try {
      Atomics.store(answer, 0, listener(line) === "fail" ? FAILS : GOES_ON);
    } finally {
      Atomics.notify(answer, 0);
    }
  };
} else
  for (const call of ["write", "read", "close"] as const) {
    const real = fs[`${call}Sync`] as (...given: unknown[]) => unknown;
    const shown = (fd: number, ...more: unknown[]): unknown => {
      // The volume's own thread, which makes the single calls, belongs to no pool.
      const at = "__tinypool_state__" in process ? fs.readlinkSync(`/proc/self/fd/${fd}`) : "";
      const fails = STAGED.test(at) && verdictOn(`filler ${call} ${at}`) === FAILS;
      const result = real(fd, ...more);
      if (fails) throw Object.assign(new Error(`EIO: i/o error, ${call}`), { code: "EIO" });
      return result;
    };
    Object.assign(fs, { [`${call}Sync`]: shown });
  }
