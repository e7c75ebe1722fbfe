import { createHash } from "node:crypto";
import type {
  Attributes,
  FencedWrite,
  Handle,
  Inspected,
  Name,
  Stat,
  WriteOutcome,
} from "../../services/volume/volume.js";
import { type FakeDisk, failure } from "./fake-disk.js";
import type { FakeVolume } from "./fake-volume.js";
import { FileInode, type Inode, LinkInode } from "./inode.js";

export const statOf = (disk: FakeDisk, inode: Inode): Stat => ({
  type: inode.type,
  inode: inode.number,
  device: disk.device,
  sizeBytes: inode instanceof FileInode ? inode.content.length : inode instanceof LinkInode ? inode.target.length : 0,
  mode: inode.rights.mode,
  owner: { uid: inode.rights.uid, gid: inode.rights.gid },
  links: inode.links,
  mtimeNs: inode.mtimeNs,
  ctimeNs: inode.ctimeNs,
});

/** An open file of the fake disk, which on a local volume stays usable when its names are gone. */
export class FakeHandle implements Handle {
  private syncing: Promise<void> | undefined;

  constructor(
    private readonly volume: FakeVolume,
    private readonly inode: FileInode,
    private readonly isWritable: boolean,
    private readonly name: string,
    /** Whether a live file was opened for writing. */
    private readonly appends = false,
  ) {
    inode.appenders += Number(appends);
    inode.awaitsAppend ||= appends;
  }

  private get disk(): FakeDisk {
    return this.volume.disk;
  }

  private writing(change: () => void): Promise<void> {
    return this.volume.step("write", this.name, () => this.change(change));
  }

  private change(change: () => void): void {
    if (!this.isWritable) throw failure("EBADF", "write");
    change();
    if (this.appends) this.disk.onLiveWritten({ path: this.name, content: this.inode.content.toString() });
    this.inode.mtimeNs = this.disk.nowNs();
    this.inode.ctimeNs = this.inode.mtimeNs;
  }

  private put(bytes: Uint8Array, position: number): void {
    // Space that the file already has can be written on a full disk.
    if (this.disk.isFull && position + bytes.length > this.inode.content.length)
      throw failure("ENOSPC", "no space left");
    if (bytes.length > 0) this.inode.write(bytes, position);
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return this.appends ? this.writeInHalves(bytes, position) : this.writing(() => this.put(bytes, position));
  }

  /** Readers and faults can come between the pages of one write. */
  private async writeInHalves(bytes: Uint8Array, position: number): Promise<void> {
    const half = bytes.length >> 1;
    await this.writing(() => {
      this.announce(bytes, position);
      this.put(bytes.subarray(0, half), position);
    });
    await this.writing(() => this.put(bytes.subarray(half), position + half));
  }

  append(bytes: Uint8Array, untilMs: number): Promise<number | "fenced"> {
    return this.volume.step("write", this.name, () => {
      if (performance.now() >= untilMs) return "fenced";
      this.change(() => {
        this.announce(bytes, this.inode.content.length);
        this.put(bytes, this.inode.content.length);
      });
      return bytes.length;
    });
  }

  /** A fence can come between the pages of one write, too. */
  async writeFrom({ source, from, to, position, live }: FencedWrite): Promise<WriteOutcome> {
    if ((await this.volume.stat(live))?.inode !== this.inode.number) return "changed";
    const payload = (source as FakeHandle).inode;
    let done = 0;
    for (const end of [(from + to + 1) >> 1, to])
      await this.writing(() => {
        if (payload.content.length < to) return;
        const at = position === undefined ? this.inode.content.length : position + done;
        if (done === 0) this.announce(payload.content.subarray(from, to), at);
        this.put(payload.content.subarray(from + done, end), at);
        done = end - from;
      });
    return done || "fenced";
  }

  async awaitWrites(): Promise<void> {}

  private announce(bytes: Uint8Array, position: number): void {
    const text = Buffer.from(bytes).toString();
    if (this.inode.links > 0)
      this.disk.onLiveWrite({ path: this.name, before: this.inode.content.toString(), position, text });
  }

  writeAll(buffers: Uint8Array[], position: number): Promise<void> {
    return this.writing(() => this.put(Buffer.concat(buffers), position));
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.volume.onOpen("read", this.name, this.inode, () =>
      position < this.inode.content.length ? this.inode.content.copy(into, 0, position) : 0,
    );
  }

  async setAttributes({ mode, mtimeNs, owner, xattrs = {} }: Attributes): Promise<void> {
    await this.volume.step("setAttributes", this.name, () => {
      const { uid, gid } = owner ?? this.inode.rights;
      this.inode.rights = { mode: mode & 0o777, uid, gid, xattrs: { ...this.inode.rights.xattrs, ...xattrs } };
      this.inode.mtimeNs = (mtimeNs / 1000n) * 1000n;
      this.inode.ctimeNs = this.disk.nowNs();
    });
  }

  setMode(mode: number): Promise<void> {
    return this.volume.step("chmod", this.name, () => {
      this.inode.rights = { ...this.inode.rights, mode };
      this.inode.ctimeNs = this.disk.nowNs();
    });
  }

  setTime(mtimeNs: bigint): Promise<void> {
    return this.volume.step("setAttributes", this.name, () => {
      this.inode.mtimeNs = mtimeNs;
      this.inode.ctimeNs = this.disk.nowNs();
    });
  }

  async fill(bytes: Uint8Array, attributes: Attributes): Promise<Inspected> {
    await this.write(bytes, 0);
    await this.setAttributes(attributes);
    return await this.inspect(bytes.length);
  }

  async copyFrom(source: Name): Promise<void> {
    const from = await this.volume.plainFile(source);
    await this.writing(() => {
      this.inode.resize(0);
      this.put(from.content, 0);
      this.inode.rights = { ...this.inode.rights, mode: 0o600 };
    });
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.writing(() => this.inode.resize(sizeBytes));
  }

  stat(): Promise<Stat> {
    return this.volume.onOpen("fstat", this.name, this.inode, () => statOf(this.disk, this.inode));
  }

  async inspect(sizeBytes: number): Promise<Inspected> {
    const bytes = Buffer.alloc(sizeBytes);
    const bytesRead = await this.read(bytes, 0);
    const sha256 = createHash("sha256").update(bytes.subarray(0, bytesRead)).digest();
    return { stat: await this.stat(), sha256 };
  }

  /** Starts the write-back. Only an ordered file system guarantees that the content then precedes a later rename. */
  beginSync(): void {
    this.syncing = this.sync();
    this.syncing.catch(() => undefined);
  }

  writeBack(): Promise<void> {
    if (this.syncing) return this.syncing;
    return this.volume.flush(
      this.name,
      () => this.disk.flavour === "ordered" && this.inode.writeBack(),
      () => this.inode.failSync(),
    );
  }

  sync(): Promise<void> {
    return this.volume.flush(
      this.name,
      () => this.inode.sync(),
      () => this.inode.failSync(),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.inode.appenders -= Number(this.appends);
  }
}
