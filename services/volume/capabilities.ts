import { readFileSync } from "node:fs";
import { mappedUser, volumeUser } from "./user.js";

/**
 * From capabilities(7): to bypass permission bits, to do what otherwise only an owner may, and to keep a setgid bit.
 */
const BITS = { DAC_OVERRIDE: 1n, FOWNER: 3n, FSETID: 4n };
const effective = BigInt(`0x${/^CapEff:\s*(\w+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"}`);

/** If a file server maps this user to another (user.ts), only being mapped to root grants capabilities. */
export const hasCapability = (name: keyof typeof BITS): boolean =>
  mappedUser() ? volumeUser().uid === 0 : ((effective >> BITS[name]) & 1n) === 1n;

/** chmod(2) clears the setgid bit, without an error, unless the caller is in the file's group. */
export const keepsSetgid = ({ mode, gid }: { mode: number; gid: number }): boolean =>
  !(mode & 0o2000) || hasCapability("FSETID") || groups().includes(gid);

/** Whether an entry lacks the group `wanted`, and this process cannot give it that. */
export const isGroupLost = (wanted: { gid: number }, found: { gid: number }): boolean =>
  wanted.gid !== found.gid && volumeUser().uid !== 0 && !groups().includes(wanted.gid);

const groups = (): number[] => (mappedUser() ? [volumeUser().gid] : (process.getgroups?.() ?? []));
