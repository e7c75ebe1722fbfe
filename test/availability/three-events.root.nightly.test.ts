import { testTrial } from "./short-trial.js";

testTrial("no call fails and no lock is lost while replicas restart, one is cut off, and the index moves", {
  LANGUAGES: "typescript,python",
  EVENTS: "^rolling restart|^replica cut off|Redis 1 frozen",
});
