import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { NamedFiles } from "../../../services/config/named-files.js";
import { Endpoint, signatureOf } from "../../../services/monitoring/webhook/endpoint.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect, startWorld } from "../../support/world.js";
import { startReceiver } from "./receiver.js";

test("an incident is signed, retried, taken over from a killed replica, and not sent again after a restart", async (t) => {
  const cleanup = Cleanup.of(t);
  const receiver = await startReceiver(cleanup);
  const { env, requests } = receiver;
  const { volume, redis, replica } = await startWorld(cleanup, env);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], env });
  const changeFromOutside = async (at: typeof replica, name: string) => {
    const { client } = connect(cleanup, at);
    await client.write(name, Buffer.from("1"));
    await writeFile(path.join(volume, name), "outside");
    await client.write(name, Buffer.from("2"));
  };
  // On a busy machine Redis may be late, which is an incident, too.
  const taken = () => receiver.taken().flatMap(({ what }) => (what.endsWith(" index") ? [] : what));
  const attempts = () => requests.filter(({ what }) => what.endsWith('ä "b"'));
  receiver.status = 307;
  await changeFromOutside(replica, 'ä "b"');
  await eventually(() => assert(attempts().length >= 3));
  await replica.kill();
  assert.match(replica.logs(), /HTTP status 307/);
  assert.doesNotMatch(replica.logs(), /canary-token/);

  const second = await start();
  receiver.status = 204;
  const expected = ['incident.occurred external_change ä "b"', "incident.occurred replica_dead"];
  await eventually(() => assert.deepEqual(taken().sort(), expected));
  assert.equal(new Set(attempts().map(({ id }) => id)).size, 1);
  await eventually(() => assert(receiver.taken().every(({ id }) => existsSync(`${volume}/.safefile/notified/${id}`))));
  await second.stop();
  await changeFromOutside(await start(), "c");
  await eventually(() => assert.deepEqual(taken().slice(2), ["incident.occurred external_change c"]));
  assert.deepEqual(new Set(requests.map(({ url }) => url)), new Set(["/canary-token"]));
});

test("the beginning and the end of a condition are sent although the volume records no incident", async (t) => {
  const cleanup = Cleanup.of(t);
  const receiver = await startReceiver(cleanup);
  const { volume, redis } = await startWorld(cleanup, receiver.env);
  await rm(path.join(volume, ".safefile/incidents"), { recursive: true, force: true });
  await writeFile(path.join(volume, ".safefile/incidents"), "in the way");
  const taken = () => receiver.taken().flatMap(({ what, message }) => (/does not answer/.test(message) ? what : []));
  await redis.kill();
  await eventually(() => assert.equal(taken().at(-1), "incident.opened index"));
  await startRedis({ cleanup, port: redis.port });
  await eventually(() => assert.equal(taken().at(-1), "incident.resolved index"));
});

test("the signature is that of the example of Standard Webhooks", () => {
  const key = Buffer.from("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "base64");
  const signature = signatureOf([key], "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", '{"test": 2432232314}');
  assert.equal(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
});

test("settings that cannot work are refused without their secrets", async (t) => {
  const webhookSecretFile = path.join(await tempDir(Cleanup.of(t)), "secret");
  const webhookUrl = (await startReceiver(Cleanup.of(t))).env.SAFEFILE_WEBHOOK_URL;
  const files = new NamedFiles({ renewed: assert.fail, refused: assert.fail, accepted: assert.fail });
  const refused = (settings: object, problem: RegExp) =>
    assert.rejects(
      Endpoint.open(settings, files),
      ({ message }: Error) => problem.test(message) && !/canary/.test(message),
    );
  await refused({ webhookUrl }, /webhookSecretFile: must be set/);
  await refused({ webhookUrl, webhookSecretFile }, /does not exist/);
  for (const url of [undefined, "canary", webhookUrl.replace("http", "ftp"), webhookUrl.replace("//", "//a:canary@")])
    await refused({ webhookUrl: url, webhookSecretFile }, /webhookUrl: must be an http/);
  for (const secret of ["", "whsec_canary", `whsec_${"A".repeat(28)}`]) {
    await writeFile(webhookSecretFile, secret);
    await refused({ webhookUrl, webhookSecretFile }, /24 to 64 bytes/);
  }
  await writeFile(webhookSecretFile, `\ufeffwhsec_${"A".repeat(32)}\r\n`);
  assert.ok(await Endpoint.open({ webhookUrl, webhookSecretFile }, files));
});
