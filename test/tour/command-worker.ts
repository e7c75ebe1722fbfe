/** A process of `CommandPool`: runs one command after the other, and ends with its parent. */
import { runHere } from "../clients/in-process.js";
import type { CommandOrder } from "./command-pool.js";

process.on("message", async ({ args, cwd, env }: CommandOrder) => {
  process.chdir(cwd);
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  process.send!(await runHere(args, env));
});
process.on("disconnect", () => process.exit());
