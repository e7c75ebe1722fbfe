/**
 * Loaded before a test file (`node --import`). Node's test runner follows every promise, only to know which test an
 * uncaught error belongs to. That makes each `await` many times slower. Without it, such an error fails the file
 * instead of one of its tests.
 */
import hooks from "node:async_hooks";

// Threads and forked processes inherit the option.
if (process.argv[1]?.endsWith(".test.js") && process.getBuiltinModule("node:worker_threads").isMainThread) {
  const { createHook } = hooks;
  hooks.createHook = (callbacks) => createHook({ ...callbacks, trackPromises: false } as typeof callbacks);
  // The runner takes the function when it is loaded.
  process.getBuiltinModule("node:test");
  hooks.createHook = createHook;
  // The runner prints only the message of an error that belongs to no test.
  process.on("uncaughtExceptionMonitor", (error) => console.error(error));
  process.on("unhandledRejection", (error) => console.error(error));
}
