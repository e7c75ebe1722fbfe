import { testTrial } from "./short-trial.js";

testTrial("programs of all languages work on through each event", {});
testTrial("programs of all languages work on behind nginx", { NGINX: "1", EVENTS: "rolling restart|killed|cut off" });
