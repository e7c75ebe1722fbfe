/** A mirror in a bucket of SeaweedFS with Object Lock, and with the policy of the manual. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import test from "node:test";
import * as sdk from "@aws-sdk/client-s3";
import { AdminService } from "@safefile/client";
import { loadConfig } from "../../services/config/config.js";
import { parseMirrorUrl, type S3Location } from "../../services/config/mirror-url.js";
import { assertNotLost } from "../../services/mirror/lost-volume.js";
import { S3Store } from "../../services/mirror/stores/s3-store.js";
import { startProgram } from "../demo/program.js";
import { listOf } from "../history/packs/fixture.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { findingsOf, mirrored, Origin } from "./rebuild/origin.js";
import { liveTreeOf } from "./rebuild/trees.js";
import { REPLICA_KEYS, startS3, whyNoS3 } from "./s3.js";

const Bucket = "backups";
const MANUAL = new URL("../../../docs/reference/bucket.md", import.meta.url);

/** The server may date its versions in whole seconds. */
async function nextSecond(): Promise<void> {
  const second = Math.floor(Date.now() / 1_000);
  await until(() => Date.now() >= (second + 1) * 1_000);
}

test("I22: --as-of brings back a volume whose host has deleted and overwritten its mirror", {
  skip: whyNoS3(),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const { client: owner, endpoint } = await startS3(cleanup);
  await owner.send(new sdk.CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  const Rule = { DefaultRetention: { Mode: "COMPLIANCE", Days: 1 } } as const;
  const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled", Rule } as const;
  await owner.send(new sdk.PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  const [, policy = ""] = /```json\n(\{\n\s+"Version".*?)```/s.exec(fs.readFileSync(MANUAL, "utf8")) ?? [];
  // What the manual says of SeaweedFS.
  const Policy = policy
    .replaceAll(/\{ "AWS": "[^"]+" \}/g, '"arn:aws:iam::*:user/replicas"')
    .replace('"s3:PutObject"', '$&, "s3:CreateMultipartUpload", "s3:UploadPart", "s3:CompleteMultipartUpload"');
  await owner.send(new sdk.PutBucketPolicyCommand({ Bucket, Policy }));

  // From here on, all has only the keys of the replicas.
  const env = { AWS_ACCESS_KEY_ID: REPLICA_KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: REPLICA_KEYS.secretAccessKey };
  Object.assign(process.env, env);
  const host = new sdk.S3Client({ endpoint, region: "us-east-1", credentials: REPLICA_KEYS, forcePathStyle: true });
  cleanup.defer(() => host.destroy());
  const from = `s3://${Bucket}/data?endpoint=${endpoint}`;
  const origin = await Origin.make(cleanup, { isEncrypted: true });
  const { root } = origin;
  const served = await origin.serve(root, { mirrorUrl: from });
  const { client } = served;
  fs.writeFileSync(`${root}/large`, randomBytes(9 * 1024 * 1024));
  await client.captures.run("");
  for (const words of ["one", "two"]) await client.write("site/page", Buffer.from(words));
  await client.snapshots.create("site", "v1");
  await mirrored(client);
  const tree = await liveTreeOf(root);
  const asOf = new Date().toISOString();
  await nextSecond();

  await client.write("site/page", Buffer.from("spoiled"));
  await client.pruneMirror({ deadlineMs: 120_000 });
  await served[Symbol.asyncDispose]();
  fs.rmSync(root, { recursive: true });
  const { Versions = [] } = await host.send(new sdk.ListObjectVersionsCommand({ Bucket, Prefix: "data/" }));
  const { Key: first, VersionId } = Versions[0]!;
  await assert.rejects(host.send(new sdk.DeleteObjectCommand({ Bucket, Key: first, VersionId })), /denied/i);
  for (const { Key, Size } of Versions) {
    await host.send(new sdk.PutObjectCommand({ Bucket, Key, Body: randomBytes(Math.min(Size!, 100_000)) }));
    await host.send(new sdk.DeleteObjectCommand({ Bucket, Key }));
  }
  await assert.rejects(origin.rebuild({ from }), /holds no state.* --as-of/);
  fs.mkdirSync(root);
  const config = loadConfig({ SAFEFILE_CONFIG: "/dev/null", SAFEFILE_VOLUME_ROOT: root, SAFEFILE_MIRROR_URL: from });
  await assert.rejects(assertNotLost(config), /has their versions.* --as-of /);
  const late = await origin.rebuild({ from, asOf: "0s" });
  assert.deepEqual([fs.readFileSync(`${late.root}/site/page`, "utf8"), late.losses], ["spoiled", []]);

  // A state with an early date, and a piece that would replace a segment of the trail.
  const piece = Versions.find(({ Key }) => Key?.startsWith("data/audit/"))!.Key!.replace(/\d+-\d+$/, "0-9999999");
  for (const Key of ["data/manifests/000000009999.01ARZ3NDEKTSV4RRFFQ69G5FAV.1.1700000000000.1700000000000", piece])
    await host.send(new sdk.PutObjectCommand({ Bucket, Key, Body: "not of the mirror" }));
  const args = ["rebuild", root, "--from", from, "--as-of", asOf, "--key-file", origin.packKeyFile!];
  const command = startProgram({ cleanup, main: "services/server/main.js", args, cwd: "/" });
  assert.equal(await command.exited, 0, command.output());
  assert.deepEqual(await liveTreeOf(root), tree);
  await using again = await origin.serve(root, { mirrorUrl: undefined });
  assert.equal(Buffer.from((await again.client.readRevision("site/page", 1)).bytes).toString(), "one");
  assert.deepEqual(
    (await again.client.snapshots.list()).map(({ name }) => name),
    ["v1"],
  );
  assert.deepEqual(await findingsOf(again.client), []);
  const { events } = await again.client.call(AdminService.method.listAuditEvents, { path: "site/page" });
  assert.equal(events.length, 3, "the trail also has the change after that time");

  const [paged, whole] = [3, 1_000].map((keys) => new S3Store(parseMirrorUrl(from) as S3Location, keys));
  const idsIn = async (store: S3Store) => (await listOf(store.versions("packs"))).map(({ id }) => id).sort();
  assert.deepEqual(await idsIn(paged!), await idsIn(whole!));
  for (const store of [paged, whole]) store?.close();
});
