/** The libc calls of the bulk writer (`Filler`): openat(2) and its relatives, which Node lacks. */
import { lastError, libc } from "../native.js";
import { cString } from "../on-disk.js";

const calls = {
  openat: libc.func("int openat(int at, const char *name, int flags, unsigned int mode)"),
  mkdirat: libc.func("int mkdirat(int at, const char *name, unsigned int mode)"),
  symlinkat: libc.func("int symlinkat(const uint8_t *target, int at, const char *name)"),
  linkat: libc.func("int linkat(int from, const char *old, int at, const char *name, int flags)"),
  renameat: libc.func("int renameat(int from, const char *old, int at, const char *name)"),
  unlinkat: libc.func("int unlinkat(int at, const char *name, int flags)"),
  fchownat: libc.func("int fchownat(int at, const char *name, uint32_t uid, uint32_t gid, int flags)"),
  futimens: libc.func("int futimens(int fd, const int64_t *times)"),
  utimensat: libc.func("int utimensat(int at, const char *name, const int64_t *times, int flags)"),
  fremovexattr: libc.func("int fremovexattr(int fd, const char *name)"),
  ioctl: libc.func("int ioctl(int fd, unsigned long request, int argument)"),
};

type CallName = keyof typeof calls;

const ifPath = (value: unknown): unknown => (typeof value === "string" ? cString(value) : value);

/** Makes a libc call without throwing. The result is negative after a failure. */
export const tryCall = (name: CallName, ...values: unknown[]): number => calls[name](...values.map(ifPath));

export function call(name: CallName, ...values: unknown[]): number {
  const result = tryCall(name, ...values);
  if (result < 0) throw lastError(name);
  return result;
}
