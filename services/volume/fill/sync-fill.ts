/** The worker side of the bulk writer (`Filler`). Calls are relative to an open directory, and follow no link (I12). */

import { hash } from "node:crypto";
import fs, { constants } from "node:fs";
import { allowedForOwner, hasOnlyModeAndOwner } from "../../model/attributes/file-metadata.js";
import { favoursGroup, withoutGroup } from "../../model/attributes/lost-group.js";
import { hasSystemXattr, NO_XATTRS } from "../../model/attributes/xattrs.js";
import { ChunkLister } from "../../model/chunk-list.js";
import { baseNameOf } from "../../model/paths/path.js";
import { unknownKind } from "../../model/unknown-kind.js";
import { CREATE, O_PATH, OPEN_PLAIN, openBeneathSync, setXattrSync, type XattrHolder } from "../native.js";
import { NOT_GIVEN } from "../pool.js";
import { CONTROL } from "../root.js";
import { packStat } from "../stat.js";
import { durably, readScratchSync, releaseSync, statOfSync, writeContentSync } from "../thread/sync-calls.js";
import { timesOf } from "../times.js";
import { type Attributes, codeOf, DurabilityError, type FileOwner, type Stat, unlessCode } from "../volume.js";
import { earlyWritesOf, lateWritesOf, modeAfter, NOT_ALLOWED, type XattrWrite } from "../xattr-writes.js";
import { ACCESS_ACL_XATTR, DEFAULT_ACL_XATTR, tryXattrsOfSync } from "../xattrs.js";
import { call, tryCall } from "./at-calls.js";
import type { Answered, Filled, FillJob, FillStep, PackedMade, StagedRights, StageStep } from "./job.js";
import { readBackFile } from "./read-back.js";
import { SyncLiveTree, statIn } from "./sync-live.js";

const FICLONE = 0x40049409;
/** A file above this size is copied by a reflink. For a smaller file, a plain copy is faster. */
const CLONED_BYTES_MIN = 64 * 1024;
const AT_SYMLINK_NOFOLLOW = 0x100;
const AT_EMPTY_PATH = 0x1000;
const SAME_OWNER = 0xffffffff;
const S_ISGID = 0o2000;
const S_ISVTX = 0o1000;
const HOLD = O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW;
const READ_DIRECTORY = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/** Errors that concern one entry. Any other, such as a full volume, ends the job. */
const OF_ENTRY = ["ENAMETOOLONG", "EINVAL", "EILSEQ", "EFBIG", "EMLINK", "ENOENT", "ENOTDIR", "ELOOP", "EISDIR"];
/** Errors of an attribute that the file system does not take. ext4 says ENOSPC for one that is too large. */
const OF_ATTRIBUTE = ["ENOTSUP", "EOPNOTSUPP", "E2BIG", "ERANGE", "ENOSPC", ...NOT_ALLOWED];
const NO_ATTRIBUTE = ["ENODATA", "ENOTSUP", "EOPNOTSUPP"];
/**
 * Matches a path that leaves the tree or enters `.safefile`. This is only a safeguard: no version of the service has
 * accepted such a path.
 */
const UNSAFE = new RegExp(`(^|/)\\.{0,2}(/|$)|^\\${CONTROL}(/|$)|\\0`);

export function carryOut(job: FillJob): unknown {
  if (job.to === "fill") return new SyncFill(job.root).run(job.steps);
  if (job.to === "read back") return readBackFile(job.steps[0]);
  using live = new SyncLiveTree(job.root, job.control);
  if (job.to === "stage") return new SyncFill(job.control).stageAll(job.steps, job.bytes, live);
  if (job.to === "probe") return answersTo(job.steps, (step) => live.probe(step));
  if (job.to === "remove") return answersTo(job.steps, (step) => live.remove(step));
  return unknownKind(job, "to");
}

/** Runs `take` for each step. A failed step yields undefined, so that the main thread repeats it through `Volume`. */
function answersTo<Step, Answer>(steps: readonly Step[], take: (step: Step) => Answer | undefined): Answered<Answer> {
  const answered: Answered<Answer> = { answers: [] };
  for (const step of steps)
    try {
      answered.answers.push(take(step));
    } catch (error) {
      if (error instanceof DurabilityError) return { answers: [], lost: String(error.cause) };
      answered.answers.push(undefined);
      answered.cause ??= String(error);
    }
  return answered;
}

class SyncFill {
  private readonly filled: Filled = { problems: [], unowned: 0 };
  /** The parent directory of the last step. It stays open, because the next step often has the same parent. */
  private held: { readonly path: string; readonly fd: number } | undefined;

  constructor(private readonly root: number) {}

  run(steps: readonly FillStep[]): Filled {
    const { filled } = this;
    try {
      for (const step of steps) {
        const { path } = step;
        try {
          if (UNSAFE.test(path) || (step.is === "hard link" && UNSAFE.test(step.of)))
            filled.problems.push({ path, lacks: "entry", why: "its path is not valid" });
          else this.take(step);
        } catch (error) {
          const code = codeOf(error);
          if (code === undefined) throw error;
          if (!OF_ENTRY.includes(code)) return { ...filled, failure: { code, path } };
          filled.problems.push({ path, lacks: "entry", why: `the file system answers ${code}` });
        }
      }
      return filled;
    } finally {
      this.release();
    }
  }

  stageAll(steps: readonly StageStep[], bytes: Uint8Array, live: SyncLiveTree): Answered<PackedMade> {
    try {
      return { ...answersTo(steps, (step) => this.stage(step, bytes, live)), bytes };
    } finally {
      this.release();
    }
  }

  /**
   * Creates one staged entry, and fails if its name exists. In a case-insensitive directory, the existing entry could
   * be another file of the same transaction, which must not be replaced.
   */
  private stage(step: StageStep, bytes: Uint8Array, live: SyncLiveTree): PackedMade {
    const [at, name] = this.locationOf(step[0]);
    const of = step[1];
    const rights = step[4];
    if (!rights) call("linkat", live.parentOf(of!).fd, baseNameOf(of!), at, name, 0);
    const fd = rights && call("openat", at, name, CREATE, firstModeOf(rights));
    try {
      if (fd === undefined) return linked(at, name, step, bytes);
      return withOpen(fd, (to) => this.staged(to, step, bytes, live), closeDurably);
    } catch (error) {
      tryCall("unlinkat", at, name, 0);
      throw error;
    }
  }

  /** Fills a staged file and reads it back. */
  private staged(fd: number, step: StageStep, bytes: Uint8Array, live: SyncLiveTree): PackedMade {
    const [path, of, offset, sizeBytes, rights, mtimeNs, listsChunks] = step;
    if (of) live.withFile(of, (from) => copy(from, fd, sizeBytes));
    else writeContentSync(fd, bytes.subarray(offset, offset + sizeBytes));
    const stat = this.finish(fd, path, rights!.isGroupBound ? setGroup(fd, rights!) : rights!, mtimeNs);
    const problem = this.filled.problems.splice(0)[0];
    if (problem) throw new Error(problem.why);
    const back = readScratchSync(fd, stat.sizeBytes);
    if (of && offset >= 0) bytes.set(back.subarray(0, sizeBytes), offset);
    const lister = listsChunks ? new ChunkLister(back.length) : undefined;
    lister?.add(back, true);
    return [packStat(stat), hash("sha256", back, "binary"), lister?.end()];
  }

  private locationOf(path: string): [at: number, name: string] {
    const slash = path.lastIndexOf("/");
    return [slash < 0 ? this.root : this.hold(path.slice(0, slash)), path.slice(slash + 1)];
  }

  private take(step: FillStep): void {
    const [at, name] = this.locationOf(step.path);
    if (step.is === "file") this.file(at, name, step);
    else if (step.is === "link") this.link(at, name, step);
    else if (step.is === "hard link") this.hardLink(at, name, step);
    else if (step.is === "directory") this.directory(at, name);
    else if (step.is === "rights") this.rights(at, name, step);
    else if (step.is === "nothing") unlessCode(["ENOENT"], () => call("unlinkat", at, name, 0));
    else unknownKind(step, "is");
  }

  private hold(path: string): number {
    if (this.held?.path === path) return this.held.fd;
    this.release();
    this.held = { path, fd: openBeneathSync(this.root, path) ?? this.walk(path) };
    return this.held.fd;
  }

  /** Opens a directory component by component. This works without openat2, and throws the errno of the obstacle. */
  private walk(path: string): number {
    let at = call("openat", this.root, ".", HOLD, 0);
    for (const name of path.split("/")) {
      const above = at;
      try {
        at = call("openat", above, name, HOLD, 0);
      } finally {
        releaseSync(above);
      }
    }
    return at;
  }

  private release(): void {
    if (this.held) releaseSync(this.held.fd);
    this.held = undefined;
  }

  /** Creates an entry. A leftover of an earlier run is unlinked, never opened: it may be a symlink or a hard link. */
  private anew(at: number, name: string, make: () => number): number {
    const made = unlessCode(["EEXIST"], make);
    if (made !== undefined) return made;
    call("unlinkat", at, name, 0);
    return make();
  }

  private directory(at: number, name: string): void {
    const isNew = unlessCode(["EEXIST"], () => call("mkdirat", at, name, 0o700)) !== undefined;
    // The code below clears inherited ACLs and setgid bits. A new directory can inherit those only from the root: every
    // other parent has already passed through this method.
    if (isNew && at !== this.root) return;
    const held = unlessCode(["ENOTDIR", "ELOOP"], () => call("openat", at, name, HOLD, 0));
    if (held === undefined) {
      call("unlinkat", at, name, 0);
      call("mkdirat", at, name, 0o700);
      this.directory(at, name);
      return;
    }
    try {
      fs.chmodSync(`/proc/self/fd/${held}`, 0o700);
    } finally {
      releaseSync(held);
    }
    withOpen(call("openat", at, name, READ_DIRECTORY, 0), (fd) => {
      for (const acl of [ACCESS_ACL_XATTR, DEFAULT_ACL_XATTR]) removeAcl(fd, acl);
    });
  }

  private rights(at: number, name: string, { path, mode, rights, mtimeNs }: FillStep & { is: "rights" }): void {
    withOpen(call("openat", at, name, READ_DIRECTORY, 0), (fd) => {
      const allowed = setGroup(fd, { ...rights, mode });
      const bits = modeAfter(allowed.mode, allowed.acl, this.setAll(fd, path, earlyWritesOf(allowed)));
      if (mtimeNs !== undefined) call("futimens", fd, timesOf(mtimeNs));
      // Set the setgid bit only if the group could be set, or new entries would inherit the wrong group.
      const hasGroup = this.give(fd, "", rights.owner);
      fs.fchmodSync(fd, bits | (rights.sticky ? S_ISVTX : 0) | (rights.setgid && hasGroup ? S_ISGID : 0));
      this.setAll(fd, path, lateWritesOf(rights));
    });
  }

  private link(at: number, name: string, step: FillStep & { is: "link" }): void {
    const { path, target, owner, mtimeNs, systemXattrs = NO_XATTRS } = step;
    const text = Buffer.concat([target, Buffer.alloc(1)]);
    this.anew(at, name, () => call("symlinkat", text, at, name));
    call("utimensat", at, name, timesOf(mtimeNs), AT_SYMLINK_NOFOLLOW);
    this.give(at, name, owner);
    this.setAll(`/proc/self/fd/${at}/${name}`, path, Object.entries(systemXattrs));
  }

  private hardLink(at: number, name: string, { path, of }: FillStep & { is: "hard link" }): void {
    const slash = of.lastIndexOf("/");
    const from = this.walk(slash < 0 ? "." : of.slice(0, slash));
    try {
      const link = () => this.anew(at, name, () => call("linkat", from, of.slice(slash + 1), at, name, 0));
      if (unlessCode(["EPERM", "EXDEV", "ENOTSUP", "EOPNOTSUPP"], link) === undefined)
        this.filled.problems.push({ path, lacks: "entry", why: "the file system refuses the link" });
    } finally {
      releaseSync(from);
    }
  }

  private file(at: number, name: string, { path, offset, bytes, attributes }: FillStep & { is: "file" }): void {
    const mode = firstModeOf(at === this.root ? undefined : attributes);
    const opened =
      offset === 0
        ? this.anew(at, name, () => call("openat", at, name, CREATE, mode))
        : call("openat", at, name, constants.O_WRONLY | OPEN_PLAIN, 0);
    try {
      withOpen(opened, (fd) => {
        if (offset === 0 && at === this.root) removeAcl(fd, ACCESS_ACL_XATTR);
        write(fd, bytes, offset);
        if (attributes) this.finish(fd, path, setGroup(fd, attributes), attributes.mtimeNs);
      });
    } catch (error) {
      tryCall("unlinkat", at, name, 0);
      throw error;
    }
  }

  private finish(fd: number, path: string, attributes: StagedRights, mtimeNs: bigint): Stat {
    const { mode, owner, acl } = attributes;
    const bits = modeAfter(mode, acl, this.setAll(fd, path, earlyWritesOf(attributes)));
    call("futimens", fd, timesOf(mtimeNs));
    const found = statOfSync(fd);
    const isGiven = owner && (found.owner.uid !== owner.uid || found.owner.gid !== owner.gid);
    if (found.mode !== bits) fs.fchmodSync(fd, bits);
    if (isGiven) this.give(fd, "", owner);
    if (!attributes.specialBits && lateWritesOf(attributes).length === 0)
      return found.mode !== bits || isGiven ? statOfSync(fd) : found;
    // Special bits and capabilities come last, because chown(2) clears them.
    const allowed = allowedForOwner(attributes, fs.fstatSync(fd));
    this.setAll(fd, path, lateWritesOf(allowed));
    if (allowed.specialBits || statOfSync(fd).mode !== bits) fs.fchmodSync(fd, bits | (allowed.specialBits ?? 0));
    return statOfSync(fd);
  }

  /** Sets extended attributes, and returns the names of those that the file system has refused. */
  private setAll(holder: XattrHolder, path: string, writes: readonly XattrWrite[]): string[] {
    return writes.flatMap(([name, value]) => (this.set(holder, path, name, value) ? [] : name));
  }

  private set(holder: XattrHolder, path: string, name: string, value: Uint8Array): boolean {
    try {
      setXattrSync(holder, name, value);
      return true;
    } catch (error) {
      const code = codeOf(error) ?? "";
      if (!OF_ATTRIBUTE.includes(code)) throw error;
      // A security module may forbid setting even the label that the file already has. Nothing is lost in that case.
      if (hasSystemXattr(tryXattrsOfSync(holder)?.extended.systemXattrs ?? NO_XATTRS, name, value)) return true;
      this.filled.problems.push({ path, lacks: "attribute", why: `the file system answers ${code} for ${name}` });
      return false;
    }
  }

  /** Sets owner and group as far as permitted. Returns whether the group was set. */
  private give(at: number, name: string, { uid, gid }: FileOwner): boolean {
    const flags = name === "" ? AT_EMPTY_PATH : AT_SYMLINK_NOFOLLOW;
    const gives = (user: number): boolean =>
      unlessCode(NOT_GIVEN, () => call("fchownat", at, name, user, gid, flags)) !== undefined;
    if (gives(uid)) return true;
    this.filled.unowned += 1;
    return gives(SAME_OWNER);
  }
}

/**
 * If `wanted` gives the group more rights than other users, this sets the file's group first. Returns the attributes to
 * apply: `wanted`, or a copy without those extra rights if the group could not be set.
 */
function setGroup<Of extends Pick<Attributes, "mode" | "acl" | "owner">>(fd: number, wanted: Of): Of {
  if (!wanted.owner || !favoursGroup(wanted)) return wanted;
  const { gid } = wanted.owner;
  if (fs.fstatSync(fd).gid === gid) return wanted;
  unlessCode(NOT_GIVEN, () => fs.fchownSync(fd, -1, gid));
  return fs.fstatSync(fd).gid === gid ? wanted : withoutGroup(wanted);
}

/**
 * The mode to create a file with. No other user can enter the directories yet, so the final mode is safe. A file with
 * extended attributes starts at 0600, because setting them needs write permission.
 */
const firstModeOf = (attributes: StagedRights | undefined): number =>
  attributes && hasOnlyModeAndOwner(attributes) && !attributes.isGroupBound ? attributes.mode : 0o600;

function linked(at: number, name: string, [, , offset, sizeBytes]: StageStep, bytes: Uint8Array): PackedMade {
  const stat = statIn(at, name);
  if (stat?.type !== "file") throw new Error("it is no plain file");
  const readAll = (fd: number) => bytes.fill(0, offset, offset + sizeBytes).set(readScratchSync(fd, sizeBytes), offset);
  if (offset >= 0) withOpen(call("openat", at, name, OPEN_PLAIN, 0), readAll);
  return [packStat(stat), undefined];
}

/**
 * Copies by reflink where possible. Only `sizeBytes` are kept, since another program may be appending to the source.
 */
function copy(from: number, to: number, sizeBytes: number): void {
  if (sizeBytes > CLONED_BYTES_MIN && tryCall("ioctl", to, FICLONE, from) === 0) fs.ftruncateSync(to, sizeBytes);
  else writeContentSync(to, readScratchSync(from, sizeBytes));
}

const removeAcl = (fd: number, name: string): unknown => unlessCode(NO_ATTRIBUTE, () => call("fremovexattr", fd, name));

const closeDurably = (fd: number): void => durably(fs.closeSync, fd);

/**
 * Runs `use`, then closes `fd`. An error of the close is thrown, because a network file system may report a failed
 * write only then.
 */
function withOpen<T>(fd: number, use: (fd: number) => T, close: (fd: number) => void = fs.closeSync): T {
  let result: T;
  try {
    result = use(fd);
  } catch (error) {
    releaseSync(fd);
    throw error;
  }
  close(fd);
  return result;
}

function write(fd: number, parts: readonly Uint8Array[], offset: number): void {
  let position = offset;
  for (const bytes of parts) {
    writeContentSync(fd, bytes, position);
    position += bytes.length;
  }
}
