import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { FrameType } from "../../../services/storage/journal/frame.js";
import { segmentName } from "../../../services/storage/journal/position.js";
import { JournalReader } from "../../../services/storage/journal/reader.js";
import { JournalWriter } from "../../../services/storage/journal/writer.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { DurabilityError, type Handle } from "../../../services/volume/volume.js";
import { Cleanup } from "../../support/cleanup.js";
import { ioError, type Tamper, tampered } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";
import { newIncarnation } from "./begun.js";

const LIMITS = { segmentBytesMax: 64 * 1024, growBytes: 16 * 1024, reserveBytes: 1024, recordBytesMax: 32 * 1024 };

/** A journal on a volume whose calls can be changed, with the errors for which its replica would exit. */
async function open(t: TestContext, tamper: Tamper = {}, limits = LIMITS) {
  const cleanup = Cleanup.of(t);
  const real = cleanup.closing(await PosixVolume.open(await tempVolume(cleanup), "local", assert.fail));
  await openFormat(real);
  const incarnation = await newIncarnation(real);
  const left: unknown[] = [];
  const writer = await JournalWriter.open(tampered(real, tamper), incarnation, limits, (error) => left.push(error));
  cleanup.defer(() => writer.close());
  const texts = async (): Promise<string[]> => {
    const found: string[] = [];
    for await (const frames of new JournalReader(real, incarnation, LIMITS.recordBytesMax, "strict").readOn())
      for (const { type, payload } of frames) if (type !== FrameType.end) found.push(Buffer.from(payload).toString());
    return found;
  };
  const append = (text: string, space?: "reserve") =>
    writer.append(space ? FrameType.abort : FrameType.operation, Buffer.from(text), space);
  const sizeOf = async (segment: number) =>
    (await real.stat(real.control(segmentName(incarnation, segment))))?.sizeBytes;
  return { writer, left, texts, append, sizeOf };
}

test("a segment that follows a short one begins small, and then grows by the usual step", async (t) => {
  const { append, writer, sizeOf } = await open(t, {}, { ...LIMITS, growBytes: 2 ** 20, segmentBytesMax: 2 ** 24 });
  await append("first");
  writer.seal();
  await append("second");
  assert.equal(await sizeOf(2), 2 ** 17);
  for (let count = 0; count < 5; count++) await append("x".repeat(30_000));
  assert.equal(await sizeOf(2), 2 ** 17 + 2 ** 20);
});

test("a record that no reader would accept is refused, and the journal goes on", async (t) => {
  const { append, texts, left } = await open(t);
  await append("x".repeat(LIMITS.recordBytesMax)); // the largest one allowed
  await assert.rejects(append("x".repeat(LIMITS.recordBytesMax + 1)), RangeError);
  assert.equal((await append("after")).sequence, 2);
  assert.equal((await texts()).length, 2);
  assert.deepEqual(left, []);
});

test("the reported end is the place of the next record, over all segments", async (t) => {
  const { append, writer } = await open(t);
  assert.deepEqual(writer.end, { sequence: 0, segment: 1, offset: 0, bytes: 0 });
  const sizes = [10, 30_000, 30_000, 20_000];
  let bytes = 0;
  let before = writer.end;
  for (const [at, size] of sizes.entries()) {
    const { sequence, segment, offset, bytesBefore } = await append("x".repeat(size));
    assert.deepEqual([sequence, bytesBefore], [at + 1, bytes]);
    assert.equal(offset, segment === before.segment ? before.offset : 0);
    bytes += 41 + size;
    before = writer.end;
    assert.deepEqual(before, { sequence, segment, offset: offset + 41 + size, bytes });
  }
  assert.equal(before.segment, 2);
});

test("a segment is filled to its last byte, and no further", async (t) => {
  const { append } = await open(t);
  const record = LIMITS.segmentBytesMax / 4 - 41;
  const segments: number[] = [];
  for (let n = 0; n < 5; n++) segments.push((await append("x".repeat(record))).segment);
  assert.deepEqual(segments, [1, 1, 1, 1, 2]);
});

test("records that wait together go into one segment, in order", async (t) => {
  const { append, texts, writer } = await open(t);
  const places = await Promise.all(["one", "two", "three"].map((text) => append(text)));
  assert.deepEqual(
    places.map(({ offset, bytesBefore }) => [offset, bytesBefore]),
    [
      [0, 0],
      [44, 44],
      [88, 88],
    ],
  );
  assert.equal(writer.end.bytes, 88 + 46);
  assert.deepEqual(await texts(), ["one", "two", "three"]);
});

test("I10: a closed journal acknowledges nothing, and may be closed twice", async (t) => {
  const { append, writer, texts, left } = await open(t);
  await append("one");
  await writer.close();
  await assert.rejects(append("two"), DurabilityError);
  await writer.close();
  assert.deepEqual(await texts(), ["one"]);
  assert.deepEqual(left, []);
});

test("I10: records and aborts that wait during a failed flush are refused, too", async (t) => {
  const flushing = Promise.withResolvers<void>();
  const fail = Promise.withResolvers<void>();
  let writes = 0;
  const { append, left } = await open(t, {
    create: async (real, ...call): Promise<Handle> => {
      const handle = await real.create(...call);
      const writeAll = handle.writeAll.bind(handle);
      handle.writeAll = async (...bytes) => {
        writes += 1;
        flushing.resolve();
        await fail.promise;
        if (writes === 1) throw ioError("EIO");
        await writeAll(...bytes);
      };
      return handle;
    },
  });
  const first = append("one");
  await flushing.promise;
  const waiting = [append("two"), append("three", "reserve")];
  fail.resolve();
  for (const each of [first, ...waiting]) await assert.rejects(each, DurabilityError);
  await assert.rejects(append("four"), DurabilityError);
  assert.equal(writes, 1, "something was written after the failure");
  assert.equal(left.length, 1);
  assert.equal(((left[0] as Error).cause as NodeJS.ErrnoException).code, "EIO");
});

test("a lack of descriptors at the beginning of a segment fails one record, and the journal goes on", async (t) => {
  let isFailing = false;
  const { append, left, texts } = await open(t, {
    syncDirectory: (real, name) => (isFailing ? Promise.reject(ioError("EMFILE")) : real.syncDirectory(name)),
  });
  const text = "x".repeat(30_000);
  for (let n = 0; n < 2; n++) await append(text);
  isFailing = true;
  await assert.rejects(append(text), { code: "EMFILE" });
  isFailing = false;
  assert.deepEqual([(await append("short")).segment, (await append(text)).segment], [1, 2]);
  assert.deepEqual(await texts(), [text, text, "short", text]);
  assert.deepEqual(left, []);
});

test("an outage at the beginning of a segment ends no replica, and no record hides behind an empty segment", async (t) => {
  const failing = new Set<string>();
  const unless = (call: string, work: () => Promise<void>) =>
    failing.has(call) ? Promise.reject(ioError("EIO")) : work();
  const { append, left, texts } = await open(t, {
    syncDirectory: (real, name) => unless("open", () => real.syncDirectory(name)),
    unlink: (real, name) => unless("unlink", () => real.unlink(name)),
  });
  const text = "x".repeat(30_000);
  for (let n = 0; n < 2; n++) await append(text);
  failing.add("open").add("unlink");
  await assert.rejects(append(text), { code: "EIO" });
  failing.delete("open");
  await assert.rejects(append("refused"), { code: "EIO" });
  failing.clear();
  assert.deepEqual([(await append("short")).segment, (await append(text)).segment], [1, 2]);
  assert.deepEqual([await texts(), left], [[text, text, "short", text], []]);
});

test("I10: a segment whose name is not durable takes no record", async (t) => {
  let isFailing = false;
  const { append, left, texts } = await open(t, {
    syncDirectory: async (real, name) => {
      if (isFailing) throw new DurabilityError(ioError("EIO"));
      await real.syncDirectory(name);
    },
  });
  const text = "x".repeat(30_000);
  for (let n = 0; n < 2; n++) await append(text);
  isFailing = true;
  await assert.rejects(append(text), DurabilityError);
  isFailing = false;
  await assert.rejects(append("after"), DurabilityError);
  assert.equal((await texts()).length, 2);
  assert.equal(left.length, 1);
});

/** A copy-on-write file system, which writes nothing in place. It takes `takenBytes` more bytes before it is full. */
function copying(space: { isFull: boolean; takenBytes: number }): Tamper {
  return {
    create: async (real, ...call): Promise<Handle> => {
      const handle = await real.create(...call);
      const writeAll = handle.writeAll.bind(handle);
      handle.writeAll = async (buffers, position) => {
        if (!space.isFull) return writeAll(buffers, position);
        if (space.takenBytes > 0) await writeAll([Buffer.concat(buffers).subarray(0, space.takenBytes)], position);
        throw ioError("ENOSPC");
      };
      return handle;
    },
  };
}

for (const takenBytes of [0, 10, 44, 60])
  test(`I11: records for which a copy-on-write file system has no room are refused and removed (${takenBytes} bytes taken)`, async (t) => {
    const space = { isFull: false, takenBytes };
    const { append, texts, left, writer } = await open(t, copying(space));
    await append("one");
    space.isFull = true;
    const refused = await Promise.allSettled([append("two"), append("three"), append("four", "reserve")]);
    for (const each of refused) assert.equal((each as PromiseRejectedResult).reason.code, "ENOSPC");
    assert.deepEqual(await texts(), ["one"]);
    assert.deepEqual(left, []);
    space.isFull = false;
    assert.equal((await append("five")).sequence, 2);
    assert.deepEqual(await texts(), ["one", "five"]);
    assert.equal(writer.end.bytes, 44 + 45);
  });

test("I11: when there is no room for a new segment, aborts still have the reserve of the old one", async (t) => {
  let isFull = false;
  const { append, texts, left } = await open(t, {
    create: async (real, ...call): Promise<Handle> => {
      const handle = await real.create(...call);
      const write = handle.write.bind(handle);
      handle.write = async (bytes, position) => {
        if (isFull) throw ioError("ENOSPC");
        await write(bytes, position);
      };
      return handle;
    },
  });
  for (const text of ["a", "b"]) await append(text.repeat(30_000));
  isFull = true;
  for (let n = 0; n < 3; n++) await assert.rejects(append("c".repeat(30_000)), { code: "ENOSPC" });
  for (let n = 0; n < 10; n++) assert.equal((await append("abort", "reserve")).segment, 1);
  isFull = false;
  assert.equal((await append("d".repeat(30_000))).segment, 2);
  assert.equal((await texts()).length, 13);
  assert.deepEqual(left, []);
});
