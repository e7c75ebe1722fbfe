import { crc32c } from "@node-rs/crc32";
import { VolumeUnavailableError } from "../../errors/index.js";
import { spend } from "../../model/spent-buffers.js";
import { readHandle } from "../../storage/objects/store.js";
import { inHistory } from "../../volume/store/history-root.js";
import type { Handle, Name } from "../../volume/volume.js";
import type { CaptureDependencies } from "./dependencies.js";
import { assertSpace } from "./space.js";

/** The spool spills to its temporary file when this much is buffered. */
const HELD_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Holds the literal bytes of a delta (those not found in its base) until they are written to a pack. They cannot be
 * read from the live file again at that time, because the file may have changed.
 */
export class DeltaSpool implements AsyncDisposable {
  sizeBytes = 0;
  private held: Uint8Array[] = [];
  private file: { readonly name: Name; readonly handle: Handle } | undefined;
  private writtenBytes = 0;
  private writtenCrc = 0;

  constructor(
    private readonly dependencies: Pick<CaptureDependencies, "volume" | "incarnation">,
    private readonly path: string,
  ) {}

  /** Appends a copy of `bytes`. Throws VOLUME_FULL if there is no space for the temporary file. */
  async add(bytes: Uint8Array): Promise<void> {
    const { volume, incarnation } = this.dependencies;
    this.held.push(Buffer.from(bytes));
    this.sizeBytes += bytes.length;
    if (this.sizeBytes - this.writtenBytes < HELD_BYTES_MAX) return;
    const all = Buffer.concat(this.held.splice(0));
    await assertSpace(volume, all.length, this.path);
    if (!this.file) {
      // The temporary file is named after this incarnation, in `fenced/`. So if the replica dies, its recovery finds
      // and removes the file.
      const name = volume.control(inHistory(volume, `fenced/${incarnation.nextOperation()}.capture`));
      this.file = { name, handle: await volume.create(name) };
    }
    await this.file.handle.write(all, this.writtenBytes);
    this.writtenBytes += all.length;
    this.writtenCrc = crc32c(all, this.writtenCrc);
    // The capture reads into one buffer. These two copies of its bytes are made here.
    spend(2 * all.length);
  }

  async *read(): AsyncGenerator<Uint8Array> {
    let crc = 0;
    for await (const bytes of this.file ? readHandle(this.file.handle, 0, this.writtenBytes) : []) {
      crc = crc32c(bytes, crc);
      yield bytes;
    }
    if (crc !== this.writtenCrc) {
      const what = `The new bytes of ${this.path} do not read back from the volume, so they were not captured.`;
      throw new VolumeUnavailableError(undefined, what, {}, "check the disk, then capture again");
    }
    yield* this.held;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { file } = this;
    [this.file, this.held] = [undefined, []];
    if (!file) return;
    // Errors are ignored: a leftover file is removed after this replica has ended.
    await Promise.allSettled([file.handle[Symbol.asyncDispose]()]);
    await this.dependencies.volume.unlink(file.name).catch(() => undefined);
  }
}
