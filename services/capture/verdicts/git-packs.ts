import { LRUCache } from "lru-cache";
import type { Archive } from "../../history/store/archive.js";
import { forEachInSlices } from "../../model/async/event-loop.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import type { FilePath } from "../../model/paths/path.js";
import { type ReadRange, sampleLive } from "../../volume/scan/sample.js";
import { ignoreNotPlain, type Stat, unless } from "../../volume/volume.js";
import { liveFileAt } from "./crossing-moves.js";
import type { Original } from "./move-candidates.js";
import { ContentProbe, type ProbeDependencies } from "./probe.js";

/** What `git gc` removes or shortens. The text before a match is the repository. */
const OBJECT = /(?<=^|\/)objects\/([\da-f]{2})\/([\da-f]{38}|[\da-f]{62})$/;
const PACK = /(?<=^|\/)objects\/pack\/\w+-([\da-f]{40}|[\da-f]{64})\.\w+$/;
/** A ref may have any name below `refs/`. This matches each reading of a path, which may have that word several times. */
const REF = /(?<=^|\/)(?=(logs\/)?(refs\/.+)$)/g;

/**
 * A pack index of version 2 (gitformat-pack) has a header of 8 bytes, a fan-out table, and then the sorted object ids.
 * Entry n of that table counts the ids whose first byte is at most n.
 */
const FANOUT_AT = 8;
const IDS_AT = FANOUT_AT + 4 * 256;
/** So many objects stand for a deleted pack. */
const IDS_SAMPLED = 4;
/** The limits for one repository. `git gc --auto` merges packs from 50 on. What lies beyond a limit counts as lost. */
const PACKS_MAX = 64;
const IDS_BYTES_MAX = 1024 * 1024;
const REFS_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Proves that `git gc` has packed a file that is missing from a repository: a live pack lists its objects, or a later
 * `packed-refs` lists its name. That the repository merely has a later pack proves nothing, since a push makes one too.
 */
export class GitPacks {
  // Files are classified in the order of their paths, so a few entries suffice.
  private readonly ids = new LRUCache<string, Promise<Buffer>>({ max: 8 });
  private readonly refs = new LRUCache<string, Promise<Fingerprints>>({ max: 4 });

  constructor(private readonly dependencies: ProbeDependencies & { readonly archive: Archive }) {}

  /** Whether packing explains that `head` has become `live`, or is gone. */
  async explains({ path, sizeBytes, mtimeNs }: Original, live: Stat | undefined): Promise<boolean> {
    const object = OBJECT.exec(path);
    if (object) return !live && this.has(path.slice(0, object.index), Buffer.from(`${object[1]}${object[2]}`, "hex"));
    const pack = PACK.exec(path);
    if (pack) return !live && this.hasObjectsOf(path.slice(0, pack.index), path, pack[1]!.length / 2);
    for (const ref of path.matchAll(REF)) {
      // The file of a packed ref is deleted, and its reflog is only shortened.
      if (!(ref[1] ? live && live.sizeBytes < sizeBytes : !live)) continue;
      const packed = `${path.slice(0, ref.index)}packed-refs` as FilePath;
      const refs = await cached(this.refs, packed, () => this.readRefs(packed));
      if ((refs.get(fingerprintOf(ref[2]!)) ?? -Infinity) >= Number(mtimeNs)) return true;
    }
    return false;
  }

  private async has(repository: string, id: Buffer): Promise<boolean> {
    const key = `${id[0]} ${id.length} ${repository}`;
    return (await cached(this.ids, key, () => this.readIds(`${repository}objects/pack` as FilePath, id))).includes(id);
  }

  /** Whether the repository still has the first objects of a pack, according to the stored index of that pack. */
  private async hasObjectsOf(repository: string, pack: string, idBytes: number): Promise<boolean> {
    const head = await this.dependencies.archive.headOf(pack.replace(/\w+$/, "idx") as FilePath);
    const index = head?.type === "file" && (await new ContentProbe(this.dependencies, head).stored(0));
    if (!index || !isIndex(index)) return false;
    for (let at = 0; at < Math.min(IDS_SAMPLED, countUpTo(index, 255)); at++) {
      const id = index.subarray(IDS_AT + at * idBytes, IDS_AT + (at + 1) * idBytes);
      if (id.length < idBytes || !(await this.has(repository, id))) return false;
    }
    return true;
  }

  /** The ids in all live packs that have the same first byte as `id`. */
  private async readIds(directory: FilePath, id: Buffer): Promise<Buffer> {
    const { volume } = this.dependencies;
    const entries = await unless(["ENOENT", "ENOTDIR", "EACCES"], volume.listLive(directory)).catch(ignoreNotPlain);
    const packs = (entries ?? []).map(({ name }) => `${directory}/${name}` as FilePath);
    let ids = Buffer.alloc(0);
    const add = async (read: ReadRange): Promise<void> => {
      const index = await read(0, IDS_AT);
      if (!isIndex(index)) return;
      const first = countUpTo(index, id[0]! - 1);
      const sizeBytes = Math.min((countUpTo(index, id[0]!) - first) * id.length, IDS_BYTES_MAX - ids.length);
      if (sizeBytes > 0) ids = Buffer.concat([ids, await read(IDS_AT + first * id.length, sizeBytes)]);
    };
    for (const pack of packs.filter((each) => PACK.test(each) && each.endsWith(".pack")).slice(0, PACKS_MAX))
      if ((await liveFileAt(volume, pack))?.sizeBytes)
        await sampleLive(volume, pack.replace(/pack$/, "idx") as FilePath, add);
    return ids;
  }

  /** Maps each name in a `packed-refs` to the mtime of that file. */
  private async readRefs(path: FilePath): Promise<Fingerprints> {
    const { volume } = this.dependencies;
    const refs = new Fingerprints();
    const stat = await liveFileAt(volume, path);
    const bytes = stat && (await sampleLive(volume, path, (read) => read(0, Math.min(stat.sizeBytes, REFS_BYTES_MAX))));
    if (bytes)
      await forEachInSlices(bytes.toString().matchAll(/^[\da-f]+ (.+)\n/gm), ([, name]) =>
        refs.set(fingerprintOf(name!), Number(stat.mtimeNs)),
      );
    return refs;
  }
}

const isIndex = (bytes: Buffer): boolean => bytes.length >= IDS_AT && bytes.readUInt32BE(4) === 2;
const countUpTo = (index: Buffer, byte: number): number => (byte < 0 ? 0 : index.readUInt32BE(FANOUT_AT + 4 * byte));

function cached<Value>(cache: LRUCache<string, Promise<Value>>, key: string, load: () => Promise<Value>) {
  const value = cache.get(key) ?? load();
  cache.set(key, value);
  return value;
}
