/** I15: the server's programs print no secret of a URL, at the level that logs everything. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { mirrorProblem } from "../../services/config/mirror.js";
import { problemOfRedisUrl } from "../../services/errors/index.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { EnvironmentProxy } from "../support/environment-proxy.js";
import { fc } from "../support/properties.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { LEAK, mirrorUrls, redisUrls, secrets, webhookUrls } from "./secret-urls.js";

const SERVER = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));
const cleanup = Cleanup.of({ after });
const [redis, proxy, dir] = await Promise.all([
  startRedis({ cleanup }),
  EnvironmentProxy.start(cleanup),
  tempDir(cleanup),
]);
const refusing = new URL(proxy.env.HTTP_PROXY!).host;
const secretFile = `${dir}/secret`;
writeFileSync(secretFile, `whsec_${"A".repeat(32)}`);
const settings = { SAFEFILE_LOG_LEVEL: "debug", SAFEFILE_LISTEN: "127.0.0.1:0", OTEL_LOG_LEVEL: "warn" };
const one = (urls: fc.Arbitrary<string>): string => fc.sample(urls, 1)[0]!;

test("a malformed URL ends the start, in an argument or a variable", async () => {
  const redisUrl = one(redisUrls(refusing).filter((url) => !url.includes(",") && Boolean(problemOfRedisUrl(url))));
  const mirror = one(mirrorUrls(refusing).filter((url) => Boolean(mirrorProblem({ mirrorUrl: url, volumeRoot: dir }))));
  const webhook = one(webhookUrls(refusing).filter((url) => !URL.canParse(url.trim())));
  const collector = `http://me:x${one(secrets)}/@${refusing}`;
  const volume = await tempDir(cleanup);
  const starts: [string[], Record<string, string>, RegExp][] = [
    [[volume, "--redis", redisUrl.trim()], {}, /redisUrls: must/],
    [[volume, "--redis", `${redisUrl} `], {}, /ends with a space/],
    [[volume, `--redis-url=${redisUrl}`], {}, /unknown option/],
    [["rebuild", `${dir}/new`, "--from", mirror], {}, /--from (must|takes|needs|has)/],
    [[volume], { SAFEFILE_MIRROR_URL: mirror }, /mirrorUrl/],
    [[volume], { SAFEFILE_WEBHOOK_URL: webhook, SAFEFILE_WEBHOOK_SECRET_FILE: secretFile }, /webhookUrl/],
    [[volume], { OTEL_EXPORTER_OTLP_ENDPOINT: collector }, /OTLP_ENDPOINT is no valid URL/],
  ];
  for (const [args, more, refusal] of starts) {
    const env = { PATH: process.env.PATH, SAFEFILE_REDIS_URLS: redis.url, ...settings, ...more };
    const output = await new Promise<string>((resolve) =>
      execFile(process.execPath, [SERVER, ...args], { env, cwd: dir, timeout: 60_000 }, (_, out, err) =>
        resolve(out + err),
      ),
    );
    assert.match(output, refusal);
    assert.doesNotMatch(output, LEAK);
  }
});

for (const [kind, password, failure] of [
  ["refuses", encodeURIComponent(one(secrets)), /Failed to establish tunnel/],
  ["is malformed", `x${one(secrets)}/`, /HTTPS_PROXY must have the form/],
] as const)
  test(`the mirror fails without the password of a proxy that ${kind}`, async (t) => {
    const cleanup = Cleanup.of(t);
    const url = `http://me:${password}@${refusing}`;
    const env = {
      ...settings,
      ...{ HTTPS_PROXY: url, https_proxy: url, NO_PROXY: "", no_proxy: "" },
      ...{ AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "key", AWS_MAX_ATTEMPTS: "1" },
      SAFEFILE_MIRROR_URL: "s3://bucket?endpoint=https://s3.invalid&region=here&path-style=true",
    };
    // A new volume asks its mirror at the start.
    const start = startReplica({
      cleanup,
      volume: await tempDir(cleanup),
      redis: [(await startRedis({ cleanup })).url],
      env,
    });
    const logs = await start.then(() => assert.fail("it has started"), String);
    assert.match(logs, failure);
    assert.doesNotMatch(logs, LEAK);
  });
