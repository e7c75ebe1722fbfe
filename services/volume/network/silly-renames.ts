/**
 * The NFS client of Linux replaces a file that is in use on its mount by two renames: first the file goes to
 * `.nfs<inode><count>` (a "silly rename"), then the new one takes its name (nfs_rename in fs/nfs/dir.c). Between them,
 * other hosts find no file. The second rename fails if another writer has removed its source to cancel the operation.
 * The path is then left without a file, which breaks atomic replacement (I2). The client deletes the hidden file as soon
 * as it is no longer in use. Any call that names a file uses it, unless the call locks the file's directory first.
 */
import { dirname } from "node:path";
import { Emitter } from "../../model/async/emitter.js";
import type { FilePath } from "../../model/paths/path.js";
import { type Handle, type LiveName, type Name, succeeded, unless, type Volume } from "../volume.js";
import { NameGates } from "./name-gates.js";
import { isLive } from "./stale-names.js";

/** The type of NFS in statfs(2). */
export const NFS = 0x6969;

const keyOf = (name: Name): string => (isLive(name) ? name.path : name.at);

/** Wraps a volume so that this process never has a file in use while it renames another file over it. */
export function withoutSillyRenames<Real extends Volume>(real: Real): Real {
  const gates = new NameGates();
  const use = <T>(name: Name, call: () => Promise<T>): Promise<T> => gates.use(keyOf(name), call);
  const open = (name: Name, call: () => Promise<Handle>): Promise<Handle> =>
    use(name, async () => revocable(gates, keyOf(name), await call()));
  const dropped = new Emitter<[path: FilePath], Promise<void>>();
  const replace = async (source: Name, target: LiveName): Promise<void> => {
    let isDropped = false;
    const onDropped = () => (isDropped = true);
    try {
      await gates.change(target.path, () => replaceOrPutBack(real, source, target, onDropped));
    } finally {
      // Outside the gate, which the listeners need.
      if (isDropped) await Promise.all(dropped.emit(target.path));
    }
  };
  const guarded: Partial<Volume> = {
    hasSillyRenames: true,
    dropped,
    find: (path) => gates.use(path, () => real.find(path)),
    refresh: (path) => gates.use(path, () => real.refresh(path)),
    peek: (path) => gates.use(path, () => real.peek(path)),
    examine: (path, sizeBytes) => gates.use(path, () => real.examine(path, sizeBytes)),
    dryRun: (path, ...how) => gates.use(path, () => real.dryRun(path, ...how)),
    stat: (name, isSibling) => use(name, () => real.stat(name, isSibling)),
    statOpen: (live, file) => use(live, async () => await real.statOpen?.(live, file)),
    isBare: (name) => use(name, async () => (await real.isBare?.(name)) === true),
    extended: (name) => use(name, () => real.extended(name)),
    writersOf: (name) => use(name, () => real.writersOf(name)),
    readLink: (name) => use(name, () => real.readLink(name)),
    copyDurably: (source, ...to) => use(source, () => real.copyDurably(source, ...to)),
    openRead: (name) => open(name, () => real.openRead(name)),
    openFollowed: (name) => open(name, () => real.openFollowed(name)),
    link: (source, target) => use(isLive(target) ? target : source, () => real.link(source, target)),
    rename: (source, target) =>
      isLive(target) ? replace(source, target) : gates.change(target.at, () => real.rename(source, target)),
  };
  return Object.assign(Object.create(real) as Real, guarded);
}

/** A file that is closed when its path is replaced. Reads then fail with ESTALE, as when another host replaces it. */
function revocable(gates: NameGates, path: string, real: Handle): Handle {
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closing ??= Promise.resolve(real[Symbol.asyncDispose]()).then(forget);
    return closing;
  };
  const forget = gates.hold(path, close);
  const use = <T>(call: () => Promise<T>): Promise<T> =>
    gates.use(path, async () => {
      if (closing) throw Object.assign(new Error("ESTALE: the file was replaced"), { code: "ESTALE" });
      return await call();
    });
  const guarded: Partial<Handle> = {
    read: (into, position) => use(() => real.read(into, position)),
    stat: () => use(() => real.stat()),
    inspect: (sizeBytes) => use(() => real.inspect(sizeBytes)),
    [Symbol.asyncDispose]: close,
  };
  return Object.assign(Object.create(real) as Handle, guarded);
}

/** Replaces a live file that another local program may have open. After a failure, it undoes the silly rename. */
async function replaceOrPutBack(volume: Volume, source: Name, target: LiveName, onDropped: () => void): Promise<void> {
  // Note the target's inode number, which `putBack` needs to find the `.nfs<inode>…` name. The NFS client builds that
  // name from its cached inode number. `peek` normally returns the same cached number.
  const known = await volume.peek(target.path).catch(() => undefined);
  try {
    await volume.rename(source, target);
  } catch (error) {
    if (known?.type === "file" && !(await putBack(volume, known.inode, target))) onDropped();
    throw error;
  }
}

/** Returns whether the path has a file. */
async function putBack(volume: Volume, inode: bigint, target: LiveName): Promise<boolean> {
  if (await volume.stat(target)) return true;
  const directory = dirname(target.at);
  const prefix = `.nfs${inode.toString(16).padStart(16, "0")}`;
  // With "/." this is a name below the open directory, which is reopened if it is stale (held-name.ts).
  const silly = (await volume.list({ at: `${directory}/.` }))?.find((name) => name.startsWith(prefix));
  if (!silly) return false;
  return await succeeded(unless(["EEXIST"], volume.link({ at: `${directory}/${silly}` }, target)), [
    "ENOENT",
    "ESTALE",
  ]);
}
