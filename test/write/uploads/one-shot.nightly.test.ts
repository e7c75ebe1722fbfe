import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile, utimes } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { AdminService, type ListAuditEventsResponse } from "#gen/admin_service_pb.js";
import { ErrorReason } from "#gen/errors_pb.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { ask } from "../../support/raw.js";
import { tempVolume } from "../../support/volume.js";
import { startWorld, worldOn } from "../../support/world.js";
import { type Header, keptFiles, received, UploadStream } from "../../system/upload-stream.js";

const MIB = 2 ** 20;
const BYTES = randomBytes(2 * MIB);

test("uploads from a source that can be read only once", { timeout: 60_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  // The memory for calls is enough for two uploads.
  const env = {
    SAFEFILE_RECEIVE_WINDOW_BYTES: `${16 * MIB}`,
    SAFEFILE_UPLOADS_KEPT_MAX: "2",
    SAFEFILE_UPLOAD_CLEAN_MS: "50",
  };
  const { replica, volume } = await worldOn(cleanup, await tempVolume(cleanup), {
    env,
    main: "test/memory/small-replica.js",
  });
  const stream = (uploadId: string, more: Header = {}, address = replica.address) =>
    new UploadStream(cleanup, address, {
      path: uploadId,
      uploadId,
      replayBytes: BigInt(4 * MIB),
      sizeBytes: BigInt(BYTES.length),
      ...more,
    } as Header);
  const durableBytes = async (uploadId: string) => {
    const probe = stream(uploadId);
    probe.sendChunk({ offset: BigInt(Number.MAX_SAFE_INTEGER) });
    const { info, message } = await probe.end();
    return Number(info?.metadata.upload_durable_offset ?? assert.fail(message));
  };
  const filesAre = (count: number) => until(async () => (await keptFiles(volume)).length === count || undefined);

  await t.test("a probe tells what is flushed, also at the limits, and disturbs no stream", async () => {
    assert.equal(await durableBytes("a"), 0);
    const [a, b] = [stream("a"), stream("b")];
    for (const each of [a, b]) await each.send(BYTES.subarray(0, 1.5 * MIB));
    await until(async () => (await keptFiles(volume)).filter((kept) => kept.sizeBytes > MIB)[1]);
    for (const id of "ab") assert.equal(await until(async () => (await durableBytes(id)) || undefined), MIB);
    await a.send(BYTES.subarray(1.5 * MIB), 1.5 * MIB);
    assert.equal((await a.end()).code, "OK");
    await b.cut();
    assert.equal((await (await stream("b").send(BYTES.subarray(MIB), MIB)).end()).code, "OK");
    for (const id of "ab") assert(BYTES.equals(await readFile(path.join(volume, id))));
  });

  await t.test("probes pass the limit of a caller's streams, and are no failures", async () => {
    const env = { SAFEFILE_CALLER_STREAMS_MAX: "1", SAFEFILE_AUDIT: "on" };
    const limited = await startWorld(cleanup, env);
    const open = () =>
      new UploadStream(cleanup, limited.replica.address, { path: "a", uploadId: "a", replayBytes: 1n });
    const upload = await open().send(BYTES);
    await received(limited.volume, BYTES.length);
    const [probe, second] = [{ offset: BigInt(Number.MAX_SAFE_INTEGER) }, { data: Buffer.from("x") }].map(
      (chunk) => () => {
        const each = open();
        each.sendChunk(chunk);
        return each.end();
      },
    );
    assert(Number((await probe!()).info?.metadata.upload_durable_offset) >= MIB);
    assert.equal((await second!()).info?.metadata.setting, "callerStreamsMax");
    assert.equal((await upload.end()).code, "OK");
    const trail = await until(async () => {
      const { messages, code, message } = await limited.raw.send(ask(AdminService.method.listAuditEvents, {}));
      assert.equal(code, "OK", message);
      const reasons = (messages[0] as ListAuditEventsResponse).events.map(({ reason }) => reason);
      return reasons.includes(ErrorReason.LIMIT_EXCEEDED) ? reasons : undefined;
    });
    assert(!trail.includes(ErrorReason.ARGUMENT_INVALID));
  });

  await t.test("a broken connection keeps the bytes", async () => {
    const proxy = createServer().listen(0, "127.0.0.1").unref();
    await once(proxy, "listening");
    const broken = stream("c", {}, `127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    const [near] = (await once(proxy, "connection")) as [Socket];
    proxy.close();
    const far = connect(Number(replica.address.split(":")[1]), "127.0.0.1");
    near.pipe(far).pipe(near);
    await broken.send(BYTES.subarray(0, MIB / 2));
    await received(volume, MIB / 2);
    for (const socket of [near, far]) socket.resetAndDestroy();
    // The replica flushes these bytes when it sees the break.
    await until(async () => (await durableBytes("c")) > 0 || (await keptFiles(volume)).length === 0 || undefined);
    assert.equal((await (await stream("c").send(BYTES.subarray(MIB / 2), MIB / 2)).end()).code, "OK");
  });

  await t.test("a refused one leaves nothing", async () => {
    const refused = await stream("a", { options: { precondition: { ifRevision: 7n } } }).send(BYTES);
    assert.equal((await refused.end()).info?.reason, "PRECONDITION_FAILED");
    await filesAre(0);
    assert.deepEqual((await stream("a", { replayBytes: -1n }).end()).fields, ["header.replay_bytes"]);
  });

  await t.test("abandoned ones do not pile up, shut out no other upload, and go after minutes", async () => {
    for (let at = 1; at <= 6; at++) {
      const left = stream(`left-${at}`, at > 4 ? { replayBytes: 0n } : {});
      await left.send(BYTES.subarray(0, at * 100_000));
      await received(volume, at * 100_000);
      await left.cut();
    }
    await filesAre(3);
    const [oneShot] = (await keptFiles(volume)).filter(({ sizeBytes }) => sizeBytes === 400_000);
    const old = new Date(Date.now() - 600_000);
    await until(async () => {
      const kept = await keptFiles(volume);
      await Promise.allSettled(kept.flatMap(({ file, state }) => [utimes(file, old, old), utimes(state, old, old)]));
      return kept.every(({ file }) => file !== oneShot!.file) || undefined;
    });
    assert.equal((await keptFiles(volume)).length, 2);
  });
});
