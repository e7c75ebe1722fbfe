/** The thread behind `inThread`. It answers jobs in their order. */
import { parentPort } from "node:worker_threads";
import { type Answer, type Job, runJob } from "./jobs.js";

function answer(job: Job): Answer {
  try {
    return { value: runJob(job) };
  } catch (error) {
    return { error };
  }
}

parentPort?.on("message", (job: Job) => parentPort?.postMessage(answer(job)));
