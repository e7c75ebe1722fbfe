import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { listOf } from "../history/packs/fixture.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { namedLocally } from "../support/environment-proxy.js";
import { errorOf, FakeS3 } from "./fake-s3.js";
import { bytesIn, chunksOf } from "./store-contract.js";

const MIB = 1024 * 1024;

async function setUp(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const open = async (url: string) => {
    return cleanup.closing(await openStore(url));
  };
  return { cleanup, open, s3: await FakeS3.start(cleanup) };
}

test("small and large puts go through the proxy of the environment, unless NO_PROXY names the server", async (t) => {
  const { cleanup, open, s3 } = await setUp(t);
  const proxy = await FakeS3.start(cleanup);
  process.env.HTTP_PROXY = proxy.endpoint.replace("http://", "");
  const url = namedLocally(t, s3.url);
  const store = await open(url);
  for (const sizeBytes of [1, 3 * MIB]) await store.put(`packs/${sizeBytes}`, chunksOf(Buffer.alloc(sizeBytes)));
  assert.deepEqual([proxy.objects.size, s3.objects.size], [2, 0]);
  process.env.NO_PROXY = "corp.test";
  await (await open(url)).put("packs/direct", chunksOf(Buffer.from("a")));
  assert.deepEqual([proxy.objects.size, s3.objects.size], [2, 1]);
});

test("HTTPS goes through a tunnel, and no error shows the password of the proxy", async (t) => {
  const { cleanup, open, s3 } = await setUp(t);
  const proxy = await FakeS3.start(cleanup);
  const url = namedLocally(t, s3.url).replace("http:", "https:");
  process.env.HTTPS_PROXY = proxy.endpoint.replace("//", "//user:canary@");
  await assert.rejects(listOf((await open(url)).list("packs")), /^(?!.*canary).*407/);
  assert.equal(proxy.tunnels[0], s3.endpoint.replace("http://127.0.0.1", "server.corp.test"));
  process.env.HTTPS_PROXY = proxy.endpoint.replace("http://", "socks5://user:canary@");
  await assert.rejects(listOf((await open(url)).list("packs")), /^(?!.*canary).*HTTPS_PROXY must have the form/);
});

test("keys that a tool has replaced in their file are read again, and no call fails", async (t) => {
  const { cleanup, open, s3 } = await setUp(t);
  const file = `${await tempDir(cleanup)}/credentials`;
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "", AWS_SHARED_CREDENTIALS_FILE: file });
  const store = await open(s3.url);
  for (const [id, status, code] of [
    ["first", 403, ""],
    ["second", 403, "InvalidAccessKeyId"],
    ["third", 400, "ExpiredToken"],
  ] as const) {
    writeFileSync(file, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`);
    s3.onRequest = ({ headers }) => (headers.authorization?.includes(`=${id}/`) ? undefined : [status, errorOf(code)]);
    await store.put(`packs/${id}`, chunksOf(Buffer.from(id)));
  }
  assert.equal(s3.objects.size, 3);
});

test("a 200 without a result is neither a put nor a file", async (t) => {
  const { open, s3 } = await setUp(t);
  const store = await open(s3.url);
  const wrong = /is no result of S3/;
  s3.onRequest = ({ method, url }) =>
    method === "POST" && url?.includes("uploadId") ? [200, `${errorOf("InternalError")}\n`] : undefined;
  await assert.rejects(store.put("packs/large", chunksOf(Buffer.alloc(8 * MIB + 1))), wrong);
  s3.onRequest = () => [200, "<html><body>Please log in</body></html>"];
  await assert.rejects(store.put("packs/small", chunksOf(Buffer.from("a"))), wrong);
  await assert.rejects(bytesIn(store, "packs/small"), wrong);
});

test("unfinished uploads go also where only a listing without a prefix shows them, as in MinIO", async (t) => {
  const { open, s3 } = await setUp(t);
  const uploads = ["packs/a", "foreign"].map((key) => `<Upload><Key>${key}</Key><UploadId>1</UploadId></Upload>`);
  const aborted: string[] = [];
  s3.onRequest = ({ method, url = "" }) => {
    if (method !== "DELETE") return [200, `<Result>${url.includes("prefix=") ? "" : uploads.join("")}</Result>`];
    aborted.push(url.split("?")[0]!);
    return [204];
  };
  const store = await open(s3.url);
  await store.removeDrafts(Date.now());
  assert.deepEqual(aborted, ["/bucket/packs/a"]);
  s3.onRequest = ({ url = "" }) => (url.includes("prefix=") ? undefined : [403, errorOf("AccessDenied")]);
  await store.removeDrafts(Date.now());
});

test("the parts of an upload have one size, which lets 10,000 of them hold the file", async (t) => {
  const { open, s3 } = await setUp(t);
  const store = await open(s3.url);
  const bytes = randomBytes(23 * MIB);
  const md5Of = (at: number, sizeBytes: number) => hash("md5", bytes.subarray(at, at + sizeBytes), "base64");
  for (const aboutBytes of [0, bytes.length, 100 * 2 ** 30]) {
    const parts: { sizeBytes: number; md5: unknown }[] = [];
    s3.onRequest = ({ method, url, headers }, body) => {
      if (method === "POST" && url?.includes("uploadId")) return [200, "<Result><ETag>1</ETag></Result>"];
      if (method === "PUT") parts.push({ sizeBytes: body.length, md5: headers["content-md5"] });
      if (method === "PUT") assert.equal(hash("md5", body, "base64"), headers["content-md5"]);
      return undefined;
    };
    await store.put("packs/large", chunksOf(bytes), undefined, aboutBytes);
    const partBytes = parts[0]!.sizeBytes;
    assert(10_000 * partBytes > aboutBytes);
    assert.deepEqual(
      parts.map(({ md5 }) => md5),
      [0, 1, 2].map((at) => md5Of(at * partBytes, partBytes)),
    );
  }
});
