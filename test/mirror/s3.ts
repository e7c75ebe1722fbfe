/**
 * A real server of S3 on 127.0.0.1: SeaweedFS, from the PATH or from SAFEFILE_TEST_WEED. It makes sockets in /tmp,
 * where on some machines only root may write. So a test that starts it keeps root.
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { globSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { CreateBucketCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { freePort } from "../support/redis.js";

const WEED = process.env.SAFEFILE_TEST_WEED || "weed";
const KEYS = { accessKeyId: "safefile-test", secretAccessKey: "safefile-test-secret" };
/** Those of the user `replicas`, who has only the rights that a policy gives. */
export const REPLICA_KEYS = { accessKeyId: "replicas", secretAccessKey: "replicas-secret" };
export const BUCKET = "mirrors";

/** With these, the chain of credentials ends at its first link, and reads nothing of the machine's own. */
export const S3_ENV = {
  AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
  AWS_SESSION_TOKEN: "",
  AWS_PROFILE: "",
  AWS_REGION: "us-east-1",
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
  ...{ http_proxy: "", HTTP_PROXY: "", https_proxy: "", HTTPS_PROXY: "", no_proxy: "", NO_PROXY: "" },
};

export const whyNoS3 = (): string | false =>
  spawnSync("sh", ["-c", 'command -v "$0"', WEED]).status !== 0 &&
  "SeaweedFS is not installed: put `weed` on the PATH, or name it in SAFEFILE_TEST_WEED";

export interface S3Server {
  readonly endpoint: string;
  /** For a replica. `startS3` has set them in this process, too. */
  readonly env: typeof S3_ENV;
  readonly client: S3Client;
  /** A `mirrorUrl`. `endpoint` may be that of a proxy. */
  urlOf(prefix: string, endpoint?: string): string;
}

/** Its parts take their ports one after the other, over seconds. Another process may get one of them first. */
const START_ATTEMPTS_MAX = 4;
const START_MS_MAX = 60_000;
const REQUEST_MS_MAX = 20_000;

export async function startS3(cleanup: Cleanup): Promise<S3Server> {
  Object.assign(process.env, S3_ENV);
  for (let attempt = 1; ; attempt++)
    try {
      return await startOnce(cleanup);
    } catch (error) {
      if (attempt === START_ATTEMPTS_MAX) throw error;
      console.warn(error);
    }
}

async function startOnce(cleanup: Cleanup): Promise<S3Server> {
  const directory = await tempDir(cleanup);
  const userOf = (name: string, keys: typeof KEYS, actions: string[]) => ({
    ...{ name, actions },
    credentials: [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }],
  });
  const identities = [userOf("test", KEYS, ["Admin", "Read", "Write", "List"]), userOf("replicas", REPLICA_KEYS, [])];
  await writeFile(path.join(directory, "s3.json"), JSON.stringify({ identities }));
  const names = ["s3", "master", "volume", "filer"].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const free = new Set<number>();
  while (free.size < names.length) free.add(await freePort());
  const ports = [...free];
  const flags = {
    ...Object.fromEntries(names.map((name, at) => [name, ports[at]])),
    ...{ dir: directory, ip: "127.0.0.1", "ip.bind": "127.0.0.1", "s3.ip.bind": "127.0.0.1" },
    ...{ s3: true, "s3.config": "s3.json", "s3.port.iceberg": 0, "master.telemetry": false },
    ...{ "master.volumeSizeLimitMB": 1024, "volume.max": 32, "volume.minFreeSpace": 0 },
    ...{ "master.raftHashicorp": true, "master.electionTimeout": "1s" },
  };
  const words = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
  const child = spawn(WEED, ["server", ...words], { cwd: directory, stdio: ["ignore", "ignore", "pipe"] });
  endWithParent(child);
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => {
    log = (log + chunk).slice(-4096);
  });
  const exited = once(child, "exit");
  const end = async () => {
    child.kill("SIGKILL");
    await exited;
    for (const socket of globSync(`/tmp/seaweedfs-*-{${ports}}.sock`)) rmSync(socket, { force: true });
  };
  cleanup.defer(end);
  const endpoint = `http://127.0.0.1:${ports[0]}`;
  const client = new S3Client({
    endpoint,
    region: "us-east-1",
    credentials: KEYS,
    forcePathStyle: true,
    maxAttempts: 1,
  });
  cleanup.defer(() => client.destroy());
  try {
    await eventually(async () => {
      if (child.exitCode !== null) return;
      // A request that arrives between the starts of two parts may never get an answer.
      const options = { abortSignal: AbortSignal.timeout(REQUEST_MS_MAX) };
      await client.send(new CreateBucketCommand({ Bucket: BUCKET }), options).catch((error: Error) => {
        if (!error.name.startsWith("BucketAlready")) throw error;
      });
      await client.send(new PutObjectCommand({ Bucket: BUCKET, Key: "ready", Body: Buffer.alloc(4096) }), options);
    }, START_MS_MAX);
    assert.equal(child.exitCode, null);
  } catch (cause) {
    await end();
    throw new Error(`SeaweedFS has not started:\n${log}`, { cause });
  }
  return { endpoint, env: S3_ENV, client, urlOf: (prefix, at = endpoint) => `s3://${BUCKET}/${prefix}?endpoint=${at}` };
}
