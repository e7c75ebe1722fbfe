/** A failure of something on which a replica depends shows with its cause, in the log and as an incident. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { Redis as RedisClient } from "ioredis";
import { collect } from "../clients/fake-server.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect, type World } from "../support/world.js";

const cleanup = new Cleanup();
after(() => cleanup.end());
let servers: Redis[];
let replica: Replica;
let client: World["client"];
/** The receiver of the webhook gives these answers, and then takes all events. The collector takes nothing. */
const answers: [status: number, headers?: Record<string, string>][] = [[429, { "retry-after": "1" }]];
const hookedMs: number[] = [];
const exported: string[] = [];

before(async () => {
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "");
    if (request.url !== "/hook") exported.push(body);
    else hookedMs.push(performance.now());
    const [status, headers] = request.url === "/hook" ? (answers.shift() ?? [204]) : [401];
    response.writeHead(status, headers).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanup.defer(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const directory = await tempDir(cleanup);
  const webhookSecretFile = path.join(directory, "secret");
  await writeFile(webhookSecretFile, `whsec_${"A".repeat(32)}`);
  const expired = new Authority(cleanup).issue({ subject: "/CN=safefile", days: 0 });
  servers = await Promise.all([1, 2, 3].map(() => startRedis({ cleanup })));
  replica = await startReplica({
    ...{ cleanup, volume: await tempVolume(cleanup), redis: servers.map((each) => each.url) },
    config: {
      ...{ tlsCertFile: expired.cert, tlsKeyFile: expired.key, webhookUrl: `${url}/hook`, webhookSecretFile },
      ...{ webhookRetryMs: 10, watchPollMs: 50, reportMs: 100, heartbeatMs: 200 },
    },
    env: {
      SAFEFILE_LISTEN: `unix:${directory}/api.sock`,
      OTEL_METRICS_EXPORTER: "otlp",
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
      OTEL_EXPORTER_OTLP_ENDPOINT: url,
      OTEL_METRIC_EXPORT_INTERVAL: "2000",
      OTEL_METRIC_EXPORT_TIMEOUT: "2000",
      OTEL_NODE_RESOURCE_DETECTORS: "",
    },
  });
  ({ client } = connect(cleanup, replica));
});

const shows = (cause: RegExp, state: "open" | "over" = "open") =>
  eventually(async () => {
    const all = await collect(client.incidents());
    const found = all.find(({ message }) => cause.test(message));
    assert.equal(found && (found.resolveTime ? "over" : "open"), state, all.map(({ message }) => message).join("\n"));
    assert.match(replica.logs(), cause);
  });

test("a certificate that has expired", () => shows(/certificate in tlsCertFile expired at/));

test("a collector that refuses; and an empty variable sends it no command line", async () => {
  // On a busy machine the first export may time out instead.
  await shows(/collector does not take traces or metrics: .*(Unauthorized|timed out)/);
  await eventually(() => assert.match(replica.logs(), /collector does not take .*Unauthorized/));
  assert.match(exported.join(), /service\.instance\.id/);
  assert.doesNotMatch(exported.join(), /process\.command/);
});

test("a receiver that asks for a pause gets it", async () => {
  await shows(/webhook has not taken an event \(HTTP status 429\)/, "over");
  const [first = 0, second = 0] = hookedMs;
  assert(second - first >= 1_000, `${second - first} ms`);
});

test("a receiver that is gone gets nothing more; a lock server that evicts, or is away", async () => {
  answers.push([410]);
  const [, evicting, away] = servers as [Redis, Redis, Redis];
  const admin = new RedisClient(evicting.url);
  cleanup.defer(() => admin.disconnect());
  await admin.config("SET", "maxmemory", "1gb");
  await admin.config("SET", "maxmemory-policy", "allkeys-lru");
  await shows(new RegExp(`:${evicting.port} may evict any key`));
  await shows(/HTTP status 410\); nothing more is sent/);
  const requests = hookedMs.length;
  await admin.config("SET", "maxmemory-policy", "noeviction");
  await shows(/may evict any key/, "over");
  await away.kill();
  await shows(new RegExp(`gives no vote. Redis at 127.0.0.1:${away.port} cannot be reached \\(ECONNREFUSED`));
  assert.equal(hookedMs.length, requests);
});
