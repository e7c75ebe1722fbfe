/**
 * Loaded into every thread of a replica before its own code (`node --import`). Counts the file-system calls on the
 * volume, and kills the process at the n-th one or lets the call fail. The test arms it through a socket outside of the
 * volume, or from its start by SAFEFILE_TEST_FAULT; the threads learn of the fault through shared memory.
 *
 * `Reach` in fault.ts says which calls count.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { isMainThread } from "node:worker_threads";
import { fastPathCounts } from "../../services/storage/protocol/fast-path/counts.js";
import { type Call, type Fault, REDIS, type State, suits } from "./fault.js";
import { interceptNativeCalls } from "./native-calls.js";
import { interceptRedisCommands } from "./redis-commands.js";
import { Shared } from "./shared.js";

const NAMES = [
  ...["open", "close", "read", "write", "writev", "fdatasync", "fsync", "ftruncate", "fchmod", "fchown", "rename"],
  ...["link", "unlink", "mkdir", "rmdir", "readdir", "utimes", "copyFile", "lstat", "fstat"],
  ...["symlink", "readlink", "lchown"],
] as const;
/** With the reach `all`, these count too. */
const FURTHER_NAMES = ["stat", "statfs", "chmod"] as const;
const PROMISED_NAMES = [
  ...["open", "stat", "lstat", "access", "realpath", "readdir", "opendir", "readFile", "writeFile"],
  ...["mkdir", "rename", "unlink", "rm"],
] as const;

/**
 * Calls that change the volume or make a change durable. `open` does when it creates a file, and `close` after a write.
 */
const CHANGING = new Set<string>([
  ...["write", "writev", "fdatasync", "fsync", "ftruncate", "fchmod", "fchown", "rename", "link", "unlink"],
  ...["mkdir", "rmdir", "utimes", "copyFile", "symlink", "lchown"],
]);

const root = process.env.SAFEFILE_VOLUME_ROOT ?? "";
const socket = process.env.SAFEFILE_TEST_INJECTOR ?? "";
const reachesAll = process.env.SAFEFILE_TEST_INJECTOR_REACH === "all";
const shared = Shared.ofProcess();
/** The real ones, for the calls of this file. */
const { readlinkSync, statSync } = fs;

type Done = (error: Error | null, value?: unknown) => void;
type Answer = { readonly value: unknown } | { readonly error: unknown };
type Around = { readonly isDue: boolean; before(): void; after(answer: Answer): unknown };

for (const name of [...NAMES, ...(reachesAll ? FURTHER_NAMES : [])]) {
  const real = fs[name] as (...given: unknown[]) => void;
  const promised = promisify(real) as (...given: unknown[]) => Promise<unknown>;
  // Node promises an object of two values for read, write and writev. Only its own promisified function makes it.
  const asPromise = async (...given: unknown[]): Promise<unknown> => {
    const around = decide(name, given);
    if (!around) return promised(...given);
    around.before();
    return around.after(
      await promised(...given).then(
        (value): Answer => ({ value }),
        (error: unknown): Answer => ({ error }),
      ),
    );
  };
  const wrapped = (...given: unknown[]): void => {
    const done = given.pop() as Done;
    if (shared.fault)
      asPromise(...given).then(
        (value) => done(null, value),
        (error: Error) => done(error),
      );
    else real(...given, done);
  };
  const realNow = fs[`${name}Sync`] as (...given: unknown[]) => unknown;
  const now = (...given: unknown[]): unknown => {
    // On the main thread only this file makes synchronous calls, and they must not count.
    const around = isMainThread ? undefined : decide(name, given);
    if (!around) return realNow(...given);
    around.before();
    return around.after(answerOf(() => realNow(...given)));
  };
  Object.assign(fs, { [name]: Object.assign(wrapped, { [promisify.custom]: asPromise }), [`${name}Sync`]: now });
}

if (reachesAll) {
  for (const name of PROMISED_NAMES) {
    const real = fs.promises[name] as (...given: unknown[]) => Promise<unknown>;
    const wrapped = async (...given: unknown[]): Promise<unknown> => {
      decide(name, given.slice(0, 1))?.before();
      return await real(...given);
    };
    Object.assign(fs.promises, { [name]: wrapped });
  }
  syncBuiltinESMExports();
  if (isMainThread)
    await interceptRedisCommands((command) =>
      shared.decide((fault) => (interfere(fault, REDIS, root + command, []).isDue ? fault : undefined)),
    );
}

interceptNativeCalls((name, file) => {
  const around = reachesAll || name === "rename" ? decide(name, [file]) : undefined;
  return around && { before: around.before, ...(name === "rename" && { after: () => around.after({ value: 0 }) }) };
});

function answerOf(call: () => unknown): Answer {
  try {
    return { value: call() };
  } catch (error) {
    return { error };
  }
}

/**
 * What to do before and after one call. `after` returns or throws what the caller gets. Undefined for a call outside of
 * the volume.
 */
function decide(name: string, given: readonly unknown[]): Around | undefined {
  const at = shared.fault ? nameOf(given) : "";
  if (!at.startsWith(root)) return undefined;
  return shared.decide((fault) => interfere(fault, name, at, given));
}

function interfere(fault: Fault, name: string, at: string, given: readonly unknown[]): Around {
  const call: Call = {
    name,
    at: at.slice(root.length),
    changes: isChange(name, given),
    writable: isWritable(given),
    inode: reachesAll ? "" : inodeOf(given),
  };
  const number = shared.count();
  const isDue = number >= fault.at && suits(fault, call) && shared.hit(fault.do === "fail" && fault.lasting);
  shared.record({ ...call, isHit: isDue });
  return {
    isDue,
    before() {
      if (!isDue) return;
      if (fault.do === "kill" && fault.when === "before") die();
      // close releases the descriptor even when it fails, so the real call is always made.
      if (fault.do === "fail" && !fault.carriedOut && name !== "close") throw failure(fault.code, name);
    },
    after(answer) {
      if (isDue && fault.do === "kill") die();
      if (fault.do === "stop" && call.changes) process.kill(process.pid, "SIGSTOP");
      if ("error" in answer) throw answer.error;
      if (!isDue || fault.do !== "fail") return answer.value;
      if (name === "open") fs.closeSync(answer.value as number);
      throw failure(fault.code, name);
    },
  };
}

function die(): never {
  process.kill(process.pid, "SIGKILL");
  for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

const failure = (code: string, name: string): Error =>
  Object.assign(new Error(`${code}: injected, ${name}`), { code, syscall: name });

/** The path of the file that a call is about. Of two paths it is the target. */
function nameOf(given: readonly unknown[]): string {
  const [first, second] = given;
  if (typeof first === "number") return descriptorName(first);
  const isEncoding = reachesAll && second === "buffer";
  const at = String(typeof second === "string" && !isEncoding ? second : first);
  const held = /^\/proc\/self\/fd\/(\d+)(.*)$/.exec(at);
  return held ? descriptorName(Number(held[1])) + held[2] : at;
}

function descriptorName(fd: number): string {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return "";
  }
}

function inodeOf([first, second]: readonly unknown[]): string {
  const at = typeof first === "number" ? `/proc/self/fd/${first}` : String(typeof second === "string" ? second : first);
  try {
    // A new file often gets the number of one that has just gone.
    const { ino, birthtimeNs } = statSync(at, { bigint: true });
    return `${ino}.${birthtimeNs}`;
  } catch {
    return "";
  }
}

function isChange(name: string, given: readonly unknown[]): boolean {
  if (name === "open") return (Number(given[1]) & fs.constants.O_CREAT) !== 0;
  return CHANGING.has(name) || (name === "close" && isWritable(given));
}

function isWritable([fd]: readonly unknown[]): boolean {
  if (typeof fd !== "number") return false;
  try {
    const flags = /^flags:\s*([0-7]+)$/m.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))?.[1] ?? "0";
    return (Number.parseInt(flags, 8) & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) !== 0;
  } catch {
    return false;
  }
}

const server = createServer((connection) => {
  createInterface({ input: connection }).on("line", (line) => {
    const asked = JSON.parse(line) as { arm?: Fault; disarm?: true; hits?: true };
    if (asked.hits) return void connection.write(`${shared.hits}\n`);
    if (asked.disarm) shared.disarm();
    const state: State = { calls: shared.calls, hits: shared.hits, onFastPath: fastPathCounts.onThread };
    if (asked.arm) shared.arm(asked.arm);
    connection.write(`${JSON.stringify(state)}\n`);
  });
  connection.on("error", () => undefined);
  connection.unref();
});
if (isMainThread && socket) server.listen(socket).unref();
if (isMainThread && process.env.SAFEFILE_TEST_FAULT) shared.arm(JSON.parse(process.env.SAFEFILE_TEST_FAULT) as Fault);
