/** A replica starts no new volume where its mirror holds one, or may hold one. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test, { type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { loadConfig } from "../../services/config/config.js";
import { assertNotLost } from "../../services/mirror/lost-volume.js";
import { FormatDamagedError, openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { differing, mirrored, Origin } from "./rebuild/origin.js";
import { S3_ENV } from "./s3.js";

const SERVER = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));
const STATE = "manifests/000000000001.01ARZ3NDEKTSV4RRFFQ69G5FAV.1.1700000000000.1700000000000";

/** Runs `safefile-server` to its end. Returns its exit code and output. */
function server(mirrorUrl: string, ...words: string[]): Promise<string> {
  const env = { ...process.env, SAFEFILE_MIRROR_URL: mirrorUrl, SAFEFILE_LISTEN: "127.0.0.1:0" };
  return new Promise((resolve) =>
    execFile(process.execPath, [SERVER, ...words], { env, timeout: 60_000 }, (error, stdout, stderr) =>
      resolve(`${error?.code ?? 0} ${stdout}${stderr}`),
    ),
  );
}

const check = (root: string, url: string) =>
  assertNotLost(loadConfig({ SAFEFILE_CONFIG: "/dev/null", SAFEFILE_VOLUME_ROOT: root, SAFEFILE_MIRROR_URL: url }));

test("a lost volume is refused with the way back, which then works", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  const { root, url } = origin;
  const first = await origin.serve();
  for (const content of ["1", "2"]) await first.client.write("a", Buffer.from(content));
  await mirrored(first.client);
  await first[Symbol.asyncDispose]();

  const empty = origin.newName();
  fs.mkdirSync(empty);
  const command = `safefile-server rebuild ${empty} --from ${url}`;
  // With a Redis of its own, the supervisor opens the volume before the replica does.
  for (const words of [[empty], [empty, "--redis", "redis://127.0.0.1:1"], ["repair", empty]]) {
    const said = await server(url, ...words);
    assert.ok(said.startsWith("78 ") && said.includes(command), said);
    assert.deepEqual(fs.readdirSync(empty), []);
  }
  await origin.rebuild({}, { directory: empty });
  assert.equal(fs.readFileSync(`${empty}/a`, "utf8"), "2");
  await check(empty, url);

  fs.rmSync(`${root}/.safefile`, { recursive: true });
  fs.writeFileSync(`${root}/a`, "newer");
  await assert.rejects(check(root, url), /rebuild .* --in-place/);
  assert.deepEqual(fs.readdirSync(root), ["a"]);
  await origin.rebuild({ inPlace: true }, { directory: root });
  await using second = await origin.serve();
  const { client } = second;
  assert.deepEqual(await differing(client), ["a"]);
  await client.rollback("a", 1n);
  assert.equal(fs.readFileSync(`${root}/a`, "utf8"), "1");
});

test("only a new volume needs its mirror to answer", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const top = await tempVolume(cleanup);
  await assert.rejects(check(root, `file://${top}/missing`), /only its mirror can tell.* does not exist/);
  assert.match(await server("s3:/mistyped", root), /^78 mirrorUrl: must be/);
  assert.deepEqual(fs.readdirSync(root), []);
  await check(root, `file://${top}`);
  await using volume = await opened(root);
  await openFormat(volume.real);
  await check(root, `file://${top}/missing`);
});

test("a new volume starts before its mirror's directory is made, unless a mount seems to be missing", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const top = await tempVolume(cleanup);
  fs.mkdirSync(`${top}/mount-point`);
  fs.symlinkSync("mount-point/data", `${top}/link`);
  for (const place of ["mount-point/data", "mount-point/deep/data", "link"])
    await assert.rejects(check(root, `file://${top}/${place}`), /only its mirror can tell.* does not exist/);
  await check(root, `file://${top}/later`);
  assert.deepEqual(fs.readdirSync(top), ["link", "mount-point"]);
});

test("a process whose .safefile is emptied makes no new volume there, and neither does the next one", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const mirror = await tempVolume(cleanup);
  fs.mkdirSync(`${mirror}/manifests`);
  fs.writeFileSync(`${mirror}/${STATE}`, "a damaged state");
  await using volume = await opened(root);
  await openFormat(volume.real);
  for (const each of fs.globSync(`${root}/.safefile/*`)) fs.rmSync(each, { recursive: true });
  await assert.rejects(openFormat(volume.real), FormatDamagedError);
  await assert.rejects(check(root, `file://${mirror}`), /holds one, with a state of 2023-11-14/);
});

test("in S3 a state or a refusal stops the start, unless another replica has made the volume meanwhile", async (t) => {
  const root = await tempVolume(Cleanup.of(t));
  const s3 = await fakeS3(t);
  await check(root, s3.url);
  s3.status = 403;
  await assert.rejects(check(root, s3.url), /only its mirror can tell.* 403/);
  Object.assign(s3, { status: 200, contents: `<Contents><Key>data/${STATE}</Key><Size>1</Size></Contents>` });
  await assert.rejects(check(root, s3.url), ({ message }: Error) => message.includes(`--from '${s3.url}'`));
  assert.deepEqual(fs.readdirSync(root), []);
  s3.beforeAnswer = async () => {
    await using volume = await opened(root);
    await openFormat(volume.real);
  };
  await check(root, s3.url);
});

async function opened(root: string) {
  const real = await PosixVolume.open(root, "local", () => undefined);
  return { real, [Symbol.asyncDispose]: () => real.close() };
}

/** Answers each request as a listing. */
async function fakeS3(t: TestContext) {
  Object.assign(process.env, S3_ENV);
  const s3 = { url: "", status: 200, contents: "", beforeAnswer: async (): Promise<void> => undefined };
  const http = createServer(async (_request, response) => {
    await s3.beforeAnswer();
    const listing = `<ListBucketResult><IsTruncated>false</IsTruncated>${s3.contents}</ListBucketResult>`;
    response.writeHead(s3.status).end(s3.status === 200 ? listing : "<Error><Code>AccessDenied</Code></Error>");
  }).listen(0, "127.0.0.1");
  t.after(() => http.close());
  await once(http, "listening");
  s3.url = `s3://bucket/data?endpoint=http://127.0.0.1:${(http.address() as AddressInfo).port}&region=eu`;
  return s3;
}
