import assert from "node:assert/strict";
import { type FileHandle, open } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { IncarnationId } from "../../services/model/operation.js";
import { FrameType } from "../../services/storage/journal/frame.js";
import { JournalCorruptError, JournalReader, type ReadMode } from "../../services/storage/journal/reader.js";
import { type Appended, JournalWriter } from "../../services/storage/journal/writer.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { newIncarnation } from "../storage/journal/begun.js";
import { Cleanup } from "../support/cleanup.js";
import { tampered } from "../support/core.js";
import { tempVolume } from "../support/volume.js";

const MIB = 1024 * 1024;
const LIMITS = { segmentBytesMax: 16 * MIB, growBytes: MIB, reserveBytes: 4096, recordBytesMax: 2 * MIB };
const HEADER = 41;
const PAGE = 4096;

class Journal {
  private constructor(
    readonly volume: PosixVolume,
    readonly incarnation: IncarnationId,
    readonly writer: JournalWriter,
    /** The first segment, for the tests to damage. */
    readonly file: FileHandle,
  ) {}

  static async begin(cleanup: Cleanup): Promise<Journal> {
    const root = await tempVolume(cleanup);
    const volume = cleanup.closing(await PosixVolume.open(root, "local", assert.fail));
    await openFormat(volume);
    const incarnation = await newIncarnation(volume);
    const writer = await JournalWriter.open(volume, incarnation, LIMITS, (error) => assert.fail(String(error)));
    cleanup.defer(() => writer.close());
    const file = cleanup.closing(await open(path.join(root, ".safefile/journal", incarnation, "00000001.log"), "r+"));
    return new Journal(volume, incarnation, writer, file);
  }

  /** Appends records of these sizes, headers included, that are flushed together. */
  group(...sizes: readonly number[]): Promise<Appended[]> {
    const payloads = sizes.map((size, at) => Buffer.alloc(size - HEADER, at + 1));
    return Promise.all(payloads.map((payload) => this.writer.append(FrameType.operation, payload)));
  }

  reader(reading: ReadMode): () => Promise<number> {
    const reader = new JournalReader(this.volume, this.incarnation, LIMITS.recordBytesMax, reading);
    return async () => {
      let frames = 0;
      for await (const each of reader.readOn()) frames += each.length;
      return frames;
    };
  }

  async bytes(from: number, length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    await this.file.read(bytes, 0, length, from);
    return bytes;
  }
}

test("I9: a last group of records that a power cut left without an earlier page is a torn tail", async (t) => {
  const journal = await Journal.begin(Cleanup.of(t));
  await journal.group(PAGE); // An acknowledged record.
  const group = await journal.group(PAGE, PAGE, PAGE); // No caller had an answer to these.
  for (const lost of [group.slice(0, 1), group.slice(0, 2), group.slice(1, 2)]) {
    const whole = await journal.bytes(PAGE, 3 * PAGE);
    for (const { offset } of lost) await journal.file.write(Buffer.alloc(PAGE), 0, PAGE, offset);
    const first = (lost[0] as Appended).sequence;
    assert.equal(await journal.reader("strict")(), first - 1);
    await journal.file.write(whole, 0, whole.length, PAGE);
  }
});

test("I9: zeros over acknowledged records are corruption, however many there are", async (t) => {
  const journal = await Journal.begin(Cleanup.of(t));
  const at: Appended[] = [];
  for (let n = 0; n < 90; n++) at.push(...(await journal.group(65_536)));
  for (const sizeBytes of [65_536, MIB + 65_536, 3 * MIB, 5 * MIB]) {
    const { offset } = at[2] as Appended;
    const whole = await journal.bytes(offset, sizeBytes);
    await journal.file.write(Buffer.alloc(sizeBytes), 0, sizeBytes, offset);
    await assert.rejects(journal.reader("strict")(), JournalCorruptError, `${sizeBytes} bytes`);
    await journal.file.write(whole, 0, sizeBytes, offset);
  }
  assert.equal(await journal.reader("strict")(), at.length);
});

test("a reader that follows a journal waits for half-written records, in whatever order their pages appear", async (t) => {
  const journal = await Journal.begin(Cleanup.of(t));
  await journal.group(700);
  const sizes = Array.from({ length: 40 }, (_, at) => 300 + 97 * at);
  const [first] = await journal.group(...sizes);
  await journal.group(900, 900); // Proves that the group before was complete.
  const start = (first as Appended).offset;
  const length = sizes.reduce((sum, size) => sum + size, 0) + 1800;
  const whole = await journal.bytes(start, length);
  const pages = Array.from({ length: Math.ceil(length / PAGE) }, (_, at) => at);
  const orders = [pages, pages.toReversed(), pages.toSorted((a, b) => ((a * 7) % 11) - ((b * 7) % 11))];
  for (const order of orders) {
    await journal.file.write(Buffer.alloc(length), 0, length, start);
    const read = journal.reader("following");
    let frames = await read();
    for (const page of order) {
      const bytes = whole.subarray(page * PAGE, (page + 1) * PAGE);
      await journal.file.write(bytes, 0, bytes.length, start + page * PAGE);
      frames += await read();
    }
    assert.equal(frames, 1 + sizes.length + 2);
  }
});

test("I9: a journal that grows while it is read strictly is not corrupt", async (t) => {
  const journal = await Journal.begin(Cleanup.of(t));
  await journal.group(700, 700);
  let rounds = 0;
  // Two more groups follow after each read of the tail. The second one proves that the first was complete.
  const { volume } = journal;
  const busy = tampered(volume, {
    openFollowed: async (real, name) => {
      const handle = await real.openFollowed(name);
      const read = handle.read.bind(handle);
      handle.read = async (into, position) => {
        const bytesRead = await read(into, position);
        if (++rounds > 6) return bytesRead;
        await journal.group(900);
        await journal.group(900);
        return bytesRead;
      };
      return handle;
    },
  });
  let frames = 0;
  const reader = new JournalReader(busy, journal.incarnation, LIMITS.recordBytesMax, "strict");
  for await (const each of reader.readOn()) frames += each.length;
  assert(rounds > 1);
  assert(frames >= 2, `${frames} frames`);
});
