/** A replica, and a client that knows only the first version of the protos. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before } from "node:test";
import { fileURLToPath } from "node:url";
import {
  createFileRegistry,
  type DescMethod,
  fromBinary,
  fromJson,
  type JsonObject,
  type JsonValue,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld, type World } from "../support/world.js";

const IMAGE = fileURLToPath(new URL("../../../test/clients/previous/first.binpb", import.meta.url));
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(IMAGE)));

export const cleanup = new Cleanup();
export let world: World;
export let client: grpc.Client;
before(async () => {
  world = await startWorld(cleanup);
  client = new grpc.Client(world.replica.address, grpc.credentials.createInsecure());
  cleanup.defer(() => client.close());
});
after(() => cleanup.end());

/** Makes a call with the old stubs, and returns all messages of the answer as the old stubs read them. */
export async function call(service: string, name: string, ...requests: JsonObject[]): Promise<JsonObject[]> {
  const method: DescMethod | undefined = registry
    .getService(`safefile.v1.${service}`)
    ?.methods.find((one) => one.name === name);
  assert.ok(method, `${name} was there from the beginning`);
  const stream = client.makeBidiStreamRequest(
    `/${method.parent.typeName}/${name}`,
    (json: JsonValue) => Buffer.from(toBinary(method.input, fromJson(method.input, json))),
    (bytes) => toJson(method.output, fromBinary(method.output, bytes)) as JsonObject,
  );
  for (const request of requests) stream.write(request);
  stream.end();
  const answers: JsonObject[] = [];
  for await (const answer of stream as AsyncIterable<JsonObject>) answers.push(answer);
  return answers;
}

export const data = (text: string) => Buffer.from(text).toString("base64");
export const at = (json: JsonValue | undefined, ...names: string[]) =>
  names.reduce((found, name) => (found as JsonObject | undefined)?.[name], json);
