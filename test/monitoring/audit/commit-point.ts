/**
 * Loaded into a replica by `node --import`. Kills it just before it replaces a file `before`, or just after a file
 * `after`.
 */
import { interceptNativeCalls } from "../../faults/native-calls.js";

interceptNativeCalls((call, target) => {
  if (call !== "rename") return undefined;
  const killAt = (name: string) => () =>
    void (`${target}`.endsWith(`/${name}`) && process.kill(process.pid, "SIGKILL"));
  return { before: killAt("before"), after: killAt("after") };
});
