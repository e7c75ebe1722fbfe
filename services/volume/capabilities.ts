import { readFileSync } from "node:fs";
import { mappedUser, volumeUser } from "./user.js";

/**
 * Bit numbers from capabilities(7). DAC_OVERRIDE bypasses permission bits, FOWNER allows what only a file's owner may
 * do, and FSETID keeps a setgid bit across a chmod.
 */
const BITS = { DAC_OVERRIDE: 1n, FOWNER: 3n, FSETID: 4n };
const effective = BigInt(`0x${/^CapEff:\s*(\w+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"}`);

/**
 * Whether this process has a capability on the volume. A file server may map the process to another user (user.ts). The
 * process then has all capabilities if that user is root, and otherwise none.
 */
export const hasCapability = (name: keyof typeof BITS): boolean =>
  mappedUser() ? volumeUser().uid === 0 : ((effective >> BITS[name]) & 1n) === 1n;

/**
 * Whether a chmod by this process would keep the entry's setgid bit. chmod(2) clears the setgid bit, without an error,
 * unless the caller is in the file's group.
 */
export const keepsSetgid = ({ mode, gid }: { mode: number; gid: number }): boolean =>
  !(mode & 0o2000) || hasCapability("FSETID") || groups().includes(gid);

/** Whether the entry `found` has another group than `wanted`, and this process may not chown it to the wanted group. */
export const isGroupLost = (wanted: { gid: number }, found: { gid: number }): boolean =>
  wanted.gid !== found.gid && volumeUser().uid !== 0 && !groups().includes(wanted.gid);

const groups = (): number[] => (mappedUser() ? [volumeUser().gid] : (process.getgroups?.() ?? []));
