import { readFileSync } from "node:fs";

/** From capabilities(7): to pass by permission bits, and to do with any file what otherwise only its owner may do. */
const BITS = { DAC_OVERRIDE: 1n, FOWNER: 3n };
const effective = BigInt(`0x${/^CapEff:\s*(\w+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"}`);

export const hasCapability = (name: keyof typeof BITS): boolean => ((effective >> BITS[name]) & 1n) === 1n;
