/** The thread behind `inThread`. It answers jobs in their order. */
import { parentPort } from "node:worker_threads";
import { type JobResult, type PackJob, runJob } from "./jobs.js";

function answer(job: PackJob): JobResult {
  try {
    return { value: runJob(job) };
  } catch (error) {
    return { error };
  }
}

parentPort?.on("message", (job: PackJob) => parentPort?.postMessage(answer(job)));
