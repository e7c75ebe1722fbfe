import { readFileSync } from "node:fs";

/** From capabilities(7): to pass by permission bits, to do what otherwise only an owner may, and to keep a setgid bit. */
const BITS = { DAC_OVERRIDE: 1n, FOWNER: 3n, FSETID: 4n };
const effective = BigInt(`0x${/^CapEff:\s*(\w+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"}`);

export const hasCapability = (name: keyof typeof BITS): boolean => ((effective >> BITS[name]) & 1n) === 1n;

/** chmod(2) clears the setgid bit, without an error, unless the caller is in the file's group. */
export const keepsSetgid = ({ mode, gid }: { mode: number; gid: number }): boolean =>
  !(mode & 0o2000) || hasCapability("FSETID") || (process.getgroups?.() ?? []).includes(gid);
