import { readFileSync } from "node:fs";

/** Linux counts in hundredths of a second (USER_HZ). */
const TICK_US = 10_000;

/** The processor time of a process and all its descendants so far, in µs. Threads of the kernel are not in it. */
export function processorUs(pid: number = process.pid): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // User and system time, then those of the children that have ended (proc_pid_stat(5)).
    const ticks = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11, 15);
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean);
    const parts = [
      ...ticks.map((each) => Number(each) * TICK_US),
      ...children.map((child) => processorUs(Number(child))),
    ];
    return parts.reduce((sum, us) => sum + us);
  } catch {
    return Number.NaN;
  }
}
