/** A replica with a budget below the range of `memoryBytesMax`, as in a small cgroup. A few calls fill it. */
import { memory } from "../../services/memory/budget.js";

Object.defineProperty(memory, "bytesMax", { get: () => 256 * 2 ** 20, set: () => undefined });
await import("../../services/main.js");
