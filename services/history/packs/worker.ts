/** The thread behind `inThread`. Tinypool calls the default export for each job. */
export { runJob as default } from "./jobs.js";
