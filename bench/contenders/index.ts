import type { Start } from "../contender.js";
import { bare } from "./bare.js";
import { dd } from "./dd.js";
import { startGuarded } from "./guarded.js";
import { handLoop } from "./hand-loop.js";
import { leftToTheKernel } from "./left-to-the-kernel.js";
import { oneByOne, safefile, startSafefile, stream, twoTrees, unary } from "./safefile.js";

/** Loaded only when needed: a process can load only one build of the engine, and another contender brings its own. */
const engine: Start = async (environment) => (await import("./engine.js")).engine(environment);

export const CONTENDERS = {
  "hand loop": handLoop,
  engine,
  "engine, bytes left to the kernel": leftToTheKernel,
  Safefile: safefile(1),
  "Safefile, WriteFiles": async (environment) => stream(await startSafefile(environment, 1), environment),
  "Safefile, guarded": async (environment) => unary((await startGuarded(environment)).clients),
  "Safefile, 2 replicas, 2 trees": twoTrees,
  "Safefile, one by one": oneByOne,
  "dd conv=fsync": dd,
  "bare grpc-js": bare,
} as const satisfies Record<string, Start>;

export type ContenderName = keyof typeof CONTENDERS;
