import { testTrial } from "./short-trial.js";

testTrial("programs of all languages work on through each event, and alerts begin and end", { PROMETHEUS: "20" });
testTrial("programs of all languages work on behind nginx", { NGINX: "1", EVENTS: "rolling restart|killed|cut off" });
