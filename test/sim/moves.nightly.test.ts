/** The same checks, with callers that also move files. */
process.env.MOVES = "1";
await import("./sim.test.js");
