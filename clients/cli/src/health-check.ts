import { createFileRegistry, type DescMethodUnary, fromJson, type Message } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";

/** The value of `HealthCheckResponse.ServingStatus`. */
export const SERVING = 1;
/** The name that is not serving while a committed change cannot be published. */
export const PUBLICATION = "safefile.publication";

type HealthCheck = DescMethodUnary<GenMessage<Message & { service: string }>, GenMessage<Message & { status: number }>>;

/** Describes `grpc.health.v1.Health/Check` as far as the command uses it. An empty request means the whole server. */
export function healthCheck(): HealthCheck {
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
