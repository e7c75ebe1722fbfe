import { readFileSync, readlinkSync } from "node:fs";
import { hostname } from "node:os";

/** Distinguishes one process from all others, on this host and on others. */
export interface ProcessIdentity {
  readonly host: string;
  readonly bootId: string;
  /** Pids are unique only within a namespace, and each container may have its own. */
  readonly pidNamespace: string;
  readonly pid: number;
  /** The start time in clock ticks since boot. It detects the reuse of a pid. */
  readonly startTicks: string;
}

interface Process {
  /** The process state, as the letter in /proc/<pid>/stat, such as "R" (running) or "Z" (zombie). */
  readonly state: string;
  readonly startTicks: string;
}

/** Parses fields 3 and 22 of /proc/<pid>/stat. Splitting starts after the command name, which may contain spaces. */
function parseStat(stat: string): Process {
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return { state: fields[0] ?? "", startTicks: fields[19] ?? "" };
}

/**
 * Returns "none" if no process has this pid. Returns undefined if the process exists but its state cannot be read,
 * because no descriptor is free or /proc hides it (hidepid).
 */
function processOf(pid: number): Process | "none" | undefined {
  try {
    return parseStat(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return exists(pid) ? undefined : "none";
  }
}

function exists(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** Checks the liveness of processes on one host: the real one, or a simulated one. */
export interface Host {
  readonly identity: ProcessIdentity;
  /** Whether that process has certainly ended. */
  isProvenDead(other: ProcessIdentity): boolean;
  /** Whether that process is certainly running. It then counts as alive even if load delays its heartbeat. */
  isProvenAlive(other: ProcessIdentity): boolean;
}

/** This process on this host. */
export function thisHost(bootId: string): Host {
  const identity = {
    host: hostname(),
    bootId,
    pidNamespace: readlinkSync("/proc/self/ns/pid"),
    pid: process.pid,
    startTicks: parseStat(readFileSync("/proc/self/stat", "utf8")).startTicks,
  };
  return {
    identity,
    isProvenDead: (other) => lifeOf(other, identity) === "over",
    isProvenAlive: (other) => lifeOf(other, identity) === "running",
  };
}

/** The states of a process that a signal or a debugger has stopped. It may never resume, so it is not proven alive. */
const STOPPED = ["T", "t"];
const OVER = ["Z", "X"];

function lifeOf(other: ProcessIdentity, own: ProcessIdentity): "over" | "running" | undefined {
  if (other.bootId !== own.bootId || other.pidNamespace !== own.pidNamespace) return undefined;
  const found = processOf(other.pid);
  if (!found) return undefined;
  if (found === "none" || found.startTicks !== other.startTicks || OVER.includes(found.state)) return "over";
  // Our own pid proves nothing: `other` may be an earlier run of a replica in this same process, which has ended. Only
  // its heartbeat can show that.
  return other.pid === own.pid || STOPPED.includes(found.state) ? undefined : "running";
}
