import type { DescService } from "@bufbuild/protobuf";
import type { Handlers } from "./call.js";
import { SERVICE_BY_KEY } from "./descriptors.js";

export { SERVICE_BY_KEY };

export const SERVICES: readonly DescService[] = Object.values(SERVICE_BY_KEY);

/** The handlers of each service. An RPC without one answers UNIMPLEMENTED. */
export type Services = { readonly [Key in keyof typeof SERVICE_BY_KEY]: Handlers<(typeof SERVICE_BY_KEY)[Key]> };

/** The handler of one RPC, of whichever service has it. */
export type Handler<Rpc extends string> = {
  [Key in keyof Services]: Rpc extends keyof Services[Key] ? NonNullable<Services[Key][Rpc]> : never;
}[keyof Services];
