import { createFileRegistry, type DescMethodUnary, fromJson, type Message } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import type { CallOptions } from "./call-options.js";
import type { Call } from "./locks.js";
import { SafefileError } from "./safefile-error.js";

/** A replica's health. A field is undefined if the health service does not know its name. */
export interface Health {
  /**
   * Whether callers should use this replica. Stays true while Redis is down for all replicas, since reads still work.
   */
  readonly serving: boolean;
  readonly takesChanges: boolean | undefined;
  /** Whether the replica can read the manifest, the root file of the stored history. */
  readonly storeReads: boolean | undefined;
  /** False while a committed change cannot be applied to the live files. */
  readonly published: boolean | undefined;
}

/** The value of `HealthCheckResponse.ServingStatus`. */
const SERVING = 1;
const NAMES = {
  serving: "",
  takesChanges: "safefile.changes",
  storeReads: "safefile.store",
  published: "safefile.publication",
  historyKeepsUp: "safefile.history",
};

/** Queries one field of `Health`, or whether the history root has space and the latest changes. */
export async function checkHealth(
  client: { call: Call },
  fact: keyof Health | "historyKeepsUp",
  options: CallOptions = {},
): Promise<boolean | undefined> {
  try {
    return (await client.call(healthCheck(), { service: NAMES[fact] }, options)).status === SERVING;
  } catch (error) {
    if (error instanceof SafefileError && error.status === "NOT_FOUND") return undefined;
    throw error;
  }
}

export async function health(client: { call: Call }, options: CallOptions): Promise<Health> {
  const ask = (fact: keyof Health) => checkHealth(client, fact, options);
  return {
    serving: (await ask("serving")) ?? false,
    takesChanges: await ask("takesChanges"),
    storeReads: await ask("storeReads"),
    published: await ask("published"),
  };
}

type HealthCheck = DescMethodUnary<GenMessage<Message & { service: string }>, GenMessage<Message & { status: number }>>;

/** Describes `grpc.health.v1.Health/Check` as far as the client uses it. An empty request means the whole server. */
function healthCheck(): HealthCheck {
  const file = fromJson(FileDescriptorProtoSchema, {
    name: "grpc/health/v1/health.proto",
    package: "grpc.health.v1",
    syntax: "proto3",
    messageType: [
      { name: "Request", field: [{ name: "service", number: 1, type: "TYPE_STRING" }] },
      { name: "Response", field: [{ name: "status", number: 1, type: "TYPE_INT32" }] },
    ],
    service: [
      {
        name: "Health",
        method: [{ name: "Check", inputType: ".grpc.health.v1.Request", outputType: ".grpc.health.v1.Response" }],
      },
    ],
  });
  return createFileRegistry(file, () => undefined).getService("grpc.health.v1.Health")!.method.check as HealthCheck;
}
