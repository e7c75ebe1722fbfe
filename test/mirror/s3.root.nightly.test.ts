import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { CreateMultipartUploadCommand, ListMultipartUploadsCommand } from "@aws-sdk/client-s3";
import { parseMirrorUrl, type S3Location } from "../../services/config/mirror-url.js";
import { MirrorReader } from "../../services/mirror/reader.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { S3Store } from "../../services/mirror/stores/s3-store.js";
import { listOf } from "../history/packs/fixture.js";
import { stored } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { Fixture } from "./fixture.js";
import { type Fault, type S3Request, startProxy } from "./proxy.js";
import { BUCKET, type S3Server, startS3, whyNoS3 } from "./s3.js";
import { assertStore, bytesIn, chunksOf } from "./store-contract.js";

const MIB = 1024 * 1024;

/** Gives the first attempts of each request these faults, one after the other. */
function atFirst(faultsOf: (request: S3Request) => readonly Fault[]) {
  const attempts = new Map<string, number>();
  return (request: S3Request): Fault | undefined => {
    const name = `${request.method} ${request.key} ${request.query}`;
    attempts.set(name, (attempts.get(name) ?? 0) + 1);
    return faultsOf(request)[attempts.get(name)! - 1];
  };
}

describe("a mirror in SeaweedFS", { skip: whyNoS3() }, () => {
  const cleanup = Cleanup.of({ after });
  let s3: S3Server;
  before(async () => {
    s3 = await startS3(cleanup);
  });
  const behindProxy = async (prefix: string) => {
    const proxy = await startProxy(cleanup, s3.endpoint);
    const store = cleanup.closing(await openStore(s3.urlOf(prefix, proxy.url)));
    return { proxy, store };
  };
  const uploadsBelow = async (Prefix: string) =>
    (await s3.client.send(new ListMultipartUploadsCommand({ Bucket: BUCKET, Prefix }))).Uploads ?? [];

  test("it is a store, also with parts and an odd prefix, and leaves no upload behind", async () => {
    const { proxy, store } = await behindProxy("a b+c/é");
    await assertStore(store, 8 * MIB + 1);
    assert(proxy.requests.some(({ query }) => query.get("partNumber") === "2"));
    assert(proxy.requests.some(({ method, query }) => method === "DELETE" && query.has("uploadId")));
    for (const Key of ["a b+c/é/packs/left", "a b+c/é/foreign"])
      await s3.client.send(new CreateMultipartUploadCommand({ Bucket: BUCKET, Key }));
    await store.removeDrafts(Date.now() + 60_000);
    assert.equal((await uploadsBelow("a b+c/é/")).length, 1);
  });

  test("throttling, broken connections, lost answers and an error within a 200 are overcome", async () => {
    const { proxy, store } = await behindProxy("faults");
    const isEnd = ({ method, query }: S3Request) => method === "POST" && query.has("uploadId");
    proxy.onRequest = atFirst((request) =>
      isEnd(request)
        ? ["late", "lose"]
        : request.method === "GET"
          ? ["cut", "refuse", "cut"]
          : ["refuse", "drop", "delay"],
    );
    const bytes = randomBytes(8 * MIB + 100);
    await store.put("packs/large", chunksOf(bytes));
    assert((await bytesIn(store, "packs/large")).equals(bytes));
    assert(proxy.requests.some(({ range }) => range));
    const listed = (await listOf(store.list("packs"))).map(({ key, sizeBytes }) => [key, sizeBytes]);
    assert.deepEqual(listed, [["packs/large", bytes.length]]);
  });

  test("a listing has all pages", async () => {
    const proxy = await startProxy(cleanup, s3.endpoint);
    const store = cleanup.closing(new S3Store(parseMirrorUrl(s3.urlOf("pages", proxy.url)) as S3Location, 2));
    const keys = [1, 2, 3, 4, 5, 6].map((number) => `manifests/${number}`);
    for (const key of keys) await store.put(key, chunksOf(Buffer.from(key)));
    const listed = await listOf(store.list("manifests", undefined, keys[0]));
    assert.deepEqual(
      listed.map(({ key }) => key),
      keys.slice(1),
    );
    assert.equal(proxy.requests.filter(({ method }) => method === "GET").length, 3);
  });

  test("a wrong bucket or key, and a refused delete, are named", async (t) => {
    const { proxy, store } = await behindProxy("refusals");
    proxy.onRequest = () => "deny";
    await assert.rejects(store.remove("packs/a"), /cannot be cleaned: the server answers 403 AccessDenied/);
    const elsewhere = await openStore(`s3://no-such-bucket?endpoint=${s3.endpoint}`);
    await assert.rejects(listOf(elsewhere.list("packs")), /cannot be listed: the server answers 404 NoSuchBucket/);
    process.env.AWS_SECRET_ACCESS_KEY = "canary";
    t.after(() => Object.assign(process.env, s3.env));
    const stranger = await openStore(s3.urlOf("refusals"));
    await assert.rejects(listOf(stranger.list("packs")), /403 SignatureDoesNotMatch(?!.*canary)/);
    for (const each of [elsewhere, stranger]) each.close();
  });

  test("a replica is killed in the middle of a round, and another ships, repairs and prunes through faults", async (t) => {
    const fixture = await Fixture.start(t);
    const { proxy } = await behindProxy("replicas");
    const { root: volume, redis } = fixture.world;
    const config = { mirrorUrl: s3.urlOf("replicas", proxy.url), mirrorMs: 10_000, heartbeatMs: 200 };
    const start = () =>
      startReplica({ cleanup: fixture.world.cleanup, volume, redis: [redis.url], env: s3.env, config });
    const first = await start();
    await connect(cleanup, first).client.waitForMirror();
    const second = await start();
    const { client } = connect(cleanup, second);
    proxy.onRequest = async ({ method, key }) => {
      if (method !== "PUT" || !key.startsWith("manifests/")) return undefined;
      proxy.onRequest = atFirst(({ key }) => [(["lose", "refuse", "drop", "cut", "delay"] as const)[key.length % 5]!]);
      await first.kill();
      return "drop";
    };
    await client.write("a", Buffer.from("1"));
    await first.exited;
    const store = cleanup.closing(await openStore(s3.urlOf("replicas")));
    const reader = new MirrorReader(store, []);
    await eventually(async () => assert.deepEqual(await fixture.newest({ reader }), ["a@1=1"]));
    assert.equal((await client.getMirror()).shipperIncarnation, second.incarnation);

    rmSync(stored(volume, "history/packs/*[0-9]")[0]!);
    const run = (...words: string[]) => safefile(words, { address: second.address });
    assert.match((await run("verify")).stdout, /^repaired .* It was fetched from the mirror/m);
    proxy.onRequest = ({ method }) => (method === "DELETE" ? "deny" : undefined);
    await assert.rejects(client.pruneMirror(), /403 AccessDenied/);
    await client.write("a", Buffer.from("2"));
    await client.waitForMirror();
    proxy.onRequest = undefined;
    assert((await client.pruneMirror()).statesRemoved >= 2n);
    assert.match((await run("mirror", "verify", "--all")).stdout, /^verified 1 state .* no damage/);
    assert.deepEqual(await fixture.newest({ reader }), ["a@1=1", "a@2=2"]);
  });
});
