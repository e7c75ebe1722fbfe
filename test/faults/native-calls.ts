/** The injector's hold on the calls that a replica makes through koffi. */
import { constants } from "node:os";

type Native = ((...values: unknown[]) => unknown) & { async(...values: unknown[]): void; info: { name: string } };
interface Koffi {
  load(name: string): { func(declaration: string): Native };
  errno(value?: number): number;
}

/** What to do before and after one call. Either may throw the call's error. */
interface Around {
  before(): void;
  after?(): void;
}

/** Is asked before each call, with the descriptor or path that the call is about. */
type Decide = (name: string, file: number | string) => Around | undefined;

/** The calls that go through syscall(2), by their numbers on x86-64 and arm64. */
const NUMBERED: Readonly<Record<number, string>> = {
  61: "getdents",
  217: "getdents",
  437: "openat2",
  439: "faccessat2",
  443: "quotactl_fd",
};
/** These reach no file system. */
const IN_MEMORY = ["malloc_trim", "mallopt", "dup3"];

/** Waits until this thread loads koffi, because a thread that is terminated during that load aborts the process. */
export function interceptNativeCalls(decide: Decide): void {
  const { dlopen } = process;
  process.dlopen = (...given) => {
    dlopen(...given);
    if (!given[1].endsWith("koffi.node")) return;
    const koffi = (given[0] as { exports: Koffi }).exports;
    const { load } = koffi;
    koffi.load = (name) => {
      const library = load(name);
      return { func: (declaration) => intercepted(koffi, library.func(declaration), decide) };
    };
  };
}

function intercepted(koffi: Koffi, real: Native, decide: Decide): Native {
  const { info } = real;
  if (IN_MEMORY.includes(info.name)) return real;
  const aroundOf = (values: readonly unknown[]): Around | undefined => {
    // The injector knows a rename by its target, as it does that of node:fs.
    if (info.name.startsWith("renameat")) {
      const [source, target] = [fileOf(info.name, values), fileOf(info.name, values.slice(2))];
      // The rename of a name onto itself only waits for a lock, and its result is ignored.
      return source === target ? undefined : decide("rename", target);
    }
    const name = info.name === "syscall" ? (NUMBERED[Number(values[0])] ?? info.name) : info.name;
    return decide(name, fileOf(name, ["syscall", "symlinkat"].includes(info.name) ? values.slice(1) : values));
  };
  const errnoOf = (step: () => void): number | undefined => {
    try {
      return void step();
    } catch (error) {
      const { code } = error as { code: keyof typeof constants.errno };
      // Node shows an errno that it has no name for as "Unknown system error -N".
      return constants.errno[code] ?? Number(/\d+$/.exec(code)?.[0] ?? constants.errno.EIO);
    }
  };
  const failed = (errno: number): number => {
    koffi.errno(errno);
    return -1;
  };
  const ended = (around: Around | undefined, result: unknown): unknown => {
    const errno = around?.after && Number(result) >= 0 ? errnoOf(around.after) : undefined;
    return errno ? failed(errno) : result;
  };
  const now = (...values: unknown[]): unknown => {
    const around = aroundOf(values);
    const errno = around && errnoOf(around.before);
    return errno ? failed(errno) : ended(around, real(...values));
  };
  const inPool = (...values: unknown[]): void => {
    const around = aroundOf(values);
    const errno = around && errnoOf(around.before);
    const done = values.pop() as (error: unknown, result: unknown) => void;
    if (errno) setImmediate(() => done(null, failed(errno)));
    else real.async(...values, (error: unknown, result: unknown) => done(error, ended(around, result)));
  };
  return Object.assign(now, { async: inPool, info });
}

function fileOf(name: string, [first, second]: readonly unknown[]): number | string {
  if (typeof first !== "number") return String(first);
  if (!/(at2?|statx)$/.test(name) || !second) return first;
  return String(second).startsWith("/") ? String(second) : `/proc/self/fd/${first}/${second}`;
}
