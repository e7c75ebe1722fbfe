import assert from "node:assert/strict";
import { chown, mkdir, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { ulid } from "ulid";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const NOBODY = 65_534;

interface Settings {
  readonly volume?: string;
  readonly uid?: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly config?: Readonly<Record<string, unknown>>;
}

/** The message of a replica that refuses to start with these settings. */
async function refusal(settings: Settings, code = 78): Promise<string> {
  const options = { cleanup, volume: world.volume, redis: [world.redis.url], ...settings };
  const failure = await startReplica(options).then(
    (replica) => assert.fail(`it listens on ${replica.address}`),
    (error: Error) => error.message,
  );
  assert.match(failure, new RegExp(`^The replica ended with code ${code} before it was ready:\n`));
  return failure;
}

const OPEN = [
  "0.0.0.0:0",
  "[::]:0",
  ":::0",
  ":0",
  "*:0",
  "0:0",
  "192.0.2.1:0",
  "[2001:db8::1]:0",
  "[::ffff:0.0.0.0]:0",
  // Without brackets, this could also be the address ::1:7420 without a port.
  "::1:7420",
  "example.com:0",
  "127.0.0.1.example.com:0",
  "localhost.example.com:0",
  "127.0.0.1@0.0.0.0:0",
  "dns:0.0.0.0:0",
  "ipv4:0.0.0.0:0",
];

for (const listen of OPEN) {
  test(`an address that other hosts can reach, or that can be read in two ways, is refused: ${listen}`, async () => {
    const refused = /listen: (other hosts can reach .+ which also needs tlsCertFile, policyFile|must be host:port)/;
    assert.match(await refusal({ env: { SAFEFILE_LISTEN: listen } }), refused);
  });
}

test("such an address in the settings file is refused too", async () => {
  // SAFEFILE_LISTEN would win over the settings file, so it is removed from the environment.
  const env = { SAFEFILE_LISTEN: undefined } as unknown as Record<string, string>;
  const failure = await refusal({ config: { listen: "0.0.0.0:7420" }, env });
  assert.match(failure, /other hosts can reach 0\.0\.0\.0:7420/);
});

for (const listen of ["localhost:99999", "[127.0.0.1]:0"]) {
  test(`an invalid address is refused with a clear message: ${listen}`, async () => {
    assert.match(await refusal({ env: { SAFEFILE_LISTEN: listen } }), /^listen: /m);
  });
}

test("an address without a port is refused", async () => {
  assert.match(await refusal({ env: { SAFEFILE_LISTEN: "127.0.0.1" } }), /listen: must be host:port/);
});

for (const host of ["127.0.0.1", "127.8.9.10", "localhost"]) {
  test(`an address that only this host can reach is accepted: ${host}`, async () => {
    const env = { SAFEFILE_LISTEN: `${host}:0` };
    const replica = await startReplica({ cleanup, volume: world.volume, redis: [world.redis.url], env });
    assert.match(replica.address, new RegExp(`^${host}:[1-9][0-9]*$`));
    assert.deepEqual(await replica.stop(), { code: 0, signal: null });
  });
}

test("an address that is in use is refused, and the incarnation is closed", async () => {
  const { address } = world.replica;
  const failure = await refusal({ env: { SAFEFILE_LISTEN: address } }, 69);
  assert.ok(failure.includes(`another program listens on ${address}`), failure);
  assert.match(failure, /closed this run/);
});

test("a directory that cannot be served is refused with a clear message", async () => {
  const directory = await tempVolume(cleanup);
  giveToOrdinaryUser(directory);
  const refused = (volumeRoot: string) => refusal({ env: { SAFEFILE_VOLUME_ROOT: volumeRoot } });
  assert.match(await refused(`${directory}/missing`), /missing does not exist; create the directory, or mount it/);
  await writeFile(`${directory}/file`, "");
  assert.match(await refused(`${directory}/file`), /file is not a directory/);
  await mkdir(`${directory}/.safefile`);
  const format = { volumeId: ulid(), version: 99, features: [] };
  await writeFile(`${directory}/.safefile/format`, JSON.stringify(format));
  giveToOrdinaryUser(directory);
  const tooNew = await refused(directory);
  assert.match(tooNew, /the volume has format 99 .* start a newer version/);
  assert.doesNotMatch(tooNew, /repair/);
});

test("a directory that the replica's user may not use is refused with a clear message", {
  skip: process.getuid?.() !== 0 && "starting as another user needs root",
}, async () => {
  const directory = await tempVolume(cleanup);
  const mayNot = /may not be read and written by the user that runs this process/;
  assert.match(await refusal({ volume: directory, uid: NOBODY }), mayNot);
  // The state after a first start as root.
  await mkdir(`${directory}/.safefile`, { mode: 0o700 });
  await chown(directory, NOBODY, NOBODY);
  assert.match(await refusal({ volume: directory, uid: NOBODY }), mayNot);
});

test("a setting that does not exist is refused, in the environment and in the file", async () => {
  assert.match(await refusal({ env: { SAFEFILE_LEASE_MSS: "5" } }), /SAFEFILE_LEASE_MSS: no such setting/);
  assert.match(await refusal({ config: { leaseMss: 5 } }), /leaseMss/);
  assert.match(await refusal({ env: { SAFEFILE_LEASE_MS: "soon" } }), /leaseMs: /);
  assert.match(await refusal({ env: { SAFEFILE_LEASE_MS: "1" } }), /leaseMs: /);
  assert.match(await refusal({ env: { SAFEFILE_CONFIG: "/nowhere.yaml" } }), /\/nowhere\.yaml does not exist/);
});

test("all problems of the settings are reported at once", async () => {
  const env = { SAFEFILE_LISTEN: "0.0.0.0:0", SAFEFILE_LEASE_MSS: "5", SAFEFILE_LEASE_MS: "1" };
  const failure = await refusal({ env });
  for (const each of ["listen: ", "SAFEFILE_LEASE_MSS: ", "leaseMs: "]) assert.ok(failure.includes(each), failure);
});

/** The values of the field `wanted` in a message, as bytes or numbers. */
function fieldsOf(bytes: Uint8Array, wanted: number): (Uint8Array | number)[] {
  const reader = new BinaryReader(bytes);
  const found: (Uint8Array | number)[] = [];
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    const value = type === 2 ? reader.bytes() : type === 0 ? reader.int32() : reader.skip(type, field);
    if (field === wanted) found.push(value);
  }
  return found;
}

const textField = (field: number, text: string) => new BinaryWriter().tag(field, 2).string(text).finish();

test("health checks give SERVING for the server and each service, and NOT_FOUND for other names", async () => {
  const check = (service: string) =>
    world.raw.exchange("/grpc.health.v1.Health/Check", [textField(1, service)], (bytes) => bytes);
  const services = ["FileOpsService", "RecoveryService", "LockService", "AdminService"];
  for (const name of ["", ...services.map((each) => `safefile.v1.${each}`)]) {
    const { code, messages } = await check(name);
    assert.equal(code, "OK", name);
    assert.deepEqual(fieldsOf(messages[0]!, 1), [1], `${name} is SERVING`);
  }
  assert.equal((await check("safefile.v1.NoService")).code, "NOT_FOUND");
});

const REFLECTION = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";

test("reflection lists the services and describes them correctly", async () => {
  const listed = await world.raw.exchange(REFLECTION, [textField(7, "*")], (bytes) => bytes);
  const list = fieldsOf(listed.messages[0]!, 6)[0] as Uint8Array;
  const names = fieldsOf(list, 1).map((each) =>
    Buffer.from(fieldsOf(each as Uint8Array, 1)[0] as Uint8Array).toString(),
  );
  for (const service of ["FileOpsService", "RecoveryService", "LockService", "AdminService"])
    assert.ok(names.includes(`safefile.v1.${service}`), names.join());

  const asked = await world.raw.exchange(REFLECTION, [textField(4, FileOpsService.typeName)], (bytes) => bytes);
  const files = fieldsOf(fieldsOf(asked.messages[0]!, 4)[0] as Uint8Array, 1).map((bytes) =>
    fromBinary(FileDescriptorProtoSchema, bytes as Uint8Array),
  );
  const [own] = files.filter(({ service }) => service.length > 0);
  for (const { dependency } of files)
    for (const name of dependency)
      assert.ok(
        files.some((file) => file.name === name),
        `${name} is sent along`,
      );
  assert.deepEqual(
    own?.service[0]?.method.map(({ name, inputType, outputType }) => [name, inputType, outputType]),
    FileOpsService.methods.map(({ name, input, output }) => [name, `.${input.typeName}`, `.${output.typeName}`]),
  );
  assert.deepEqual(
    own?.service[0]?.method.map(({ clientStreaming, serverStreaming }) => [clientStreaming, serverStreaming]),
    FileOpsService.methods.map(({ proto }) => [proto.clientStreaming, proto.serverStreaming]),
  );
});
