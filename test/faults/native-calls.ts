/** The injector's hold on the calls that a replica makes through koffi. */
import { constants } from "node:os";

type Native = ((...values: unknown[]) => unknown) & { async(...values: unknown[]): void; info: { name: string } };
interface Koffi {
  load(name: string): { func(declaration: string): Native };
  errno(value: number): void;
}

/** Is asked before each call, with the descriptor or path that the call is about. It throws the call's error. */
type Before = (name: string, file: number | string) => void;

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
export function interceptNativeCalls(before: Before): void {
  const { dlopen } = process;
  process.dlopen = (...given) => {
    dlopen(...given);
    if (!given[1].endsWith("koffi.node")) return;
    const koffi = (given[0] as { exports: Koffi }).exports;
    const { load } = koffi;
    koffi.load = (name) => {
      const library = load(name);
      return { func: (declaration) => intercepted(koffi, library.func(declaration), before) };
    };
  };
}

function intercepted(koffi: Koffi, real: Native, before: Before): Native {
  const { info } = real;
  if (IN_MEMORY.includes(info.name)) return real;
  const errnoFor = (values: readonly unknown[]): number | undefined => {
    const name = info.name === "syscall" ? (NUMBERED[Number(values[0])] ?? info.name) : info.name;
    try {
      return void before(name, fileOf(name, ["syscall", "symlinkat"].includes(info.name) ? values.slice(1) : values));
    } catch (error) {
      return constants.errno[(error as { code: keyof typeof constants.errno }).code];
    }
  };
  const failed = (errno: number): number => {
    koffi.errno(errno);
    return -1;
  };
  const now = (...values: unknown[]): unknown => {
    const errno = errnoFor(values);
    return errno ? failed(errno) : real(...values);
  };
  const inPool = (...values: unknown[]): void => {
    const errno = errnoFor(values);
    const done = values.at(-1) as (error: null, result: number) => void;
    if (errno) setImmediate(() => done(null, failed(errno)));
    else real.async(...values);
  };
  return Object.assign(now, { async: inPool, info });
}

function fileOf(name: string, [first, second]: readonly unknown[]): number | string {
  if (typeof first !== "number") return String(first);
  if (!/(at2?|statx)$/.test(name) || !second) return first;
  return String(second).startsWith("/") ? String(second) : `/proc/self/fd/${first}/${second}`;
}
