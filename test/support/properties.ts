import fc from "fast-check";

// The runner draws this seed for each run, and CI fixes it.
if (process.env.SAFEFILE_TEST_SAMPLE) fc.configureGlobal({ seed: Number(process.env.SAFEFILE_TEST_SAMPLE) });

/** fast-check, with the seed of this run of the tests. */
export { fc };
