import fs from "node:fs";
import { constants } from "node:os";
import { isLeased } from "../kernel-lease.js";
import { lastError, libc, OPEN_PLAIN } from "../native.js";
import { onDisk } from "../on-disk.js";
import { codeOf } from "../volume.js";
import { releaseSync } from "./sync-calls.js";

const fcntl = libc.func("int fcntl(int fd, int command, int argument)");

const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_RDLCK = 0;
const F_UNLCK = 2;

/**
 * `Volume.isOpenForWriting`. The kernel grants a read lease only while no process has the file open for writing
 * (fcntl(2)). A program that opens the file during the lease waits, so the lease ends with the very next call.
 */
export function isOpenForWritingSync(at: string): boolean | undefined {
  let fd: number;
  try {
    fd = fs.openSync(onDisk(at), OPEN_PLAIN);
  } catch (error) {
    // Samba or the NFS server has a write lease for one of its clients.
    if (isLeased(codeOf(error))) return true;
    if (["ENOENT", "ESTALE", "EACCES", "ELOOP", "ENXIO"].includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
  try {
    // An open during the lease signals this process. The default, SIGIO, would end it, and SIGURG is ignored.
    if (fcntl(fd, F_SETSIG, constants.signals.SIGURG) !== 0) return undefined;
    if (fcntl(fd, F_SETLEASE, F_RDLCK) !== 0) return isLeased(codeOf(lastError("fcntl"))) || undefined;
    fcntl(fd, F_SETLEASE, F_UNLCK);
    return false;
  } finally {
    releaseSync(fd);
  }
}
