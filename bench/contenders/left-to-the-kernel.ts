import { Copy } from "../../test/plants/copy.js";
import { LEFT_TO_THE_KERNEL } from "../../test/plants/plants.js";
import type { Contender, Environment } from "../contender.js";

/** The engine without the write-back of contents before they are published, to measure the cost of that write-back. */
export async function leftToTheKernel(environment: Environment): Promise<Contender> {
  const copy = await Copy.make(environment.cleanup);
  await copy.plant(LEFT_TO_THE_KERNEL);
  const { engine } = (await import(copy.of("bench/contenders/engine.js"))) as typeof import("./engine.js");
  return engine(environment);
}
